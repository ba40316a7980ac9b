package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestTheBooksOfProxiedClientsShowEachFault(t *testing.T) {
	b := proxiedBooks{
		counters: []*proxiedCounter{{key: "n", known: 2, unknown: 1}},
		jobs:     []proxiedJob{{push: OK, delivered: true}, {push: OK}, {push: Refused}, {push: Unknown}},
	}
	compare := func(counter string, queue ...int) error {
		return b.compare(func(command ...string) resp.Value {
			if command[0] == "GET" {
				return resp.Value{Kind: resp.KindBulk, Str: []byte(counter)}
			}
			list := resp.Value{Kind: resp.KindArray}
			for _, job := range queue {
				list.Elems = append(list.Elems, resp.Value{Kind: resp.KindBulk, Str: []byte(jobName(job))})
			}
			return list
		})
	}
	require.NoError(t, compare("2", 1))
	require.NoError(t, compare("3", 1, 3))
	require.ErrorContains(t, compare("1", 1), "is 1 after 2")
	require.ErrorContains(t, compare("4", 1), "is 4 after 2")
	require.ErrorContains(t, compare("2", 0, 1), "job 0 exists twice")
	require.ErrorContains(t, compare("2", 1, 2), "job 2 was refused")
	require.ErrorContains(t, compare("2"), "jobs [1] were neither")
}
