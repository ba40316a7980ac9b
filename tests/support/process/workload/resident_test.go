package workload

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// finding is a history, with a part of the expected violation or nothing.
type finding struct {
	name string
	ops  []Op
	want string
}

// requireFindings checks sequential histories of one key. Their last read is the auditor's.
func requireFindings(t *testing.T, key string, cases []finding) {
	t.Helper()
	for _, c := range cases {
		ops := history(c.ops...)
		for i := range ops {
			ops[i].Key, ops[i].Client = key, 1
		}
		if last := &ops[len(ops)-1]; last.Verb == Get {
			last.Client = Auditor
		}
		if found := Check(ops); c.want == "" {
			assert.Nil(t, found, c.name)
		} else if assert.NotNil(t, found, c.name) {
			assert.Contains(t, found.Text, c.want, c.name)
		}
	}
}

func value(text string) Op         { return Op{Verb: Get, Text: text, Null: text == ""} }
func push(mark string, n int64) Op { return Op{Verb: Append, Arg: mark, Number: n} }

func failed(o Op, is Outcome, why string) Op {
	o.Outcome, o.Why = is, why
	return o
}

func TestJobsAreCounted(t *testing.T) {
	a, b := push("a;", 1), push("b;", 2)
	pop := func(job string) Op { return Op{Verb: Pop, Text: job, Null: job == ""} }
	broken, left := failed(pop(""), Unknown, "EOF"), failed(pop(""), Refused, "the worker has left")
	requireFindings(t, "list-jobs0-1", []finding{
		{"delivered or kept", []Op{pop(""), a, b, pop("a;"), value("b;")}, ""},
		{"lost", []Op{a, b, pop("a;"), pop(""), value("")}, `"b;" were neither delivered nor kept`},
		{"lost with a connection", []Op{a, broken, value("")}, ""},
		{"two lost with one connection", []Op{a, b, broken, value("")}, "only 1 pops"},
		{"taken for a worker that has left", []Op{left, a, value("")}, "only 0 pops"},
		{"delivered twice", []Op{a, pop("a;"), pop("a;"), value("")}, "2 times"},
		{"delivered and returned", []Op{a, pop("a;"), value("a;")}, "2 times"},
		{"a push without an answer", []Op{failed(a, Unknown, ""), failed(b, Unknown, ""), value("b;")}, ""},
		{"a refused push", []Op{failed(a, Refused, ""), pop("a;"), value("")}, "was refused"},
		{"invented", []Op{pop("c;"), value("")}, "nobody pushed"},
		{"still open", []Op{a}, ""},
	})
}

func TestPipelinesAreChecked(t *testing.T) {
	a, b := push("a;", 1), push("b;", 2)
	lostA, lostB := failed(a, Unknown, "EOF"), failed(b, Unknown, "EOF")
	requireFindings(t, "list-pipeline-1", []finding{
		{"in order", []Op{value(""), a, value("a;"), b, value("a;b;")}, ""},
		{"in part, without an answer", []Op{lostA, lostB, value("a;")}, ""},
		{"swapped", []Op{lostA, lostB, value("b;a;")}, "out of order"},
		{"twice", []Op{a, lostB, value("a;b;b;")}, "twice"},
		{"lost", []Op{a, b, value("a;")}, "not in its place"},
		{"a read misses an earlier write", []Op{a, value(""), value("a;")}, "a read after 1 appends"},
		{"a read sees a later write", []Op{value("a;"), a, value("a;")}, "a read after 0 appends"},
		{"refused, and there", []Op{failed(a, Refused, "OOM"), value("a;")}, "was refused"},
		{"a write after OOM", []Op{failed(a, Refused, "OOM"), push("b;", 1), value("b;")}, ""},
		{"a write after CLUSTERDOWN", []Op{failed(a, Refused, "CLUSTERDOWN no leader"), lostB, value("b;")}, "ran after the refusal"},
		{"a read is lost before a write", []Op{failed(value(""), Refused, lostRead), lostA, value("a;")}, ""},
		{"a read is lost without one", []Op{a, failed(value(""), Refused, lostRead), value("a;")}, "a read was lost"},
		{"a write after a refused read", []Op{failed(value(""), Refused, "TRYAGAIN later"), a, value("a;")}, "ran after the refusal"},
	})
}

func TestTransactionsAreChecked(t *testing.T) {
	const wrong = "not linearizable"
	tx := func(steps, results string) Op { return Op{Verb: Transact, Arg: "multi " + steps, Text: results} }
	during := func(o Op) Op { o.Call, o.Return = 1, 9; return o }
	both := tx("a=1; c=2;", "2|2")
	requireFindings(t, "ledger-1", []finding{
		{"serial", []Op{tx("a b", "|"), both, tx("c c=3; c", "2;|4|2;3;"), value("1;||2;3;")}, ""},
		{"without an answer", []Op{failed(both, Unknown, ""), value(""), value("1;||2;")}, ""},
		{"half a transaction", []Op{failed(both, Unknown, ""), value("1;||")}, wrong},
		{"aborted, and there", []Op{failed(both, Refused, ""), value("1;||2;")}, wrong},
		{"a stale read", []Op{both, tx("a c", "|")}, wrong},
		{"a fractured read", []Op{during(both), during(tx("a c", "1;|"))}, wrong},
		{"write skew", []Op{during(tx("a b=1;", "|2")), during(tx("b a=2;", "|2"))}, wrong},
	})
}

func TestEvictionIsChecked(t *testing.T) {
	a, b := Op{Verb: Put, Arg: "a;"}, Op{Verb: Put, Arg: "b;"}
	requireFindings(t, "cache-1", []finding{
		{"evicted", []Op{a, value("a;"), value(""), b, value("b;")}, ""},
		{"evicted at one member only", []Op{a, value(""), value("a;")}, "not linearizable"},
		{"an older value", []Op{a, b, value("a;")}, "not linearizable"},
	})
}

// Every form of every operation must succeed now and then, or its check would prove nothing.
func TestResidentsUseEveryForm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		var seen sync.Map
		l := Start(t.Context(), Options{
			Client: process.Client(t, g.Addrs), Members: g.Addrs, Residents: true, Pause: time.Millisecond, Timeout: process.Patience,
			Violate: func(v *Violation) { t.Error(v.Details()) },
			Record: func(o Op) {
				if form, _, _ := strings.Cut(o.Arg, " "); o.Wrote() {
					seen.Store(form, true)
				}
			},
		})
		defer l.Stop()
		for _, form := range []string{"BLPOP", "BRPOP", "BLMPOP", "BZPOPMIN", "BZPOPMAX", "BZMPOP", multiForm, scriptForm, watchForm} {
			require.Eventually(t, func() bool { _, ok := seen.Load(form); return ok }, process.Patience, time.Millisecond, form)
		}
		require.Eventually(t, func() bool {
			evicted, _ := strconv.Atoi(infoField(ask(g.Addrs[0], "INFO", "stats"), "evicted_keys"))
			return evicted >= 10
		}, process.Patience, 10*time.Millisecond)
		require.Positive(t, l.Verify().Evicted)
	})
}
