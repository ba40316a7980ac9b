package kube

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func (c *cluster) setMemory(size string) *cluster {
	c.put(theSet, `{'spec': {'template': {'spec': {'containers': [{'name': '%s', 'resources': {'limits': {'memory': '%s'}, 'requests': {'memory': '%[2]s'}}}]}}}}`,
		memberContainer, size)
	for i := range 3 {
		c.setRequest(i, size)
	}
	return c
}

func (c *cluster) setRequest(ordinal int, size string) {
	c.put("pods/"+c.podName(ordinal), `{'spec': {'containers': [{'name': '%s', 'resources': {'requests': {'memory': '%s'}}}]}}`, memberContainer, size)
}

func TestLimitBelowTheDataIsRefused(t *testing.T) {
	now := newCluster(t).install().setMemory("2Gi").installed()
	for limit, lowers := range map[string]bool{"": false, "2048Mi": false, "3G": false, "2G": true} {
		require.Equal(t, lowers, (&Change{MemoryLimit: limit}).LowersMemory(now), limit)
	}
	wanted := &Change{MemoryLimit: "1Gi"}
	require.True(t, wanted.LowersMemory(newCluster(t).install().installed()), "from no limit")
	require.NoError(t, wanted.CheckData(700<<20))
	require.Error(t, wanted.CheckData(800<<20), "a member uses only nine tenths of its limit")
	require.ErrorContains(t, wanted.CheckData(1<<30), "set resources.limits.memory to at least 1529Mi")
}

func TestRequestThatNoNodeFitsIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trial = "replicasets/diskv-larger"
		c, wanted := newCluster(t).install().setMemory("2Gi"), noChange()
		wanted.Requests.Memory = "64Gi"
		check := func() error { return wanted.CheckPlacement(t.Context(), c.Release, c.installed()) }
		c.put("replicasets/diskv-place", "{}")
		for _, notes := range [][2]string{{"1Gi", "64Gi"}, {"2Gi", "32Gi"}} {
			c.put(trial, "{'metadata': {'annotations': {'diskv/memory-from': '%s', 'diskv/memory-to': '%s'}}}", notes[0], notes[1])
			require.NoError(t, check(), "the trial is left from another change")
		}
		c.put(trial, "{'metadata': {'annotations': {'diskv/memory-to': '64Gi'}}}")
		c.setRequest(0, "64Gi")
		require.NoError(t, check(), "the way back from a stalled rollout")
		c.setRequest(0, "2Gi")
		wanted.Requests.CPU = "0.6"
		c.put(trial, "{'metadata': {'annotations': {'diskv/cpu-to': '700m'}}}")
		require.NoError(t, check(), "the trial is of another request for CPU")
		c.put(trial, "{'metadata': {'annotations': {'diskv/cpu-to': '600m'}}}")
		for i := range 3 {
			require.ErrorContains(t, check(), fmt.Sprintf("only %d of 3 members (see kubectl get events): add nodes with more free memory", i))
			c.put(fmt.Sprint("pods/memory-", i), "{'metadata': {'labels': {'diskv/place': 'diskv-larger'}}, 'spec': {'nodeName': 'n'}}")
		}
		require.NoError(t, check())
		require.Equal(t, "0", field(c.objects[trial], "spec.replicas"))
	})
}
