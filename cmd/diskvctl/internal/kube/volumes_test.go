package kube

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		{[]string{intactVolume, restoredVolume, intactVolume}, false, "Ctrl-C, and run diskvctl kubernetes replace diskv-1 -n"},
		{[]string{restoredVolume, emptyVolume, restoredVolume}, false, "diskv-1 has no data"},
		{[]string{intactVolume, unreadableVolume, intactVolume}, false, "if that volume is lost, add --force"},
		{[]string{restoredVolume, restoredVolume, unreadableVolume}, false, "of the other volumes, diskv-0 has restored data"},
		{[]string{restoredVolume, unreadableVolume, restoredVolume}, false, "and run diskvctl kubernetes replace POD --force"},
		{[]string{unreadableVolume, restoredVolume, intactVolume}, false, "and run diskvctl kubernetes replace POD --force"},
		{[]string{intactVolume, unreadableVolume, unreadableVolume}, false, "most volumes were not read"},
		{[]string{intactVolume, emptyVolume, emptyVolume}, true, "these members have no data: diskv-1, diskv-2"},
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

// replaceTwo replaces the last two volumes by force, and returns the number of deleted claims. disturb runs before each request.
func (o *outage) replaceTwo(acceptUnread bool, disturb func()) (deleted int, _ error) {
	control := o.control
	o.control = func() {
		control()
		disturb()
		for i := range 3 {
			o.put("persistentvolumeclaims/"+o.claimName(i), "{}")
		}
	}
	err := (&Tools{Release: o.Release, Wait: time.Minute}).Replace(o.t.Context(), []string{"diskv-1", "diskv-2"}, Replacement{Force: true, AcceptUnread: acceptUnread})
	return strings.Count(strings.Join(o.changes, " "), "DELETE persistentvolumeclaims"), err
}

func toolState(s string) string {
	return "'containerStatuses': [{'name': 'tool', 'state': " + s + "}]"
}

func unscheduled(why string) string {
	return "'containerStatuses': [], 'conditions': [{'type': 'PodScheduled', 'message': '" + why + "'}]"
}

// failedSurveys are states of a job's pod, and whether they point to a lost volume.
var failedSurveys = map[string]bool{
	toolState("{'terminated': {'exitCode': 137, 'reason': 'OOMKilled'}}"):                    false,
	toolState("{'terminated': {'exitCode': 0}}"):                                             false, // its output is missing
	toolState("{'waiting': {'reason': 'ImagePullBackOff'}}"):                                 false,
	unscheduled("1 node(s) were unschedulable, 2 node(s) had volume node affinity conflict"): false,
	unscheduled("1 node(s) had untolerated taint {node.kubernetes.io/disk-pressure}"):        false,
	unscheduled("3 Insufficient memory"):                                                     false,
	"'containerStatuses': [], 'phase': 'Failed'":                                             false,
	toolState("{'terminated': {'exitCode': 1}}"):                                             true,
	toolState("{'waiting': {'reason': 'ContainerCreating'}}"):                                true,
	unscheduled("2 nodes had volume node affinity conflict"):                                 true,
	unscheduled(""): true, // its node is dead
}

func TestRecoverySuggestsANewVolumeOnlyIfTheOldOneSeemsLost(t *testing.T) {
	for status, lost := range failedSurveys {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, intactVolume, "no output", emptyVolume)
			control := o.control
			o.control = func() {
				control()
				o.setSurvey("no output", status)
			}
			err := o.recover(Recovery{})
			require.ErrorContains(t, err, "nothing was changed")
			require.Equal(t, lost, strings.Contains(err.Error(), "replace diskv-1 --force --accept-unread"), status)

			o.control = o.runMembers // a quota refuses the pods
			err = o.recover(Recovery{})
			require.ErrorContains(t, err, "has no pod")
			require.NotContains(t, err.Error(), "replace")
		})
	}
}

func TestForcedReplaceKeepsAVolumeThatItHasNotRead(t *testing.T) {
	for status := range failedSurveys {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, intactVolume, "no output", emptyVolume)
			disturb := func() { o.setSurvey("no output", status) }
			deleted, err := o.replaceTwo(false, disturb)
			require.ErrorContains(t, err, "diskv-1 was not read", status)
			require.ErrorContains(t, err, "add --accept-unread")
			require.Zero(t, deleted)

			o = outageOf(t, intactVolume, "no output", emptyVolume)
			deleted, err = o.replaceTwo(true, disturb)
			require.NoError(t, err, status)
			require.Equal(t, 2, deleted)
			require.Contains(t, o.printed.String(), "the volume of diskv-1 cannot be read")
		})
	}
}

func TestForcedReplaceCountsRestoredVolumesAsCopies(t *testing.T) {
	for _, c := range []struct {
		volumes  []string // the last one goes
		replaces bool
	}{
		{[]string{restoredVolume, restoredVolume, unreadableVolume}, true},
		{[]string{restoredVolume, restoredVolume, restoredVolume}, true},
		{[]string{restoredVolume, restoredVolume, intactVolume}, false},
		{[]string{restoredVolume, emptyVolume, unreadableVolume}, true},
		{[]string{restoredVolume, emptyVolume, restoredVolume}, false},
		{[]string{emptyVolume, emptyVolume, unreadableVolume}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := outageOf(t, c.volumes...).tools.checkCopies(t.Context(), 3, []int{2}, Replacement{Force: true, AcceptUnread: true})
			require.Equal(t, c.replaces, err == nil, "%v: %v", c.volumes, err)
		})
	}
}

// setSurvey changes the status of the jobs with some output.
func (o *outage) setSurvey(output, status string) {
	for _, key := range o.keys("pods/job-") {
		if o.logs[path.Base(key)] == output {
			o.put(key, "{'status': {%s}}", status)
		}
	}
}

func TestForcedReplaceWaitsForASlowVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume)
		attached := time.Now().Add(lookPatience + 10*time.Second)
		deleted, err := o.replaceTwo(false, func() {
			state := "{'waiting': {'reason': 'ContainerCreating'}}"
			if time.Now().After(attached) {
				state = "{'terminated': {'exitCode': 0}}"
			}
			o.setSurvey(intactVolume, "'containerStatuses': [{'name': 'tool', 'state': "+state+"}]")
		})
		require.ErrorContains(t, err, "diskv-1 has the newest data")
		require.Zero(t, deleted)
	})
}

func TestForcedReplaceBlamesNoNodeForAnOutageOfTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume)
		var began time.Time // of the outage, at the first look at the job of diskv-1
		polls := 0
		o.fail = func(request string) (int, bool) {
			if request == "GET pods" {
				polls++
			}
			if polls == 2 && began.IsZero() {
				began = time.Now()
			}
			if time.Since(began) < lookPatience+time.Second {
				return http.StatusServiceUnavailable, false
			}
			return 0, false
		}
		deleted, err := o.replaceTwo(false, func() {
			status := "'containerStatuses': []"
			if !began.IsZero() && time.Since(began) > lookPatience+15*time.Second {
				status = "'containerStatuses': [{'name': 'tool', 'state': {'terminated': {'exitCode': 0}}}]"
			}
			o.setSurvey(intactVolume, status)
		})
		require.ErrorContains(t, err, "diskv-1 has the newest data")
		require.Zero(t, deleted)
	})
}

func TestForcedReplaceBlamesNoNodeForAStalledAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume)
		starts := time.Now().Add(lookPatience + 10*time.Second)
		stalls := time.Now().Add(time.Second)
		o.delay = func() time.Duration {
			if time.Now().Equal(stalls) {
				return lookPatience - 3*time.Second
			}
			return 0
		}
		deleted, err := o.replaceTwo(false, func() {
			status := "'containerStatuses': []"
			if time.Now().After(starts) {
				status = "'containerStatuses': [{'name': 'tool', 'state': {'terminated': {'exitCode': 0}}}]"
			}
			o.setSurvey(intactVolume, status)
		})
		require.ErrorContains(t, err, "diskv-1 has the newest data")
		require.Zero(t, deleted)
	})
}

func TestForcedReplaceBelievesNo404OfAGateway(t *testing.T) {
	for request, page := range map[string]string{
		"GET configmaps/diskv-tools":              `{"message": "no Route matched"}`,
		"GET persistentvolumeclaims/data-diskv-1": `{"message": "no Route matched"}`,
		"GET " + theSet:                           "404 page not found",
	} {
		synctest.Test(t, func(t *testing.T) {
			o, answered := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume), false
			o.gatewayPage = page
			o.fail = func(got string) (int, bool) {
				if got != request || answered {
					return 0, false
				}
				answered = true
				return http.StatusNotFound, false
			}
			_, err := o.replaceTwo(false, func() {})
			require.ErrorContains(t, err, "diskv-1 has the newest data", request)
		})
	}
}

func TestForcedReplaceOutlastsAGatewayWithoutARoute(t *testing.T) {
	for first := 2; first < 30; first++ {
		synctest.Test(t, func(t *testing.T) {
			o, requests := outageOf(t, emptyVolume, intactVolume, emptyVolume), 0
			o.gatewayPage = `{"message": "no Route matched"}`
			var began time.Time
			o.fail = func(string) (int, bool) {
				requests++
				if requests == first {
					began = time.Now()
				}
				if time.Since(began) < 5*time.Second {
					return http.StatusNotFound, false
				}
				return 0, false
			}
			deleted, err := o.replaceTwo(false, func() {})
			require.ErrorContains(t, err, "diskv-1 has the newest data", first)
			require.Zero(t, deleted)
		})
	}
}

func TestReplaceTakesNo404OfAGatewayForADeletedClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, reads := outageOf(t, intactVolume, emptyVolume, emptyVolume), 0
		o.gatewayPage = `{"message": "no Route matched"}`
		o.fail = func(request string) (int, bool) {
			if request != "GET persistentvolumeclaims/data-diskv-1" {
				return 0, false
			}
			reads++
			if reads == 2 { // the first one precedes its survey
				return http.StatusNotFound, false
			}
			return 0, false
		}
		deleted, err := o.replaceTwo(false, func() {})
		require.NoError(t, err)
		require.Equal(t, 2, deleted)
	})
}

func TestForcedReplaceBlamesNoVolumeForARefusedPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, polls := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume), 0
		o.fail = func(request string) (int, bool) {
			if request == "GET pods" {
				polls++
			}
			if request == "GET pods" && polls == 2 {
				return http.StatusForbidden, false
			}
			return 0, false
		}
		_, err := o.replaceTwo(false, func() { o.setSurvey(intactVolume, "'containerStatuses': []") })
		require.ErrorContains(t, err, "diskv-1 was not read")
	})
}

func TestForcedReplaceSparesAMemberThatHasComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, back := outageOf(t, intactVolume, "no output", emptyVolume), time.Now().Add(lookPatience/2)
		deleted, err := o.replaceTwo(true, func() {
			o.setSurvey("no output", "'containerStatuses': []")
			if time.Now().After(back) {
				o.setReady(1, "True")
			}
		})
		require.ErrorContains(t, err, "diskv-1 has come back")
		require.Zero(t, deleted)
	})
}

func TestForcedReplaceReadsAVolumeWhoseNodeHasComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outageOf(t, `{"cluster": "old", "commit": 8}`, intactVolume, "no output")
		back := time.Now().Add(lookPatience * 3 / 2) // during the wait for the last volume
		_, err := o.replaceTwo(true, func() {
			o.setSurvey("no output", "'containerStatuses': []")
			status := "'containerStatuses': []"
			if time.Now().After(back) {
				status = "'containerStatuses': [{'name': 'tool', 'state': {'terminated': {'exitCode': 0}}}]"
			}
			o.setSurvey(intactVolume, status)
		})
		require.ErrorContains(t, err, "diskv-1 has the newest data")
	})
}

func TestReplaceOutwaitsTheReadinessOfDeadPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).install()
		c.put("pods/diskv-0", `{'status': {'conditions': [{'type': 'Ready', 'status': 'False', 'lastTransitionTime': '%s'}],
			'containerStatuses': [{'name': '%s', 'started': true, 'state': {'running': {}}}]}}`, time.Now().Format(time.RFC3339), memberContainer)
		noticed := time.Now().Add(50 * time.Second)
		c.control = func() {
			if time.Now().After(noticed) {
				c.setReady(1, "False")
				c.setReady(2, "False")
			}
		}
		require.ErrorContains(t, c.replace([]string{"diskv-0"}, false), "only 0 of 3 members are ready")
		require.Empty(t, c.changes)
	})
}

func TestForcedReplaceKeepsADamagedVolume(t *testing.T) {
	for accepted, want := range map[bool]int{false: 0, true: 2} {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, intactVolume, `{"unfit": "a wrong checksum", "damaged": true}`, emptyVolume)
			deleted, err := o.replaceTwo(accepted, func() {})
			require.Equal(t, accepted, err == nil, err)
			require.Equal(t, want, deleted)
		})
	}
}

func TestReplaceFreesTheClaimFromThePodsOfEarlierJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := outageOf(t, intactVolume, emptyVolume, emptyVolume)
		for i := range 2 {
			o.put(fmt.Sprint("pods/left-", i), `{'metadata': {'labels': {'%s': 'diskv'}, 'finalizers': ['a dead node']},
				'spec': {'volumes': [{'persistentVolumeClaim': {'claimName': '%s'}}]}}`, volumeLabel, o.claimName(i))
		}
		_, err := o.replaceTwo(false, func() {})
		require.NoError(t, err)
		require.Equal(t, []string{"pods/left-0"}, o.keys("pods/left-"))
	})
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
		{[]string{snapshotVolume, longerVolume, emptyVolume}, "diskv-1 has later slots"},
		{[]string{`{"cluster": "old", "commit": 9, "lacks_values": "gone"}`, emptyVolume, older}, "the values that diskv-0 lacks"},
		{[]string{emptyVolume, emptyVolume, unreadableVolume}, "diskv-2 may have the only copy"},
		{[]string{unreadableVolume, `{"unfit": "EIO", "damaged": true}`, emptyVolume}, "diskv-1 may have the only copy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := outageOf(t, c.volumes...)
			deleted, err := o.replaceTwo(true, func() {})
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
