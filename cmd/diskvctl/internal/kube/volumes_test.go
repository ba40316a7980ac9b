package kube

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

const unreadableVolume = "unreadable"

// outageOf is newOutage, in which the survey of an unreadableVolume fails.
func outageOf(t *testing.T, volumes ...string) *outage {
	t.Helper()
	o := newOutage(t, volumes...)
	outcome := o.outcome
	o.outcome = func(command string) (string, int) {
		output, status := outcome(command)
		if output == unreadableVolume {
			status = 1
		}
		return output, status
	}
	return o
}

func TestStartNamesTheStateAndRefusesAMixture(t *testing.T) {
	for _, c := range []struct {
		volumes []string
		starts  bool
		text    string
	}{
		{[]string{intactVolume, intactVolume, emptyVolume}, true, "the data with which the cluster old has stopped"},
		{[]string{restoredVolume, restoredVolume, restoredVolume}, true, "all volumes have the restored data"},
		{[]string{restoredVolume, intactVolume, intactVolume}, false, "diskv-0 has restored data of the cluster new; diskv-1 has the cluster old"},
		{[]string{restoredVolume, emptyVolume, restoredVolume}, false, "diskv-1 has no data"},
		{[]string{intactVolume, unreadableVolume, intactVolume}, false, "if that volume is lost, add --force"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, c.volumes...)
			o.put(theSet, "{'spec': {'replicas': 0}}")
			err := o.tools.Resume(t.Context(), false)
			require.Empty(t, o.keys("jobs/"))
			if c.starts {
				require.NoError(t, err)
				require.Contains(t, o.printed.String(), c.text)
				return
			}
			require.ErrorContains(t, err, c.text)
			require.Equal(t, "0", o.replicas())
		})
	}
}

func TestForcedReplaceKeepsTheLastCopy(t *testing.T) {
	const older = `{"cluster": "old", "commit": 8}`
	for _, c := range []struct {
		volumes []string // the first one stays
		refusal string
	}{
		{[]string{intactVolume, unreadableVolume, older}, ""},
		{[]string{intactVolume, intactVolume, emptyVolume}, ""},
		{[]string{emptyVolume, emptyVolume, emptyVolume}, ""},
		{[]string{emptyVolume, emptyVolume, intactVolume}, "diskv-2 has the newest data"},
		{[]string{older, `{"cluster": "other"}`, emptyVolume}, "different groups"},
		{[]string{older, intactVolume, emptyVolume}, "diskv-1 has the newest data"},
		{[]string{emptyVolume, emptyVolume, unreadableVolume}, "diskv-2 may have the only copy"},
		{[]string{unreadableVolume, `{"unfit": "EIO", "damaged": true}`, emptyVolume}, "diskv-1 may have the only copy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, c.volumes...)
			control := o.control
			o.control = func() {
				control()
				for i := range 3 {
					o.put("persistentvolumeclaims/"+o.claimName(i), "{}")
				}
			}
			err := o.replace([]string{"diskv-1", "diskv-2"}, true)
			deleted := strings.Count(strings.Join(o.changes, " "), "DELETE persistentvolumeclaims")
			if c.refusal == "" {
				require.NoError(t, err, c.volumes)
				require.Equal(t, 2, deleted)
				return
			}
			require.ErrorContains(t, err, c.refusal)
			require.Zero(t, deleted)
		})
	}
}
