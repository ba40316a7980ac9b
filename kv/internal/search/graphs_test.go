package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/size"
)

const createGraph = "FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC v VECTOR HNSW 10 TYPE UINT8 DIM 6 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 40"

// point returns a vector whose bytes are letters and digits.
func (w *world) point() string {
	const elements = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	v := make([]byte, 6)
	for i := range v {
		v[i] = elements[w.IntN(len(elements))]
	}
	return string(v)
}

// graphWorld has documents with vectors. Only the store of its first machine ever builds graphs.
func graphWorld(t *testing.T, docs int) *world {
	t.Helper()
	w := &world{Rand: rand.New(rand.NewPCG(1, 2)), t: t, m: newMachine(t), restarted: newMachine(t)}
	for i := range docs {
		if i == docs/2 {
			w.both(createGraph)
		}
		w.both(fmt.Sprintf("HSET d:%d t %c n %d v %s", i, 'a'+i%3, i%100, w.point()))
		if i%100 == 0 {
			w.m.begin()
			w.restarted.begin()
		}
	}
	w.m.build()
	return w
}

func (m *machine) build() {
	for task := m.store.GraphTask(); task != nil; task = m.store.GraphTask() {
		task.Run(func() bool { return true })
		task.Finish()
	}
}

// find returns the keys and distances of a query, and its work.
func (m *machine) find(query, point string) (found []string, work int64) {
	before := m.store.Work()
	reply := m.do("FT.SEARCH i '" + query + "' PARAMS 2 p " + point + " SORTBY d RETURN 1 d LIMIT 0 9999 DIALECT 2")
	require.Regexp(m.tb, `^\[\d`, reply)
	for _, row := range strings.Split(reply, " d:")[1:] {
		found = append(found, strings.TrimRight(row, "]"))
	}
	return found, m.store.Work() - before
}

// compare returns the share of the exact results that the graph finds, and its share of the work.
func (w *world) compare(query string) (recall, effort float64) {
	var wanted, hits, ours, theirs float64
	for range size.Pick(6, 20) {
		point := w.point()
		got, work := w.m.find(query, point)
		want, scan := w.restarted.find(query, point)
		if strings.Contains(query, "KNN") {
			require.Len(w.t, got, len(want), query)
		} else {
			require.Subset(w.t, want, got, query)
		}
		wanted, ours, theirs = wanted+float64(len(want)), ours+float64(work), theirs+float64(scan)
		hits += float64(len(slices.DeleteFunc(got, func(row string) bool { return !slices.Contains(want, row) })))
	}
	require.NotZero(w.t, wanted, query)
	return hits / wanted, ours / theirs
}

func TestASearchChoosesBetweenGraphAndScan(t *testing.T) {
	w := graphWorld(t, 4000)
	const knn, within = "=>[KNN 10 @v $p EF_RUNTIME 30 AS d]", "@v:[VECTOR_RANGE 600 $p]=>{$YIELD_DISTANCE_AS: d}"
	for _, query := range []string{"*" + knn, "(@t:{a|b})" + knn, "(-@t:{a})" + knn, "(@n:[0 59])" + knn, within, "@t:{a} " + within} {
		recall, effort := w.compare(query)
		require.GreaterOrEqual(t, recall, 0.97, query)
		require.Less(t, effort, 0.6, query)
	}
	for _, query := range []string{"(@n:[7 7])" + knn, "*=>[KNN 10 @v $p HYBRID_POLICY ADHOC_BF AS d]", "*=>[KNN 5000 @v $p AS d]"} {
		recall, effort := w.compare(query)
		require.Equal(t, [2]float64{1, 1}, [2]float64{recall, effort}, query)
	}
	recall, _ := w.compare("(-@n:[1 99])" + knn) // has far fewer matches than it seems
	require.InDelta(t, 1, recall, 0)
	for _, c := range [][2]string{{"*=>[KNN 10 @v $p AS d]", "*" + knn}, {within, strings.Replace(within, "}", "; $EPSILON: 0.5}", 1)}} {
		_, narrow := w.compare(c[0])
		_, wide := w.compare(c[1])
		require.Greater(t, wide, 1.2*narrow, c[1])
	}
}

// The graph lags by a varying amount, and its tasks overlap with the commands. A search that is wide enough to miss nothing
// must equal a scan, and so must any search in a script or in the log.
func TestAGraphIsAsFreshAsTheKeys(t *testing.T) {
	const docs = 400
	w := graphWorld(t, docs)
	var task *kv.GraphTask
	approximated, expiring := 0, w.point()
	for round := range 500 {
		for _, m := range []*machine{w.m, w.restarted} {
			m.now += time.Millisecond
			m.store.LimitWorkingMemory(8 << 20)
			m.begin()
		}
		key, other, point := w.key(), w.key(), w.point()
		switch w.IntN(10) {
		case 0:
			w.both(w.pick("RENAME COPY DEL") + " " + key + " " + other)
		case 1:
			w.both(fmt.Sprintf("HSET %s t a v %s", key, point))
			w.both([]string{"PEXPIRE " + key + " 2", "HPEXPIRE " + key + " 2 FIELDS 1 v"}[w.IntN(2)])
			expiring = point
			if round%4 == 0 { // these are removed first, so that the key stays in memory after its expiry
				w.both(`EVAL "for i = 1, 1500 do redis.call('SET', 'crowd' .. i, 1, 'PX', 1) end" 0`)
			}
		case 2: // is undone
			w.both(fmt.Sprintf(`EVAL "redis.call('DEL', '%s') redis.call('HSET', '%s', 'v', '%s') string.rep('x', 1e8)" 0`, key, other, point))
		case 3:
			w.evict(key)
		case 4:
			w.both("HSET " + key + " t " + w.pick("a b c"))
		default:
			w.both(fmt.Sprintf("HSET %s t a v %s", key, point))
		}
		switch steps := w.IntN(30); {
		case round == 205:
			w.m.store = restart(t, w.m.store)
		case round == 155 || round == 255:
			w.m.store = kvtest.CopyOf(t, w.m.store)
		case round == 350: // the graph begins anew
			w.both(`EVAL "for i = 90, 500 do redis.call('DEL', 'd:' .. i) end" 0`)
		case task == nil:
			task = w.m.store.GraphTask()
		case steps < 15:
			task.Run(func() bool { steps--; return steps > -20 })
			task.Finish()
			task = nil
		}
		if w.IntN(3) == 0 {
			point = expiring
		}
		for _, query := range []string{"*=>[KNN 3 @v $p EF_RUNTIME 50 HYBRID_POLICY BATCHES AS d]", "(@t:{a})=>[KNN 3 @v $p EF_RUNTIME 30 HYBRID_POLICY BATCHES AS d]",
			"@v:[VECTOR_RANGE 900 $p]=>{$YIELD_DISTANCE_AS: d; $EF_RUNTIME: 30; $HYBRID_POLICY: BATCHES}"} {
			got, work := w.m.find(query, point)
			want, scan := w.restarted.find(query, point)
			require.Equal(t, want, got, "round %d: %s", round, query)
			if work != scan {
				approximated++
			}
		}
		if round%10 == 0 {
			const narrow = "*=>[KNN 1 @v $p EF_RUNTIME 1 HYBRID_POLICY BATCHES]"
			script := `"return {redis.call('FT.INFO', 'i'), redis.call('FT.SEARCH', 'i', '` + narrow + `', 'PARAMS', 2, 'p', '` + w.point() + `', 'DIALECT', 2)}" 0`
			w.both("FT.SEARCH i '" + narrow + "' PARAMS 2 p " + w.point() + " DIALECT 2")
			w.both("EVAL " + script)
			require.Equal(t, w.restarted.do("EVAL_RO "+script), w.m.do("EVAL_RO "+script))
		}
	}
	require.Greater(t, approximated, 1000)
	require.Equal(t, w.m.store.Digest(), w.restarted.store.Digest())
}

func TestADocumentWithSeveralVectorsCountsOnce(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i ON JSON SCHEMA $[*] AS v VECTOR HNSW 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2", "OK")
	for i := range 60 {
		m.expect(fmt.Sprintf("JSON.SET d:%d $ [[%d],[%[2]d.25],[%[2]d.25],[%[2]d.5]]", i, 2*i), "OK")
	}
	require.Contains(t, m.do("FT.INFO i"), "graph_backlog 60]")
	for task := m.store.GraphTask(); task != nil; task = m.store.GraphTask() {
		task.Run(func() bool { return false })
		task.Finish()
		found, _ := m.find("*=>[KNN 3 @v $p EF_RUNTIME 3 HYBRID_POLICY BATCHES AS d]", "0")
		require.Equal(t, []string{"24 [d 0", "23 [d 2.25", "25 [d 4"}, found)
	}
	require.Contains(t, m.do("FT.INFO i"), "graph_backlog 0]")
}

func TestRangesThatAGraphMustNotAnswer(t *testing.T) {
	w := graphWorld(t, 0)
	w.both("FT.CREATE i SCHEMA v VECTOR HNSW 12 TYPE UINT8 DIM 6 DISTANCE_METRIC L2 M 2 EF_CONSTRUCTION 2 EPSILON 0") // misses many
	for i := range 300 {
		w.both(fmt.Sprintf("HSET d:%d v %s", i, w.point()))
	}
	w.m.build()
	for name, clause := range map[string]string{"negated": "-@v:[VECTOR_RANGE 2000 $p]", "endless": "@v:[VECTOR_RANGE inf $p]"} {
		t.Run(name, func(t *testing.T) {
			for range 10 {
				line := "FT.SEARCH i '" + clause + "=>{$HYBRID_POLICY: BATCHES}' LIMIT 0 0 DIALECT 2 PARAMS 2 p " + w.point()
				require.Equal(t, w.restarted.do(line), w.m.do(line))
			}
		})
	}
}
