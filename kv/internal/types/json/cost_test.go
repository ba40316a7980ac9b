package json_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

// runner executes commands without the records that a machine keeps.
type runner struct {
	store *kv.Store
	out   []byte
}

func newRunner() *runner {
	s := kv.New()
	s.Begin(1, 1)
	s.RaiseLevel(release.Current)
	return &runner{store: s}
}

func encode(lines ...string) (commands [][]byte) {
	for _, line := range lines {
		commands = append(commands, (&kv.Command{Args: words(line), MaxValue: 64 << 20}).Append(nil))
	}
	return commands
}

// run returns the work of commands.
func (r *runner) run(tb testing.TB, commands [][]byte) int64 {
	tb.Helper()
	r.store.Begin(r.store.Slot()+1, 1) // much work in one slot would stall the store
	before := r.store.Work()
	for _, c := range commands {
		if r.out = r.store.Apply(r.out[:0], c); r.out[0] == '-' {
			require.Fail(tb, string(r.out))
		}
	}
	return r.store.Work() - before
}

// sized returns a document of about a size, with a wide object, a long array and a long string.
func sized(size int) string {
	var wide, long strings.Builder
	for i := 0; wide.Len() < size/3 || i < 3; i++ {
		fmt.Fprintf(&wide, `"user%d":{"visits":%d},`, i, i)
		fmt.Fprintf(&long, `{"id":%d,"seen":false},`, i)
	}
	return fmt.Sprintf(`{"wide":{%s"last":0},"long":[%s0],"log":"%s"}`, wide.String(), long.String(), strings.Repeat("x", size/4))
}

// smallEdits leave the size of a document as it is.
var smallEdits = map[string][]string{
	"member":  {"JSON.NUMINCRBY k $.wide.user2.visits 1"},
	"element": {"JSON.SET k $.long[-2].seen true"},
	"name":    {"JSON.SET k $.wide.new 1", "JSON.DEL k $.wide.new"},
	"insert":  {"JSON.ARRINSERT k $.long 1 5", "JSON.ARRPOP k $.long 1"},
	"merge":   {`JSON.MERGE k $ {"wide":{"user1":{"visits":2}}}`},
}

func TestSmallEditsOfALargeDocumentAreCheap(t *testing.T) {
	small, large := newRunner(), newRunner()
	small.run(t, encode("JSON.SET k $ "+sized(1000)))
	large.run(t, encode("JSON.SET k $ "+sized(2<<20)))
	for name, lines := range smallEdits {
		require.Less(t, large.run(t, encode(lines...)), 3*small.run(t, encode(lines...)), name)
	}
	grow := encode(`JSON.STRAPPEND k $.log "more"`)
	require.Less(t, large.run(t, grow), 3*small.run(t, grow))
}

func (r *runner) measure(b *testing.B, lines ...string) {
	b.Helper()
	b.ReportAllocs()
	commands, work := encode(lines...), int64(0)
	for b.Loop() {
		work += r.run(b, commands)
	}
	b.ReportMetric(float64(work)/float64(b.N), "work/op")
}

func BenchmarkSmallEdit(b *testing.B) {
	for _, size := range []int{1000, 10_000_000} {
		r := newRunner()
		r.run(b, encode("JSON.SET k $ "+sized(size)))
		for _, name := range []string{"member", "element", "name", "insert", "merge"} {
			b.Run(fmt.Sprintf("%s/%d", name, size), func(b *testing.B) { r.measure(b, smallEdits[name]...) })
		}
	}
}

// A unit of work should take between half and twice a nanosecond.
func BenchmarkPrices(b *testing.B) {
	list := func(element string, n int) string { return "[" + strings.Repeat(element+",", n) + "0]" }
	r, large, vector := newRunner(), sized(1<<20), list("0.10000000149011612", 1535)
	r.run(b, encode("JSON.SET k $ "+large, "JSON.SET v $ "+vector, "JSON.SET s $ "+sized(300)))
	for _, c := range [][2]string{
		{"set small", "JSON.SET n $ " + sized(300)}, {"get small", "JSON.GET s"}, {"set large", "JSON.SET n $ " + large}, {"get large", "JSON.GET k"},
		{"set vector", "JSON.SET n $ " + vector}, {"get vector", "JSON.GET v"}, {"edit vector", "JSON.SET v $[700] 0.5"},
		{"digits", "JSON.SET n $ " + list("1", 100_000)}, {"nests", "JSON.SET n $ " + list("[[[{}]]]", 10_000)},
		{"escapes", `JSON.SET n $ "` + strings.Repeat(`\u00e9\n`, 10_000) + `"`}, {"tiny floats", "JSON.SET n $ " + list("2.4703282292062328e-324", 100)},
		{"descent", "JSON.GET k $..none"}, {"filter", "JSON.GET k $.long[?(@.id<0||@.seen==true)]"}, {"each", "JSON.TOGGLE k $.long[*].seen"},
		{"pattern", `JSON.STRLEN k $[?(@=~"(x|y)*x{9}z")]`}, {"compile", `JSON.GET s $[?(@=~"\pL{100}[a-f]+")]`},
		{"index", `JSON.ARRINDEX k long {"id":-1,"seen":false}`}, {"resp", "JSON.RESP k"}, {"dump", "DUMP k"},
	} {
		b.Run(c[0], func(b *testing.B) { r.measure(b, c[1]) })
	}
}
