package hnsw

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"diskv/internal/data/vector"
)

// around returns a unit vector near another one, which may be nil.
func (m *model) around(centre []float64, spread float64) (v []byte) {
	for i := range m.dimensions {
		x := spread * m.NormFloat64()
		if centre != nil {
			x += centre[i]
		}
		v = vector.Append(v, x)
	}
	vector.Normalize(v)
	return v
}

func TestRecallWithAwkwardVectors(t *testing.T) {
	const size, dimensions, queries, k = 1200, 64, 40, 10
	constant := func(x float64) []byte { return slices.Repeat(vector.Append(nil, x), dimensions) }
	for name, c := range map[string]struct {
		metric   vector.Metric
		clusters int
		spread   float64
		first    [][]byte
		copies   int
	}{
		"plain":           {clusters: 60, spread: 1.5},
		"zeros":           {clusters: 60, spread: 1.5, first: [][]byte{constant(0)}},
		"nearly zeros":    {clusters: 60, spread: 1.5, first: [][]byte{constant(1e-3), constant(-1e-3), constant(2e-3), constant(0)}},
		"zeros in cosine": {metric: vector.Cosine, clusters: 60, spread: 1.5, first: [][]byte{constant(0)}},
		"one long vector": {metric: vector.IP, clusters: 60, spread: 1.5, first: [][]byte{constant(100)}},
		"duplicates":      {clusters: 60, spread: 1.5, copies: 3},
		"tight clusters":  {clusters: 12, spread: 0.001},
		"tight and zeros": {clusters: 12, spread: 0.001, first: [][]byte{constant(0)}},
	} {
		m := newModel(c.metric, dimensions, 0)
		m.Builder = NewBuilder(Options{c.metric, 16, 64})
		centres := make([][]float64, c.clusters)
		for i := range c.clusters * dimensions {
			centres[i%c.clusters] = append(centres[i%c.clusters], m.NormFloat64())
		}
		for _, v := range c.first {
			m.add(v)
		}
		for i := range size {
			v := m.around(centres[i*c.clusters/size], c.spread)
			for range 1 + c.copies {
				m.add(v)
			}
		}
		missed := 0
		for i := range queries {
			query := m.around(centres[i%c.clusters], c.spread)
			ids, _ := m.Graph().Search(query, 50, NoRadius, always)
			missed += len(slices.DeleteFunc(m.exact(query)[:k], func(id uint64) bool { return slices.Contains(ids, id) }))
		}
		recall := 1 - float64(missed)/queries/k
		t.Logf("%s: recall %.3f", name, recall)
		assert.GreaterOrEqual(t, recall, 0.95, name)
	}
}
