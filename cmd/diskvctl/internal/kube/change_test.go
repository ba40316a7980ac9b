package kube

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func noChange() *Change {
	return &Change{Members: 3, Suffix: ".svc.local:7379", StorageSize: "1Gi", SpreadBy: "host", PlacementWait: 10 * time.Second}
}

func (c *cluster) installed() *Installed {
	c.t.Helper()
	now, err := c.Installed(c.t.Context())
	require.NoError(c.t, err)
	return now
}

func TestChangesThatCannotWorkAreRefused(t *testing.T) {
	require.Nil(t, newCluster(t).installed())
	for i, test := range []struct {
		refusal string
		edit    func(*Change, *cluster)
	}{
		{"", func(*Change, *cluster) {}},
		{"", func(w *Change, _ *cluster) { w.Members, w.StorageSize = 5, "1024Mi" }},
		{"", func(w *Change, _ *cluster) { w.TLS, w.MaySwitchTLS = true, true }},
		{"", func(_ *Change, c *cluster) { c.put("pods/diskv-2", "{'spec': %s}", securePod) }}, // the way back from a stalled rollout
		{"", func(w *Change, c *cluster) { delete(c.objects, theSet); w.StorageSize = "2Gi" }},
		{"switchTLS=enable", func(w *Change, _ *cluster) { w.TLS = true }},
		{"switchTLS=enable", func(w *Change, c *cluster) { delete(c.objects, theSet); w.TLS = true }},
		{"helm upgrade --set tlsSecret= --set switchTLS=disable, also instead of a rollback", func(_ *Change, c *cluster) {
			c.put("pods/diskv-1", "{'spec': %s}", securePod)
			c.put("pods/diskv-2", "{'spec': %s}", securePod)
		}},
		{"cannot change together", func(w *Change, _ *cluster) { w.TLS, w.MaySwitchTLS, w.Members = true, true, 5 }},
		{"with a lower memory limit", func(w *Change, _ *cluster) { w.TLS, w.MaySwitchTLS, w.MemoryLimit = true, true, "1Gi" }},
		{"with podAffinity", func(w *Change, _ *cluster) { w.TLS, w.MaySwitchTLS, w.PodRules = true, true, "new" }},
		{"shardmaster cannot change", func(w *Change, _ *cluster) { w.Shardmaster = true }},
		{"clusterDomain cannot change", func(w *Change, _ *cluster) { w.Suffix = ".svc.other:7379" }},
		{"change spreadBy first", func(w *Change, _ *cluster) { w.Members, w.SpreadBy = 5, "" }},
		{"a rollout is under way", func(w *Change, c *cluster) {
			c.put(theSet, "{'status': {'replicas': 3, 'updatedReplicas': 2}}")
			w.Members = 5
		}},
		{"Grow a volume", func(w *Change, _ *cluster) { w.StorageSize = "1G" }},
		{"storage.className", func(w *Change, _ *cluster) { w.StorageClass = "fast" }},
	} {
		c, wanted := newCluster(t).install(), noChange()
		test.edit(wanted, c)
		err := wanted.Check(c.installed())
		if test.refusal == "" {
			require.NoError(t, err, i)
		} else {
			require.ErrorContains(t, err, test.refusal, i)
		}
		require.Empty(t, c.changes)
	}
}

func TestSchedulerDecidesWhetherMembersFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trial = "replicasets/diskv-place"
		c, nodes := newCluster(t).install(), 3
		c.put(trial, "{'spec': {'replicas': 0}}")
		c.control = func() {
			replicas, _ := strconv.Atoi(field(c.objects[trial], "spec.replicas"))
			for i := range replicas {
				key := fmt.Sprint("pods/place-", i)
				c.put(key, "{'metadata': {'labels': {'diskv/place': 'diskv-place'}}, 'status': {'conditions': [{'type': 'PodScheduled', 'message': 'no node is free. And so on'}]}}")
				if i < nodes {
					c.put(key, "{'spec': {'nodeName': 'n'}}")
				}
			}
		}
		wanted := noChange()
		check := func() error { return wanted.CheckPlacement(t.Context(), c.Release, c.installed()) }
		require.NoError(t, check())
		require.Empty(t, c.changes, "an upgrade on the same nodes works while one of them is down")

		wanted.Members = 5
		require.ErrorContains(t, check(), "can place only 3 of 5 members (no node is free): add nodes")
		require.Equal(t, "0", field(c.objects[trial], "spec.replicas"))
		nodes = 5
		c.put("replicasets/diskv-added", "{}")
		for i := range 2 {
			require.ErrorContains(t, check(), "enough free CPU and memory for the new members")
			c.put(fmt.Sprint("pods/added-", i), "{'metadata': {'labels': {'diskv/place': 'diskv-added'}}, 'spec': {'nodeName': 'n'}}")
		}
		require.NoError(t, check())

		wanted.Members, c.changes = 3, nil
		c.put(trial, "{'spec': {'template': {'spec': {'nodeSelector': {'disk': 'ssd'}}}}}")
		require.NoError(t, check())
		require.Len(t, c.changes, 2)

		c.put(trial, "{'spec': {'template': {'spec': {'priorityClassName': 'urgent'}}}}")
		require.NoError(t, check())
		wanted.Members = 5
		require.ErrorContains(t, check(), "priorityClassName and members cannot change together")
		wanted.Members, wanted.TLS = 3, true
		require.ErrorContains(t, check(), "priorityClassName and TLS cannot change together")
		wanted.TLS = false
		c.put(theSet, "{'spec': {'template': {'spec': {'priorityClassName': 'urgent'}}}}")
		require.NoError(t, check(), "the rollout of that class has stalled")
		require.Len(t, c.changes, 2, "such a trial could evict the members")
	})
}

func TestMissingServiceAccountIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).install()
		c.put("replicasets/diskv-place", `{'spec': {'template': {'spec': {'serviceAccountName': 'typo'}}},
			'status': {'conditions': [{'type': 'ReplicaFailure', 'message': 'typo not found'}]}}`)
		require.ErrorContains(t, noChange().CheckPlacement(t.Context(), c.Release, c.installed()), "Kubernetes refuses such a pod (typo not found)")
	})
}

func TestSwitchOfTLSRestartsOnlyOutdatedPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).install()
		require.ErrorIs(t, c.SwitchTLS(aWhile(t), true), context.DeadlineExceeded)
		c.put(theSet, "{'metadata': {'generation': 2}, 'spec': {'template': {'spec': %s}}, 'status': {'observedGeneration': 1}}", securePod)
		require.ErrorIs(t, c.SwitchTLS(aWhile(t), true), context.DeadlineExceeded)
		require.Empty(t, c.changes)

		c.put(theSet, "{'status': {'observedGeneration': 2}}")
		c.put("pods/diskv-2", "{'spec': %s}", securePod)
		require.NoError(t, c.SwitchTLS(aWhile(t), true))
		require.ElementsMatch(t, []string{"DELETE pods/diskv-0", "DELETE pods/diskv-1"}, c.changes)
	})
}

func TestReplaceWorksOnADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pod, claim = "pods/diskv-2", "persistentvolumeclaims/data-diskv-2"
		c := newCluster(t).install()
		c.put(pod, "{'metadata': {'finalizers': ['the kubelet']}}")
		c.put(claim, "{'metadata': {'finalizers': ['its pod']}}")
		c.control = func() {
			if c.objects[pod] == nil && field(c.objects[claim], "metadata.deletionTimestamp") != "<nil>" {
				delete(c.objects, claim)
				c.put(claim, "{}")
				c.put(pod, "{}")
			}
		}
		replace := func(force bool, names ...string) error { return c.replace(names, force) }
		require.ErrorContains(t, replace(true, "diskv-2", "diskv-3"), `"diskv-3" is no member`)
		require.ErrorContains(t, replace(false, "diskv-2"), "diskv-2 is ready")
		require.ErrorContains(t, replace(true, "diskv-1", "diskv-2"), "the other members are no majority")
		c.setReady(1, "False")
		require.ErrorContains(t, replace(true, "diskv-1", "diskv-2"), "diskv-2 is ready, and the other members are no majority")
		c.setReady(2, "False")
		require.ErrorContains(t, replace(false, "diskv-2"), "only 1 of 3 members are ready")
		require.Empty(t, c.changes)

		c.setReady(1, "True")
		require.NoError(t, replace(false, "diskv-2"))
		require.Equal(t, []string{"DELETE " + claim, "DELETE " + pod}, c.changes)
	})
}

func TestReplaceSparesASurvivorThatStillLooksReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).install()
		for i := range 3 {
			c.put("pods/"+c.podName(i), "{'status': {'containerStatuses': [{'name': '%s', 'started': true, 'ready': true, 'state': {'running': {}}}]}}", memberContainer)
		}
		time.AfterFunc(50*time.Second, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			for i := range 3 {
				c.setReady(i, "False")
			}
			c.put("pods/diskv-0", "{'status': {'containerStatuses': [{'name': '%s', 'started': true, 'state': {'running': {}}}]}}", memberContainer)
		})
		require.ErrorContains(t, c.replace([]string{"diskv-0"}, true), "diskv-0 runs, and no member")
		require.Empty(t, c.changes)
	})
}

func TestReplaceSparesTheLastSurvivor(t *testing.T) {
	const running = "'started': true, 'state': {'running': {}}"
	for why, lost := range map[string]string{
		"it cannot start":  "'state': {'waiting': {}}",
		"it crashes again": "'state': {'running': {}}",
		"its node is dead": running + ", 'ready': true",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := outageOf(t, intactVolume, emptyVolume, emptyVolume)
			for i, status := range []string{running, lost, lost} {
				c.setReady(i, "False")
				c.put("pods/"+c.podName(i), "{'status': {'containerStatuses': [{'name': '%s', %s}]}}", memberContainer, status)
			}
			require.ErrorContains(t, c.replace([]string{"diskv-0", "diskv-1"}, true), "diskv-0 runs, and no member", why)
			require.Empty(t, c.changes)

			deleted, err := c.replaceTwo(false, func() {})
			require.NoError(t, err, why)
			require.Equal(t, 2, deleted)
		})
	}
}
