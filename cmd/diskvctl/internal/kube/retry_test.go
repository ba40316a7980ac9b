package kube

import (
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"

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
		require.ErrorContains(t, restore(), "run diskvctl kubernetes start")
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
