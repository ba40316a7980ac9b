package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// catalog returns JSON documents with three tags, two numbers and 23 words, which follow Zipf's law.
func catalog() func(i int) string {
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
	return func(i int) string {
		return fmt.Sprintf(`{"shop":"s%d","tags":["c%d","k%d"],"price":%d.99,"stock":%d,"title":"%s","about":"%s"}`, i/20, r.IntN(10), r.IntN(1000), r.IntN(500), r.IntN(100), words(3), words(20))
	}
}

// procField returns a number from a file of Linux about a process.
func procField(b *testing.B, pid int, file string, at func(fields []string) int) float64 {
	b.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	require.NoError(b, err)
	fields := strings.Fields(string(text))
	n, err := strconv.ParseFloat(fields[at(fields)], 64)
	require.NoError(b, err)
	return n
}

// usedMicros returns the processor time of a member so far.
func usedMicros(b *testing.B, m *process.Member) float64 {
	b.Helper()
	const userTime, tick = 13, 10_000
	return tick * (procField(b, m.PID(), "stat", func([]string) int { return userTime }) + procField(b, m.PID(), "stat", func([]string) int { return userTime + 1 }))
}

// queryTime returns the processor time of a member for one search, in µs.
func queryTime(b *testing.B, m *process.Member, query func(i int) string) float64 {
	b.Helper()
	const queries = 5000
	c, before := dialCache(b, m.Addr), usedMicros(b, m)
	for i := range queries {
		require.Len(b, c.pipeline([]string{"FT.SEARCH", "i", query(i)})[0].Elems, 21)
	}
	return (usedMicros(b, m) - before) / queries
}

// A single node edits one number at a time, in a small document and in one of 10 MB.
func BenchmarkDocumentsEdit(b *testing.B) {
	const edits = 100_000
	m := process.StartGroup(b, process.Options{Size: 1, Alone: true}).Members[0]
	c, item := dialCache(b, m.Addr), catalog()(0)
	for _, items := range []int{1, 10_000_000 / len(item)} {
		doc := "[" + strings.Repeat(item+",", items) + "0]"
		c.pipeline([]string{"JSON.SET", "k", "$", doc})
		before := usedMicros(b, m)
		batches(c, 0, edits, func(i int) []string {
			return []string{"JSON.NUMINCRBY", "k", fmt.Sprintf("$[%d].stock", i*7919%items), "1"}
		})
		fmt.Printf("an edit takes %.1f µs in a document of %d bytes\n", (usedMicros(b, m)-before)/edits, len(doc))
	}
	b.ReportMetric(0, "ns/op")
}

// awaitSnapshot saves the present state, which may take longer than a connection waits for a reply.
func awaitSnapshot(b *testing.B, m *process.Member) {
	b.Helper()
	require.NoError(b, process.Await(b.Context(), "the member has saved its state", func() error {
		_, err := m.Do("SAVE")
		return err
	}))
}

// restartTime takes a snapshot, and returns the median of three times from the start of a process to its first reply to a command, in s.
// The processor time depends less on the other load of the machine.
func restartTime(b *testing.B, m *process.Member, command ...string) (elapsed, processor float64) {
	b.Helper()
	awaitSnapshot(b, m)
	var times, used []float64
	for range 3 {
		m.Kill()
		begun := time.Now()
		require.NoError(b, m.Start())
		for _, err := m.Do(command...); err != nil; _, err = m.Do(command...) {
			require.Less(b, time.Since(begun), process.Patience, err)
			time.Sleep(2 * time.Millisecond)
		}
		times, used = append(times, time.Since(begun).Seconds()), append(used, usedMicros(b, m)/1e6)
	}
	slices.Sort(times)
	slices.Sort(used)
	return times[1], used[1]
}

// printMemory prints the memory of a member in multiples of the text: at once, and after its idle release.
func printMemory(b *testing.B, m *process.Member, after string, text int) {
	b.Helper()
	const idleTime = 20 * time.Second
	status := func(name string) float64 {
		return 1024 * procField(b, m.PID(), "status", func(fields []string) int { return slices.Index(fields, name) + 1 }) / float64(text)
	}
	info := func(name string) float64 {
		n, err := m.Number(name)
		require.NoError(b, err)
		return float64(n) / float64(text)
	}
	busy := status("VmRSS:")
	time.Sleep(idleTime)
	fmt.Printf("after %s the process takes %.2f times the text (peak %.2f); after %v of rest %.2f, with a live heap of %.2f and used_memory of %.2f\n",
		after, busy, status("VmHWM:"), idleTime, status("VmRSS:"), info("allocator_allocated"), info("used_memory"))
}

// snapshotBytes returns the size of a member's newest snapshot.
func snapshotBytes(b *testing.B, m *process.Member) int64 {
	b.Helper()
	files, err := filepath.Glob(filepath.Join(m.Dir, "snapshot", "*.snap"))
	require.NoError(b, err)
	info, err := os.Stat(slices.Max(files))
	require.NoError(b, err)
	return info.Size()
}

// A single node gets a million documents with an index of all their fields.
func BenchmarkDocuments(b *testing.B) {
	m := process.StartGroup(b, process.Options{Size: 1, Alone: true}).Members[0]
	c, next, text, docs := dialCache(b, m.Addr), catalog(), 0, 0
	c.pipeline(strings.Fields("FT.CREATE i ON JSON PREFIX 1 item: SCHEMA $.shop AS shop TAG $.tags[*] AS tags TAG " +
		"$.price AS price NUMERIC $.stock AS stock NUMERIC $.title AS title TEXT $.about AS about TEXT"))
	for _, size := range []int{scaled(100_000), scaled(1_000_000)} {
		batches(c, docs, size, func(i int) []string {
			doc := next(i)
			text += len(doc)
			return []string{"JSON.SET", fmt.Sprint("item:", i), "$", doc}
		})
		docs = size
		awaitSnapshot(b, m) // so that none runs beside the queries
		fmt.Printf("%d documents: a query takes %.0f µs for a tag of 20 documents, and %.0f µs for one of a tenth of all\n", docs,
			queryTime(b, m, func(i int) string { return fmt.Sprintf("@shop:{s%d}", i*7919%(docs/20)) }), queryTime(b, m, func(i int) string { return fmt.Sprintf("@tags:{c%d}", i%10) }))
	}
	printMemory(b, m, "the writes", text)
	with, usedWith := restartTime(b, m, "FT.SEARCH", "i", "@shop:{s7}")
	printMemory(b, m, "a restart", text)
	saved := snapshotBytes(b, m)
	_, err := m.Do("FT.DROPINDEX", "i")
	require.NoError(b, err)
	without, usedWithout := restartTime(b, m, "JSON.GET", "item:7")
	fmt.Printf("a restart takes %.2f s with the index, and %.2f s without: %.2f times\n", with, without, with/without)
	fmt.Printf("its processor time is %.2f s and %.2f s: %.2f times\n", usedWith, usedWithout, usedWith/usedWithout)
	fmt.Printf("a snapshot has %d bytes with the index, and %d without, for %d bytes of text\n", saved, snapshotBytes(b, m), text)
	b.ReportMetric(0, "ns/op")
}
