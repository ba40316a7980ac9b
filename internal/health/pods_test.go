package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPodsGetTheRemediesOfTheChart(t *testing.T) {
	for _, c := range []struct {
		info   string
		states []State // of the last members
		remedy string
	}{
		{"", []State{Down}, "diskvctl kubernetes replace diskv-2 -n shop"},
		{"", []State{Down, Down}, "what holds up diskv-1 and diskv-2"},
		{"", []State{Lost, Lost}, "diskvctl kubernetes recover -n shop"},
		{"", []State{Lost, Lost, Lost}, "docs/kubernetes.md#restore"},
		{"", []State{Lost, Lost, Lost}, "recover -n shop finds them in quarantine"},
		{"", []State{Forming, Forming, Forming}, "kubectl logs -n shop -l diskv/form=diskv"},
		{"password_file_ignored:1", nil, "diskvctl kubernetes rotate -n shop"},
	} {
		g := serving(c.info, c.info, c.info)
		g.Serving = len(c.states) < 2
		for i, m := range g.Members {
			m.Address = fmt.Sprintf("diskv-%d.diskv-members.shop.svc.cluster.local:7379", i)
		}
		for i, state := range c.states {
			g.Members[3-len(c.states)+i].State = state
		}
		remedy := judged(g)[0].Remedy()
		require.Contains(t, remedy, c.remedy)
		require.NotRegexp(t, "member replace|Start diskvd|diskvlog|FILE", remedy)
	}
}
