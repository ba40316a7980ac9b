package kube

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const theRecord = "configmaps/diskv-formed"

// emptyGroup is members that look empty even after they have formed, as if their volumes were lost each time.
type emptyGroup struct {
	*cluster
	sighting   Sighting
	history    string
	unreadable error
	orders     atomic.Int32
}

func newGroup(t *testing.T) *emptyGroup {
	t.Helper()
	c := newCluster(t)
	c.put("roles/diskv-form", "{}")
	return &emptyGroup{cluster: c.install()}
}

func (g *emptyGroup) Look(context.Context) Sighting {
	time.Sleep(time.Millisecond) // lets another job read the same record
	return g.sighting
}

func (g *emptyGroup) History(context.Context) (string, error) { return g.history, g.unreadable }

func (g *emptyGroup) Form(context.Context) (string, error) {
	assert.Equal(g.t, stateFormed, g.state(), "the record precedes the first write")
	g.orders.Add(1)
	return "3 members", nil
}

func (g *emptyGroup) state() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return field(g.objects[theRecord], "data.state")
}

func (g *emptyGroup) job(allowed bool) error {
	return (&Forming{Release: g.Release, Group: g, Allowed: allowed}).Run(aWhile(g.t))
}

// reinstall replaces all objects but the record and the claims.
func (g *emptyGroup) reinstall() {
	time.Sleep(time.Hour)
	for _, key := range append(g.keys("pods/"), theSet, "roles/diskv-form") {
		delete(g.objects, key)
	}
	g.put("roles/diskv-form", "{}")
	g.install()
}

func TestAHeldJobFormsNoGroupInALaterStatefulSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		time.Sleep(time.Hour)
		for _, key := range append(append(g.keys("pods/"), g.keys("persistentvolumeclaims/")...), theSet) {
			delete(g.objects, key)
		}
		g.install()
		require.ErrorIs(t, g.job(true), context.DeadlineExceeded)
		require.Zero(t, g.orders.Load())
		require.Contains(t, g.printed.String(), "is newer than the first installation")
		require.Contains(t, g.printed.String(), "diskvctl init")
	})
}

func TestARecordOfHelmHoldsForOneStatefulSet(t *testing.T) {
	for reinstalled, orders := range map[bool]int32{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			g := &emptyGroup{cluster: newCluster(t)}
			g.put(theRecord, "{'data': {'state': 'installed'}}")
			time.Sleep(time.Minute)
			g.put("roles/diskv-form", "{}")
			g.install()
			g.sighting.Obstacle = "diskv-2 is down"
			require.ErrorIs(t, g.job(true), context.DeadlineExceeded)
			require.Equal(t, stateNew, g.state())

			g.sighting = Sighting{}
			if reinstalled {
				g.reinstall()
			}
			require.Equal(t, reinstalled, g.job(true) != nil)
			require.Equal(t, orders, g.orders.Load())
		})
	}
}

func TestAnOpenRecordOfAnEarlierInstallationNamesTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.put(theRecord, "{'data': {'state': 'new'}}")
		g.reinstall()
		require.ErrorIs(t, g.job(true), context.DeadlineExceeded)
		require.Zero(t, g.orders.Load())
		require.Contains(t, g.printed.String(), "diskvctl init")
	})
}

func TestARolloutWithoutAGroupNamesItsOldPods(t *testing.T) {
	for _, prepare := range []func(*emptyGroup){
		func(g *emptyGroup) { g.sighting.Obstacle = "diskv-0 is down" },
		func(g *emptyGroup) { g.history = "/backups/plain-1" },
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t)
			prepare(g)
			g.put(theSet, "{'status': {'updateRevision': 'new'}}")
			g.put("pods/diskv-2", "{'metadata': {'labels': {'controller-revision-hash': 'new'}}}")
			require.Error(t, g.job(true))
			require.Contains(t, g.printed.String(), "kubectl delete pod diskv-0 diskv-1 -n shop")
		})
	}
}

func TestARolloutOfAFormedGroupNamesOnlyPodsThatCannotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.put(theRecord, "{'data': {'state': 'formed', 'reason': 'the chart has formed the group'}}")
		g.put(theSet, "{'status': {'updateRevision': 'new'}}")
		require.NoError(t, g.job(true))
		require.NotContains(t, g.printed.String(), "delete pod")
		g.put("pods/diskv-1", "{'status': {'containerStatuses': [{'name': '%s', 'state': {'waiting': {'reason': 'ImagePullBackOff'}}}]}}", memberContainer)
		require.NoError(t, g.job(true))
		require.Contains(t, g.printed.String(), "run kubectl delete pod diskv-1 -n shop")
	})
}

func TestAHistoryHidesTheCommandThatForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.put(theRecord, "{'data': {'state': 'new'}}")
		g.reinstall()
		g.history = "/backups/plain-1"
		require.Error(t, g.job(true))
		require.Contains(t, g.printed.String(), g.history)
		require.NotContains(t, g.printed.String(), "diskvctl init")
	})
}

func TestADelayedOrderNeedsItsWitnessAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.control = func() {
			if field(g.objects[theRecord], "data.state") != stateFormed {
				return
			}
			for _, key := range g.keys("pods/") {
				g.put(key, "{'status': {'containerStatuses': [{'name': '%s', 'restartCount': 1}]}}", memberContainer)
			}
		}
		require.ErrorIs(t, g.job(true), context.DeadlineExceeded)
		require.Zero(t, g.orders.Load())
	})
}

func TestGroupFormsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		var jobs sync.WaitGroup
		for range 3 {
			jobs.Go(func() { assert.NoError(t, g.job(true)) })
		}
		jobs.Wait()
		require.EqualValues(t, 1, g.orders.Load())
		require.Contains(t, g.printed.String(), "the group has formed: 3 members")
		require.Equal(t, "<nil>", field(g.objects[theRecord], "metadata.labels"), "Argo CD prunes by labels")

		t.Log("a new installation, without the claims")
		time.Sleep(time.Hour)
		g.objects = map[string]object{theRecord: g.objects[theRecord]}
		g.put("roles/diskv-form", "{}")
		g.install()
		require.NoError(t, g.job(true))
		require.EqualValues(t, 1, g.orders.Load())
		require.True(t, strings.HasSuffix(g.printed.String(), "nothing forms: the ConfigMap diskv-formed records that the chart has formed the group\n"))
	})
}

func TestARunAfterALostOrderNamesTheCommand(t *testing.T) {
	for _, exists := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t)
			g.put(theRecord, "{'data': {'state': 'formed', 'reason': 'the chart has formed the group', 'attempt': 'earlier', 'order': 'pending'}}")
			g.reinstall()
			g.sighting = Sighting{Exists: exists}
			require.NoError(t, g.job(true))
			require.Zero(t, g.orders.Load())
			require.Equal(t, !exists, strings.Contains(g.printed.String(), "diskvctl init"))
			require.Equal(t, exists, strings.Contains(g.printed.String(), "has formed the group"))
		})
	}
}

func TestRecordClosesWithoutForming(t *testing.T) {
	upgrade := func(g *emptyGroup, gone ...string) {
		time.Sleep(time.Second)
		for _, key := range append(gone, "roles/diskv-form") {
			delete(g.objects, key)
		}
		g.put("roles/diskv-form", "{}")
		g.install()
	}
	for reason, prepare := range map[string]func(*emptyGroup){
		"the StatefulSet diskv is from an earlier installation":  func(g *emptyGroup) { upgrade(g, g.keys("persistent")...) },
		"the claim data-diskv-0 is from an earlier installation": func(g *emptyGroup) { upgrade(g, theSet) },
		"the members had a group already":                        func(g *emptyGroup) { g.sighting = Sighting{Exists: true, Obstacle: "one is down"} },
		"the chart was installed with form=false":                func(*emptyGroup) {},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t)
			prepare(g)
			require.NoError(t, g.job(!strings.Contains(reason, "form=false")))
			require.Contains(t, g.printed.String(), reason)
			require.Equal(t, strings.Contains(reason, "earlier"), strings.Contains(g.printed.String(), "diskvctl init"))
			g.sighting = Sighting{}
			require.NoError(t, g.job(true))
			require.Zero(t, g.orders.Load(), reason)
		})
	}
}

func TestFormingWaits(t *testing.T) {
	refuse := func(prefix string) func(*emptyGroup) {
		return func(g *emptyGroup) {
			g.fail = func(request string) (int, bool) {
				if strings.HasPrefix(request, prefix) {
					return http.StatusForbidden, false
				}
				return 0, false
			}
		}
	}
	for _, c := range []struct {
		obstacle string
		prepare  func(*emptyGroup)
	}{
		{"cannot be read or written: " + theRecord, refuse("GET configmaps")},
		{"cannot be read or written: " + theRecord, refuse("PATCH configmaps")},
		{"data-diskv-0: Forbidden", refuse("GET persistentvolumeclaims")},
		{"diskv-2 is down", func(g *emptyGroup) { g.sighting.Obstacle = "diskv-2 is down" }},
		{"the archive has a history, /backups/plain-1", func(g *emptyGroup) { g.history = "/backups/plain-1" }},
		{"first run kubectl delete pod diskv-0 diskv-2 -n shop", func(g *emptyGroup) { g.sighting.Resized = []int{0, 2} }},
		{"the archive cannot be read", func(g *emptyGroup) { g.unreadable = errors.New("no credentials") }},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t)
			c.prepare(g)
			require.ErrorIs(t, g.job(true), context.DeadlineExceeded)
			require.Zero(t, g.orders.Load(), c.obstacle)
			require.Contains(t, g.printed.String(), c.obstacle)

			t.Log("without the obstacle the group forms")
			g = &emptyGroup{cluster: g.cluster}
			refuse("nothing")(g)
			require.NoError(t, g.job(true))
			require.EqualValues(t, 1, g.orders.Load(), c.obstacle)
		})
	}
}

func TestFormingSurvivesLostAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.fail = func(request string) (int, bool) {
			if strings.HasPrefix(request, "PATCH") {
				return http.StatusGatewayTimeout, true
			}
			return 0, false
		}
		require.NoError(t, g.job(true))
		require.EqualValues(t, 1, g.orders.Load())
	})
}

func TestInstallationThatNeverFormedCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.sighting.Obstacle = "diskv-2 has no node"
		require.Error(t, g.job(true))
		delete(g.objects, "roles/diskv-form") // Flux uninstalls, which keeps the claims
		g.put("roles/diskv-form", "{}")
		g.sighting = Sighting{}
		require.NoError(t, g.job(true))
		require.EqualValues(t, 1, g.orders.Load())
	})
}

func TestLateJobFormsOnlyWithAWitness(t *testing.T) {
	restart := func(g *emptyGroup, i int) {
		g.put("pods/"+g.podName(i), "{'status': {'containerStatuses': [{'name': '%s', 'restartCount': 1}]}}", memberContainer)
	}
	replace := func(g *emptyGroup, i int) {
		delete(g.objects, "pods/"+g.podName(i))
		g.startPod(i)
	}
	for _, forget := range []func(*emptyGroup, int){restart, replace} {
		for forgetful, orders := range map[int]int32{2: 1, 3: 0} {
			synctest.Test(t, func(t *testing.T) {
				g := newGroup(t)
				time.Sleep(time.Hour)
				for i := range forgetful {
					forget(g, i)
				}
				err := g.job(true)
				require.Equal(t, orders, g.orders.Load())
				if orders == 0 {
					require.ErrorIs(t, err, context.DeadlineExceeded)
					require.Contains(t, g.printed.String(), "form it with kubectl exec -n shop diskv-0 -- diskvctl init")
				}
			})
		}
	}
}
