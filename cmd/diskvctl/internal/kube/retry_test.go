package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func restoringSite(t *testing.T) (s *site, restore func() error) {
	t.Helper()
	s = newSite(t)
	s.outcome = func(string) (string, int) { return `{"slot": 42, "cluster": "c1"}`, 0 }
	return s, func() error { return s.tools.Restore(t.Context(), Restore{From: "/b", At: "end", Apply: true}) }
}

func TestRestoreOutlastsTheFailureOfEachRequest(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusBadGateway} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restoringSite(t)
			requests := 0
			s.fail = func(string) (int, bool) {
				requests++
				if requests%2 == 1 {
					return status, status == http.StatusBadGateway
				}
				return 0, false
			}
			require.NoError(t, restore())
			require.Len(t, s.ran, 6, "no job runs twice")
			require.Equal(t, "3", s.replicas())
			require.Empty(t, s.keys("jobs/"))
		})
	}
}

func TestRestoreOutlastsAQuotaATokenAndAGateway(t *testing.T) {
	for request, status := range map[string]int{"POST jobs": http.StatusConflict, "GET pods": http.StatusUnauthorized, "GET " + theSet: http.StatusOK} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restoringSite(t)
			requests := 0
			s.fail = func(got string) (int, bool) {
				if got != request {
					return 0, false
				}
				requests++
				return requests % 2 * status, false
			}
			require.NoError(t, restore(), request)
			require.Len(t, s.ran, 6)
		})
	}
}

func TestAPageOfAGatewayConfirmsNoPatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restoringSite(t)
		s.gatewayPage = "<html>Sign in</html>"
		patches := 0
		s.fail = func(request string) (int, bool) {
			if request != "PATCH "+theSet {
				return 0, false
			}
			patches++
			return patches % 2 * http.StatusOK, false
		}
		require.NoError(t, restore())
		require.Equal(t, "3", s.replicas())
	})
}

func TestRestoreNeedsNoFollowedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restoringSite(t)
		s.stream = func(r *http.Request, log io.ReadCloser) io.ReadCloser {
			if r.URL.Query().Get("follow") == "true" {
				return io.NopCloser(strings.NewReader("failed to create fsnotify watcher: too many open files"))
			}
			return log
		}
		control, polls := s.control, 0
		s.control = func() {
			control()
			polls++
			for _, key := range s.keys("pods/job-") {
				state := []string{"{'running': {}}", "{'terminated': {}}"}[polls%7/6]
				s.put(key, "{'status': {'containerStatuses': [{'name': 'tool', 'state': %s}]}}", state)
			}
		}
		require.NoError(t, restore())
	})
}

// stalledStream returns nothing until its request ends.
type stalledStream struct{ request *http.Request }

func (s stalledStream) Read([]byte) (int, error) {
	<-s.request.Context().Done()
	return 0, s.request.Context().Err()
}

func TestAStalledLogIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, streams := newSite(t), 0
		s.outcome = func(string) (string, int) { return "output\n", -1 }
		s.stream = func(r *http.Request, log io.ReadCloser) io.ReadCloser {
			streams++
			if streams <= 2 {
				return io.NopCloser(stalledStream{r})
			}
			return log
		}
		time.AfterFunc(10*requestTimeout+time.Second, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			require.Equal(t, 1, streams, "a silent tool keeps its stream")
			s.put(s.keys("pods/job-")[0], "{'status': {'containerStatuses': [{'name': 'tool', 'state': {'terminated': {}}}]}}")
		})
		var out strings.Builder
		require.NoError(t, s.tools.Run(t.Context(), []string{"diskvlog", "dump"}, &out))
		require.Equal(t, "output\n", out.String())
	})
}

func TestARestoreEndsWhenTheNodeOfAJobDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restoringSite(t)
		control := s.control
		s.control = func() {
			control()
			if s.replicas() != "0" {
				return
			}
			for _, key := range s.keys("pods/job-") {
				s.put(key, `{'status': {'conditions': [{'type': 'Ready', 'status': 'False'}],
					'containerStatuses': [{'name': 'tool', 'ready': true, 'state': {'running': {}}}]}}`)
			}
		}
		require.ErrorContains(t, restore(), "does not answer, or has evicted it")
	})
}

func TestARecoveryEndsWhenTheSurvivorsNodeDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, intactVolume, emptyVolume, emptyVolume)
		control, dies := o.control, time.Now().Add(2*time.Minute)
		o.control = func() {
			control()
			o.setSurvey("the output of the offer\n", fmt.Sprintf(`'conditions': [{'type': 'Ready', 'status': 'False'}],
				'containerStatuses': [{'name': 'tool', 'ready': %t, 'state': {'running': {}}}]`, time.Now().After(dies)))
		}
		require.ErrorContains(t, o.recover(Recovery{Apply: true}), "does not answer, or has evicted it")
	})
}

func TestAFailedPollEndsNoOfferButTheNextRecoveryDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, intactVolume, emptyVolume, emptyVolume)
		const untilTheCopies = 3 + 1 + 2
		o.fail = func(request string) (int, bool) {
			if request == "GET pods" && len(o.ran) == untilTheCopies {
				return http.StatusForbidden, false
			}
			return 0, false
		}
		require.ErrorContains(t, o.recover(Recovery{Apply: true}), "Forbidden")
		left := o.keys("jobs/")
		require.Len(t, left, 3)

		o.fail = func(string) (int, bool) { return 0, false }
		outcome := o.outcome
		o.outcome = func(command string) (string, int) {
			for _, key := range left {
				require.NotContains(t, o.objects, key, command)
			}
			return outcome(command)
		}
		require.NoError(t, o.recover(Recovery{Apply: true}))
	})
}

func TestFailedPollEndsNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restoringSite(t)
		s.fail = func(request string) (int, bool) {
			if request == "GET pods" && len(s.ran) > 3 {
				return http.StatusServiceUnavailable, false
			}
			return 0, false
		}
		require.ErrorContains(t, restore(), "Service Unavailable\nthe members stay stopped")
		require.Len(t, s.keys("jobs/"), 3)
		require.Contains(t, s.printed.String(), "waiting for the API server")
		require.Equal(t, 3, strings.Count(s.printed.String(), "may still run"))
	})
}

func TestRestoreStopsNoGroupWithoutItsRights(t *testing.T) {
	for _, forbidden := range []string{"PATCH statefulsets", "GET jobs", "DELETE jobs"} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restoringSite(t)
			s.fail = func(request string) (int, bool) {
				if strings.HasPrefix(request, forbidden) {
					return http.StatusForbidden, false
				}
				return 0, false
			}
			require.ErrorContains(t, restore(), "nothing was changed, because a request after the stop", forbidden)
			require.Equal(t, "3", s.replicas())
		})
	}
}

func TestAFailedRequestNamesWhatItLeavesBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restoringSite(t)
		s.fail = func(request string) (int, bool) {
			if request == "POST jobs" {
				return http.StatusBadGateway, true
			}
			return 0, false
		}
		require.Error(t, restore())
		require.Contains(t, s.printed.String(), path.Base(s.created[0])+" may still run")

		s, restore = restoringSite(t)
		s.fail = func(request string) (int, bool) {
			if request == "PATCH "+theSet && s.replicas() == "0" {
				return http.StatusForbidden, false
			}
			return 0, false
		}
		s.API.context = "prod"
		require.ErrorContains(t, restore(), "run diskvctl kubernetes start --context prod -n shop --name diskv")
	})
}

func TestReplaceDeletesNoClaimWithoutTheRightToDeleteItsPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t).install()
		c.setReady(2, "False")
		c.fail = func(request string) (int, bool) {
			if strings.HasPrefix(request, "DELETE pods") {
				return http.StatusForbidden, false
			}
			return 0, false
		}
		require.ErrorContains(t, c.replace([]string{"diskv-2"}, false), "nothing was changed")
		require.Empty(t, c.changes)
	})
}

func TestAnInterruptIsNoOutageOfTheAPIServer(t *testing.T) {
	ctx, interrupt := context.WithCancelCause(t.Context())
	interrupt(errors.New("interrupted"))
	err := new(API).retry(ctx, func() error { return silentError{io.EOF} })
	require.EqualError(t, err, "interrupted")
	require.True(t, fromServer(err), "it says nothing about a job")
}
