package search_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/size"
)

// orders returns an index of n hashes or documents. Their field n has ties and gaps, and several values in JSON.
func orders(tb testing.TB, level release.Level, kind string, n int) *machine {
	tb.Helper()
	m := machineAt(tb, level)
	create, write := "FT.CREATE i SCHEMA t TAG w TEXT at NUMERIC n NUMERIC", "HSET d:%d t t%d w 'aa%d bb%d' at %d %s %d m %d"
	if kind == "JSON" {
		create = "FT.CREATE i ON JSON SCHEMA $.t AS t TAG $.w AS w TEXT $.at AS at NUMERIC $.n[*] AS n NUMERIC"
		write = `JSON.SET d:%d $ '{"t":"t%d","w":"aa%d bb%d","at":%d,"%s":[%d,%d]}'`
	}
	for i := range n {
		if i%70 == 0 {
			m.begin()
		}
		if i == 140 {
			m.expect(create, "OK")
		}
		field := "n"
		if i%17 == 0 {
			field = "other"
		}
		m.store.Apply(nil, m.encode(kvtest.Args(tb, fmt.Sprintf(write, i*7919%n, i%3, i%7, i%11, i, field, i*31%500-250, i%900-450))))
	}
	return m
}

// logged runs a line as a command of the log, and returns its reply and its work.
func (m *machine) logged(line string) (reply string, spent int64) {
	before := m.store.Work()
	out := m.store.Apply(nil, m.encode(kvtest.Args(m.tb, line)))
	return string(out), m.store.Work() - before
}

// viewed runs a line on a view, and returns its reply and its peak of memory.
func (m *machine) viewed(line string) (reply string, memory int64) {
	_, long, _ := m.store.QueryOn(kv.QueryTerms{Long: true, Allowance: 1}, nil, 0, m.encode(kvtest.Args(m.tb, line)))
	defer long.Close()
	var out []byte
	for part := range long.Parts {
		out = append(out, part...)
	}
	return string(out), long.Memory()
}

// Level 0.3 holds and sorts all matches. A restored store has other ids.
func TestWindowsAndWalksChangeNoReply(t *testing.T) {
	for _, kind := range []string{"HASH", "JSON"} {
		docs := size.Pick(4500, 6000) // more than a window
		old, m := orders(t, release.Third, kind, docs), orders(t, release.Current, kind, docs)
		restored := &machine{tb: t, store: kvtest.CopyOf(t, m.store)}
		for q, query := range []string{"*", "@t:{t1}", "aa* ~bb3", `-"aa1 bb2"`, "@n:[-200 (200]", "@n<=9 -aa2", "@at<900|@t:{t0|t2}", "@at<400", "-@n:[-inf inf]"} {
			for f, form := range []string{
				"FT.SEARCH i '%s' NOCONTENT SORTBY n LIMIT 20 9", "FT.SEARCH i '%s' NOCONTENT WITHSCORES SORTBY n DESC", "FT.SEARCH i '%s' SORTBY at DESC",
				"FT.AGGREGATE i '%s' LOAD 1 __key SORTBY 2 @n DESC MAX 30", "FT.AGGREGATE i '%s' ADDSCORES LOAD 1 __key FILTER @at%%13==0",
			} {
				if !size.Full() && (q+f)%2 == 0 == (kind == "JSON") { // each pair meets one kind of keys
					continue
				}
				line := fmt.Sprintf(form, query) + " DIALECT 2"
				want, _ := old.logged(line)
				got, spent := m.logged(line)
				_, spentRestored := restored.logged(line)
				viewed, _ := m.viewed(line)
				require.Contains(t, want, "d:", line)
				require.Equal(t, want, got, line)
				require.Equal(t, want, viewed, line)
				require.Equal(t, spent, spentRestored, line)
			}
		}
	}
}

func TestCostsDoNotGrowWithTheMatches(t *testing.T) {
	for _, kind := range size.Pick([]string{"HASH"}, []string{"HASH", "JSON"}) {
		small, large := orders(t, release.Current, kind, 5000), orders(t, release.Current, kind, 20000)
		for _, line := range []string{
			"FT.SEARCH i * SORTBY at DESC", "FT.SEARCH i @t:{t1} SORTBY at", "FT.SEARCH i '-@t:{t1} @at>5' SORTBY at DESC DIALECT 4",
			"FT.SEARCH i @t:{t1|t2} SORTBY at WITHOUTCOUNT", "FT.AGGREGATE i * SORTBY 2 @at DESC LIMIT 0 10",
		} {
			_, few := small.logged(line)
			_, many := large.logged(line)
			require.Less(t, many, 2*few, line)
		}
		for _, line := range []string{"FT.AGGREGATE i aa* GROUPBY 1 @t REDUCE SUM 1 @at", "FT.AGGREGATE i * LOAD *"} {
			_, few := small.viewed(line)
			_, many := large.viewed(line)
			require.Less(t, many, few*5/4, line)
		}
	}
}

// keysIn returns the keys in a reply about orders.
func keysIn(reply string) (keys []string) {
	for word := range strings.FieldsSeq(reply) {
		if strings.HasPrefix(word, "d:") {
			keys = append(keys, word)
		}
	}
	return keys
}

// A search for all matches neither walks nor has windows, so it tells the right order.
func TestWindowsAndWalksFollowUpdatesAndAlters(t *testing.T) {
	const docs = 4500
	writes := []string{
		"HINCRBY d:%d n %d", "HSET d:%d n -%d", "HSET d:%d n %d00 t t1", "HSET d:%d n bad%d", "HSET d:%d m bad%d", "HSET d:%d w aa%d",
		"HDEL d:%d n %d", "PEXPIRE d:%d %d", "HPEXPIRE d:%d %d FIELDS 1 n", "RENAME d:%d d:%d",
	}
	m, random := orders(t, release.Current, "HASH", docs), rand.New(rand.NewPCG(1, 2))
	for _, added := range []string{"m NUMERIC", "other TEXT"} {
		m.expect("FT.ALTER i SCHEMA ADD "+added, "OK")
		restored := &machine{tb: t, store: kvtest.CopyOf(t, m.store), now: m.now}
		both := func(line string) []string {
			want, price := m.logged(line)
			got, spent := restored.logged(line)
			require.Equal(t, want, got, line)
			require.Equal(t, price, spent, line)
			return keysIn(got)
		}
		for range 40 {
			for _, each := range []*machine{m, restored} {
				each.now += time.Millisecond
				each.begin()
			}
			for range 20 {
				both(fmt.Sprintf(writes[random.IntN(len(writes))], random.IntN(docs), random.IntN(7)))
			}
		}
		require.True(t, m.store.IndexStepDue())
		for _, query := range []string{"*", "@t:{t1}", "-@w:aa1", "'@n:[0 inf]'", "'@m:[-400 inf]'"} {
			search := "FT.SEARCH i " + query + " NOCONTENT SCORER DOCSCORE"
			require.Equal(t, both(search+" LIMIT 0 9999"), both("FT.AGGREGATE i "+query+" LOAD 1 __key"), query)
			for _, order := range []string{"n ASC", "n DESC"} {
				first := both(search + " SORTBY " + order + " LIMIT 0 9999")[:10]
				require.Equal(t, first, both(search+" SORTBY "+order), query)
				require.Equal(t, first, both("FT.AGGREGATE i "+query+" LOAD 1 __key SORTBY 2 @"+order+" MAX 10"), query)
			}
		}
		require.Equal(t, m.store.Memory(), restored.store.Memory())
		require.Equal(t, m.store.Digest(), restored.store.Digest())
	}
}
