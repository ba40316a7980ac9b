package search_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/collector"
	"diskv/tests/support/kvtest"
)

var benchDocs = flag.Int("search.docs", 100_000, "documents of BenchmarkCatalog")

func heap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// BenchmarkCatalog has JSON documents with three tags, two numbers and 23 words, which follow Zipf's law.
func BenchmarkCatalog(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(r, 1.1, 4, 20_000)
	words := func(n int) string {
		var s strings.Builder
		for range n {
			for w := 700 + zipf.Uint64()*37; w > 0; w /= 13 {
				s.WriteByte("etaoinshrdlum"[w%13])
			}
			s.WriteString("er ")
		}
		return s.String()
	}
	m, text, empty := newMachine(b), 0, heap()
	m.expect("FT.CREATE i ON JSON PREFIX 1 item: SCHEMA $.shop AS shop TAG $.tags[*] AS tags TAG $.price AS price NUMERIC $.stock AS stock NUMERIC $.title AS title TEXT $.about AS about TEXT", "OK")
	start := time.Now()
	for i := range *benchDocs {
		if i%20 == 0 {
			m.begin()
		}
		doc := fmt.Appendf(nil, `{"shop":"s%d","tags":["c%d","k%d"],"price":%d.99,"stock":%d,"title":"%s","about":"%s"}`, i/20, r.IntN(10), r.IntN(1000), r.IntN(500), r.IntN(100), words(3), words(20))
		text += len(doc)
		m.store.Apply(nil, m.encode([][]byte{[]byte("JSON.SET"), fmt.Appendf(nil, "item:%d", i), []byte("$"), doc}))
	}
	written, with := time.Since(start), heap()-empty
	gaps := collector.ReadHeap().Gaps
	for name, query := range map[string]string{"RareTag": "@shop:{s7}", "CommonTag": "@tags:{c1}", "Filter": "@shop:{s7} @tags:{c1} @price:[0 250]"} {
		encoded := m.encode([][]byte{[]byte("FT.SEARCH"), []byte("i"), []byte(query)})
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				m.store.Query(nil, 0, encoded)
			}
		})
	}
	restore := func() time.Duration {
		records := kvtest.Snapshot(b, m.store)
		runtime.GC()
		start := time.Now()
		_, err := kvtest.Restore(records)
		require.NoError(b, err)
		return time.Since(start)
	}
	b.Run("Restore", func(b *testing.B) {
		records := kvtest.Snapshot(b, m.store)
		for b.Loop() {
			_, err := kvtest.Restore(records)
			require.NoError(b, err)
		}
	})
	slow, account := restore(), m.store.Indexes()[0].Bytes
	m.expect("FT.DROPINDEX i", "OK")
	without, n := heap()-empty, int64(*benchDocs)
	b.Run("Totals", func(b *testing.B) {
		b.Logf("bytes of a document: text %d, key %d, index %d (account %d); %.2f times the text", int64(text)/n, without/n, (with-without)/n, account/n, float64(with)/float64(text))
		b.Logf("the gaps in the heap take %.2f times the text", float64(gaps)/float64(text))
		b.Logf("a write takes %v; a restore takes %v with the index, and %v without", written/time.Duration(n), slow, restore())
		b.SkipNow()
	})
}
