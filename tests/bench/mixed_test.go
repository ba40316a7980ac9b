package bench

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// shopClient sends one kind of command, with a pause after each reply.
type shopClient struct {
	name    string
	pause   time.Duration
	command func() []string
}

func shopClients(docs int) []shopClient {
	next := catalog()
	key := func() string { return fmt.Sprint("item:", rand.IntN(docs)) }
	line := func(format string, n int) func() []string {
		return func() []string { return strings.Fields(fmt.Sprintf(format, rand.IntN(n))) }
	}
	return []shopClient{
		{"plain SET", time.Millisecond, line("SET plain:%d value", 1000)},
		{"new document", 10 * time.Millisecond, func() []string { return []string{"JSON.SET", key(), "$", next(rand.IntN(docs))} }},
		{"counter", 5 * time.Millisecond, line("JSON.NUMINCRBY item:%d $.price 1", docs)},
		{"renewed TTL", 2 * time.Millisecond, line("EXPIRE item:%d 86400", docs)},
		{"search by tag", 5 * time.Millisecond, line("FT.SEARCH i @shop:{s%d}", docs/20)},
		{"top ten", 100 * time.Millisecond, line("FT.SEARCH i @tags:{c%d} SORTBY price DESC", 10)},
		{"count by group", time.Second, line("FT.AGGREGATE i @tags:{c%d} GROUPBY 1 @price REDUCE COUNT 0", 10)},
	}
}

// latenciesDuring runs the clients beside a phase, and returns the sorted latencies of each.
func latenciesDuring(b *testing.B, addr string, clients []shopClient, phase func()) [][]time.Duration {
	b.Helper()
	var running sync.WaitGroup
	var ended atomic.Bool
	defer running.Wait()
	defer ended.Store(true)
	all := make([][]time.Duration, len(clients))
	for i, client := range clients {
		c := dialCache(b, addr)
		running.Go(func() {
			for len(all[i]) == 0 || !ended.Load() {
				words := client.command()
				begun := time.Now()
				c.pipeline(words)
				all[i] = append(all[i], time.Since(begun))
				time.Sleep(client.pause)
			}
			slices.Sort(all[i])
		})
	}
	phase()
	return all
}

func percentileMillis(sorted []time.Duration, p int) float64 {
	return 1000 * sorted[len(sorted)*p/100].Seconds()
}

// A single node with a million documents serves writes, searches and aggregations, first alone and then during the scan of FT.ALTER.
func BenchmarkDocumentsMixed(b *testing.B) {
	const documentBytes, spareBytes = 1200, 256 << 20 // of --max-memory
	const usualTime, longestScan = 15 * time.Second, time.Minute
	docs := scaled(1_000_000)
	limit := docs*documentBytes + spareBytes
	m := process.StartGroup(b, process.Options{Size: 1, Alone: true, Args: []string{"--max-memory", fmt.Sprint(limit)}}).Members[0]
	c, next := dialCache(b, m.Addr), catalog()
	c.pipeline(strings.Fields("FT.CREATE i ON JSON PREFIX 1 item: SCHEMA $.shop AS shop TAG $.tags[*] AS tags TAG " +
		"$.price AS price NUMERIC SORTABLE $.title AS title TEXT $.about AS about TEXT"))
	batches(c, 0, docs, func(i int) []string { return []string{"JSON.SET", fmt.Sprint("item:", i), "$", next(i)} })
	awaitSnapshot(b, m)
	scanning := func() bool {
		return strings.Contains(string(c.pipeline([]string{"INFO", "search"})[0].Str), "indexes_indexing:1")
	}

	clients := shopClients(docs)
	usual := latenciesDuring(b, m.Addr, clients, func() { time.Sleep(usualTime) })
	begun := time.Now()
	during := latenciesDuring(b, m.Addr, clients, func() {
		c.pipeline(strings.Fields("FT.ALTER i SCHEMA ADD $.stock AS stock NUMERIC"))
		for scanning() && time.Since(begun) < longestScan {
			time.Sleep(100 * time.Millisecond)
		}
	})
	loaded := time.Since(begun)
	for scanning() {
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Printf("%d documents: the scan of FT.ALTER takes %.1f s, of which %.1f s are under load\n", docs, time.Since(begun).Seconds(), loaded.Seconds())
	require.EqualValues(b, docs, c.pipeline([]string{"FT.SEARCH", "i", "@stock:[0 100]", "LIMIT", "0", "0"})[0].Elems[0].Int)

	fmt.Printf("%-16s %10s %10s %10s %10s\n", "latency in ms", "usual p50", "usual p99", "scan p50", "scan p99")
	for i, client := range clients {
		fmt.Printf("%-16s %10.2f %10.2f %10.2f %10.2f\n", client.name,
			percentileMillis(usual[i], 50), percentileMillis(usual[i], 99), percentileMillis(during[i], 50), percentileMillis(during[i], 99))
	}
	slowdown := percentileMillis(during[0], 99) / percentileMillis(usual[0], 99)
	peak := 1024 * procField(b, m.PID(), "status", func(fields []string) int { return slices.Index(fields, "VmHWM:") + 1 })
	fmt.Printf("the p99 of a plain SET is %.2f times its usual value; the process peaks at %.0f MiB of --max-memory %d MiB\n", slowdown, peak/(1<<20), limit>>20)
	assert.LessOrEqual(b, slowdown, 3.0)
	assert.LessOrEqual(b, peak, float64(limit))
	b.ReportMetric(0, "ns/op")
}
