package hnsw

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/data/vector"
)

// model has the vectors that its builder should have. They lie in a space of 8 dimensions within a larger one.
type model struct {
	*rand.Rand
	*Builder
	dimensions int
	offset     float64 // of each element
	vectors    map[uint64][]byte
	issued     uint64
}

func newModel(metric vector.Metric, dimensions int, offset float64) *model {
	return &model{
		Rand: rand.New(rand.NewPCG(1, 2)), Builder: NewBuilder(Options{metric, 8, 48}),
		dimensions: dimensions, offset: offset, vectors: map[uint64][]byte{},
	}
}

func (m *model) draw() (v []byte) {
	var latent [8]float64
	for i := range latent {
		latent[i] = m.NormFloat64()
	}
	for i := range m.dimensions {
		v = vector.Append(v, m.offset+latent[i%8]+latent[i/8%8]/2)
	}
	if m.opts.Metric == vector.Cosine {
		vector.Normalize(v)
	}
	return v
}

func (m *model) add(v []byte) {
	m.issued++
	m.vectors[m.issued] = v
	m.Add(m.issued, v)
	m.Tidy()
}

func (m *model) grow(n int) {
	for range n {
		m.add(m.draw())
	}
}

func (m *model) remove(n int) {
	ids := slices.Sorted(maps.Keys(m.vectors))
	for _, i := range m.Perm(len(ids))[:n] {
		m.Remove(ids[i], m.vectors[ids[i]])
		delete(m.vectors, ids[i])
	}
}

func (m *model) exact(query []byte) (ids []uint64) {
	distances := map[uint64]float32{}
	for id, v := range m.vectors {
		distances[id] = m.opts.Metric.Distance(query, v)
	}
	return slices.SortedFunc(maps.Keys(distances), func(a, b uint64) int { return cmp.Or(cmp.Compare(distances[a], distances[b]), cmp.Compare(a, b)) })
}

func always(int) bool { return true }

// recall returns the share of the 10 nearest vectors that a search finds, and the number of vectors at which it looks.
func (m *model) recall(t *testing.T, width int) (share float64, looks int) {
	t.Helper()
	const queries, k = 30, 10
	g := m.Graph()
	for range queries {
		query := m.draw()
		ids, ok := g.Search(query, width, NoRadius, func(n int) bool { looks += n; return true })
		require.True(t, ok)
		for _, id := range ids {
			require.NotNil(t, m.vectors[id], "a removed id")
		}
		for _, id := range m.exact(query)[:k] {
			if slices.Contains(ids[:k+2], id) {
				share++
			}
		}
	}
	return share / queries / k, looks / queries
}

func TestRecall(t *testing.T) {
	for name, m := range map[string]*model{
		"cosine": newModel(vector.Cosine, 96, 0), "inner product": newModel(vector.IP, 96, 0), "without codes": newModel(vector.L2, 8, 0),
		"too close for codes": newModel(vector.L2, 64, 1000),
	} {
		m.grow(2000)
		narrow, fewer := m.recall(t, 12)
		wide, more := m.recall(t, 48)
		require.GreaterOrEqual(t, wide, max(narrow, 0.97), name)
		require.Less(t, fewer, more, name)
		require.Less(t, more, 600, name)
	}
}

func TestRemovalsKeepTheRecallAndFreeTheNodes(t *testing.T) {
	const size = 1000
	m := newModel(vector.L2, 64, 0)
	m.grow(size)
	for range 30 {
		m.remove(size / 10)
		m.grow(size / 10)
	}
	require.Less(t, int(m.size), size*5/4)
	for _, n := range []int{0, size * 6 / 10} {
		m.remove(n)
		for tidying := true; tidying; tidying = m.Tidy() {
			require.False(t, m.Wasted())
		}
		share, _ := m.recall(t, 32)
		require.GreaterOrEqual(t, share, 0.97)
		all, _ := m.Graph().Search(m.draw(), size, NoRadius, always)
		require.ElementsMatch(t, slices.Collect(maps.Keys(m.vectors)), all)
	}
	require.Len(t, m.free, int(m.size)-len(m.vectors))
	m.remove(size / 5)
	require.True(t, m.Wasted())
}

func TestEqualVectorsShareANode(t *testing.T) {
	m := newModel(vector.L2, 8, 0)
	same := m.draw()
	for range 300 {
		m.add(same)
		m.grow(1)
	}
	require.Equal(t, 301, m.Graph().Len())
	require.False(t, m.Add(1, same))
	m.remove(200)
	ids, _ := m.Graph().Search(same, 20, NoRadius, always)
	require.Greater(t, len(ids), 150)
	require.Equal(t, m.exact(same)[:len(ids)], ids)
}

func TestARadiusFindsMoreThanTheWidth(t *testing.T) {
	m := newModel(vector.Cosine, 64, 0)
	for _, x := range []float64{0, math.NaN(), math.Inf(1)} {
		m.add(slices.Repeat(vector.Append(nil, x), 64))
	}
	m.grow(1000)
	query := m.draw()
	want := m.exact(query)[:100]
	radius := float64(vector.Cosine.Distance(query, m.vectors[want[99]]))
	ids, _ := m.Graph().Search(query, 10, radius, always)
	require.Subset(t, ids, want)
	require.Less(t, len(ids), 150)
	_, ok := m.Graph().Search(query, 10, radius, func(int) bool { return false })
	require.False(t, ok)
}

func TestConcurrentSearchesSeeTheirVersion(t *testing.T) {
	m := newModel(vector.L2, 8, 0)
	var readers sync.WaitGroup
	var late []func()
	same := m.draw()
	for range 20 {
		m.grow(60)
		m.add(same)
		m.add(same)
		g, query := m.Graph(), m.draw()
		want, _ := g.Search(query, 1000, NoRadius, always)
		check := func() {
			got, _ := g.Search(query, 1000, NoRadius, always)
			assert.Equal(t, want, got)
		}
		readers.Go(check)
		late = append(late, check)
		m.remove(30)
	}
	readers.Wait()
	for _, check := range late {
		check()
	}
}
