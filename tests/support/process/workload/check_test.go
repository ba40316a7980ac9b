package workload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// history returns a history of one key with sequential operations of 10 ns each.
func history(ops ...Op) []Op {
	for i := range ops {
		o := &ops[i]
		o.Key = "k"
		if o.Call == 0 {
			o.Call, o.Return = time.Duration(20*i+10), time.Duration(20*i+20)
		}
		if o.Outcome == "" {
			o.Outcome = OK
		}
	}
	return ops
}

func TestHistoriesAreChecked(t *testing.T) {
	put := func(s string) Op { return Op{Verb: Put, Arg: s} }
	get := func(s string) Op { return Op{Verb: Get, Text: s} }
	nothing := Op{Verb: Get, Null: true}
	add := func(s string, n int64) Op { return Op{Verb: Append, Arg: s, Number: n} }
	as := func(o Op, is Outcome) Op { o.Outcome = is; return o }
	for _, c := range []struct {
		name string
		ops  []Op
		want string // part of the expected finding; empty for none
	}{
		{"nothing", nil, ""},
		{"writes and reads", history(nothing, put("a"), get("a"), Op{Verb: Delete, Number: 1}, nothing, Op{Verb: Delete}), ""},
		{"a lost write", history(put("a"), put("b"), get("a")), "not linearizable"},
		{"a lost first write", history(put("a"), nothing), "not linearizable"},
		{"a stale read", history(put("a"), get("a"), put("b"), get("b"), get("a")), "not linearizable"},
		{"a read of an unwritten value", history(put("a"), get("c")), "not linearizable"},
		{"a read while it is written", history(put("a"), Op{Verb: Put, Arg: "b", Call: 100, Return: 500}, Op{Verb: Get, Text: "b", Call: 150, Return: 160}, Op{Verb: Get, Text: "b", Call: 170, Return: 180}), ""},
		{"read, and gone again", history(put("a"), Op{Verb: Put, Arg: "b", Call: 100, Return: 500}, Op{Verb: Get, Text: "b", Call: 150, Return: 160}, Op{Verb: Get, Text: "a", Call: 170, Return: 180}), "not linearizable"},
		{"without an answer, it happens late", history(put("a"), as(put("b"), Unknown), get("a"), get("a"), get("b")), ""},
		{"without an answer, it happens never", history(put("a"), as(put("b"), Unknown), get("a")), ""},
		{"without an answer, it happens once", history(put("a"), as(put("b"), Unknown), get("b"), put("c"), get("b")), "not linearizable"},
		{"refused, and it happened", history(put("a"), as(put("b"), Refused), get("b")), "not linearizable"},
		{"appends", history(add("1;", 2), add("2;", 4), get("1;2;")), ""},
		{"a doubled append", history(add("1;", 2), add("2;", 4), get("1;2;2;")), `"2;" was appended once and is there 2 times`},
		{"a doubled append that nobody has read", history(add("1;", 4)), "not linearizable"},
		{"a lost append", history(add("1;", 2), add("2;", 4), get("1;")), `"2;" was acknowledged, and it is not there later`},
		{"an append without an answer, twice", history(as(add("1;", 0), Unknown), get("1;1;")), `"1;" was appended once and is there 2 times`},
		{"a refused append", history(as(add("1;", 0), Refused), add("2;", 4), get("1;2;")), `"1;" was refused, and it is there`},
		{"an append inside another's mark", history(add("11;", 3), add("1;", 5), get("11;1;")), ""},
		{"counts", history(Op{Verb: Incr, Number: 1}, as(Op{Verb: Incr}, Unknown), Op{Verb: Incr, Number: 3}, get("3")), ""},
		{"a doubled count", history(Op{Verb: Incr, Number: 1}, Op{Verb: Incr, Number: 3}), "not linearizable"},
		{"a lost count", history(Op{Verb: Incr, Number: 1}, Op{Verb: Incr, Number: 1}), "not linearizable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			found := Check(c.ops)
			if c.want == "" {
				require.Nil(t, found)
				return
			}
			require.NotNil(t, found)
			require.Contains(t, found.Text, c.want)
			require.Contains(t, found.Details(), "key k: ")
			picture := filepath.Join(t.TempDir(), "picture.html")
			require.NoError(t, found.WritePicture(picture))
			b, err := os.ReadFile(picture)
			require.NoError(t, err)
			require.Contains(t, string(b), "<html")
		})
	}
}
