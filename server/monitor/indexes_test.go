package monitor

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestNamesOfIndexesNeedAPermission(t *testing.T) {
	all := []kv.IndexStatus{{Name: "a\n", Docs: 3, Bytes: 100, Progress: 1}, {Database: 1, Name: "secret", Failures: 2, Progress: 0.5}}
	require.Equal(t, []shownIndex{{Name: `"a\n"`, Docs: 3, Bytes: 100, Progress: 1}, {DB: 1, Failures: 2, Progress: 0.5}},
		showIndexes(all, func(db int) bool { return db == 0 }))
}

func TestEachIndexHasMetrics(t *testing.T) {
	all := []kv.IndexStatus{{Name: "abc", Docs: 3, Bytes: 100, Progress: 0.5, Failures: 2, Backlog: 1}, {Name: "\xff"}, {Name: `\xff`}}
	for label, mayList := range map[string]bool{"abc": true, "sha256:ba7816bf8f01cfea414140de": false} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(indexCollector{all, mayList})
		families, err := registry.Gather()
		require.NoError(t, err)
		got := map[string]float64{}
		for _, f := range families {
			require.Len(t, f.GetMetric(), len(all))
			for _, m := range f.GetMetric() {
				if m.GetLabel()[1].GetValue() == label {
					got[f.GetName()] = m.GetGauge().GetValue()
				}
			}
		}
		require.Equal(t, map[string]float64{
			"diskv_search_index_documents": 3, "diskv_search_index_bytes": 100, "diskv_search_index_progress": 0.5,
			"diskv_search_index_failures": 2, "diskv_search_index_graph_backlog": 1,
		}, got)
	}
}
