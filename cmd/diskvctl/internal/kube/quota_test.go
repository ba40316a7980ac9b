package kube

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// limit gives each member 1Gi and half a CPU, each tool 4Gi and a CPU, and the namespace a quota.
func (s *site) limit(quota string) {
	for i := range 3 {
		s.put("pods/"+s.podName(i), "{'spec': {'containers': [{'resources': {'limits': {'memory': '1Gi', 'cpu': '500m'}, 'requests': {'memory': '512Mi'}}}]}}")
	}
	s.store("configmaps/diskv-tools", object{"data": object{
		"pod": `{"metadata": {"labels": {}}, "spec": {"containers": [{"name": "tool", "resources": {"limits": {"memory": "4Gi", "cpu": 1}}}]}}`,
	}})
	s.put("resourcequotas", "{'items': [{'metadata': {'name': 'team'}, %s}]}", quota)
}

func usage(entry, used, hard string) string {
	return "'status': {'used': {'" + entry + "': '" + used + "'}, 'hard': {'" + entry + "': '" + hard + "'}}"
}

func restorableSite(t *testing.T) (s *site, restore func(label string) error) {
	t.Helper()
	s = newSite(t)
	s.outcome = func(string) (string, int) { return `{"slot": 42, "cluster": "new"}`, 0 }
	return s, func(label string) error {
		return s.tools.Restore(t.Context(), Restore{From: "/b", At: "42", Label: label, Apply: true})
	}
}

func TestRestoreKeepsTheGroupIfAQuotaWouldRefuseItsJobs(t *testing.T) {
	for _, c := range []struct{ quota, memory, lacks string }{
		{usage("limits.memory", "3Gi", "4Gi"), "", ""},
		{usage("limits.memory", "3584Mi", "4Gi"), "", "limits.memory"},
		{usage("limits.memory", "3584Mi", "4Gi"), "2Gi", ""},
		{usage("limits.memory", "3Gi", "4Gi"), "5Gi", "limits.memory"},
		{usage("requests.memory", "3Gi", "5Gi"), "", "requests.memory"},
		{usage("memory", "1536Mi", "4Gi"), "", ""},
		{usage("limits.cpu", "2", "1500m"), "", ""},
		{usage("cpu", "2100m", "1500m"), "", "cpu"},
		{usage("secrets", "9", "5"), "", ""},
		{usage("limits.memory", "0", "0") + ", 'spec': {'scopes': ['Terminating']}", "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restorableSite(t)
			s.limit(c.quota)
			s.tools.Memory = c.memory
			err := restore("")
			if c.lacks == "" {
				require.NoError(t, err, c.quota)
				return
			}
			require.ErrorContains(t, err, "the quota team has too little "+c.lacks+" for", c.quota)
			require.NotContains(t, s.changes, "PATCH "+theSet)
		})
	}
}

func TestRestoreHeedsTheAdmissionOfAPod(t *testing.T) {
	for refusal, want := range map[string]string{
		"failed quota: team: must specify requests.cpu for: tool":     "must specify requests.cpu for: tool: change tools.resources",
		"maximum memory usage per Container is 2Gi, but limit is 4Gi": "change tools.resources",
		"exceeded quota: team, requested: limits.memory=4Gi":          "the quota team has too little limits.memory",
		"exceeded quota: teams, requested: limits.memory=4Gi":         "",
		`User "operator" cannot create resource "pods"`:               "",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restorableSite(t)
			s.limit(usage("limits.memory", "3Gi", "3Gi") + ", 'spec': {'scopes': ['NotTerminating']}")
			s.refusal = refusal
			err := restore("")
			if want == "" {
				require.NoError(t, err, refusal)
				return
			}
			require.ErrorContains(t, err, want)
			require.NotContains(t, s.changes, "PATCH "+theSet)
		})
	}
}

func TestRestoreOutlastsAQuotaThatLagsOrIsHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restorableSite(t)
		s.limit(usage("limits.memory", "4608Mi", "4Gi"))
		time.AfterFunc(quotaLag/2, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.limit(usage("limits.memory", "3Gi", "4Gi"))
		})
		require.NoError(t, restore("first"))

		s.limit(usage("limits.memory", "3Gi", "3Gi"))
		s.fail = func(request string) (int, bool) {
			return map[string]int{"GET resourcequotas": http.StatusForbidden}[request], false
		}
		s.refusal = "exceeded quota: team, requested: limits.memory=4Gi"
		require.NoError(t, restore("second"))
		require.Contains(t, s.printed.String(), "warning: the jobs may not fit the quota")
	})
}

func TestRecoveryNeedsTheQuotaForTwoJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, emptyVolume, intactVolume, emptyVolume)
		o.limit(usage("limits.memory", "3Gi", "7Gi"))
		require.ErrorContains(t, o.recover(Recovery{Apply: true}), "too little limits.memory")
		require.Equal(t, "3", o.replicas())
		o.limit(usage("limits.memory", "3Gi", "8Gi"))
		require.NoError(t, o.recover(Recovery{Apply: true}))
	})
}
