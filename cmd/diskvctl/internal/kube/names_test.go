package kube

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheCheckWaitsOnlyForTheNamesOfRunningMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running, pending := new(pod), new(pod)
		running.Status.Phase = "Running"
		pending.Status.Phase = "Pending"
		now := &Installed{pods: map[int]*pod{0: pending, 2: running}}
		waits := func(cached time.Duration) time.Duration {
			began := time.Now()
			now.AwaitNames(t.Context(), []string{"pending:1", "absent:1", "running:1"}, func(_ context.Context, host string) ([]string, error) {
				if host == "running" && time.Since(began) >= cached {
					return []string{"10.0.0.1"}, nil
				}
				return nil, &net.DNSError{Name: host, IsNotFound: true}
			})
			return time.Since(began)
		}
		require.Zero(t, waits(0))
		require.Equal(t, 30*time.Second, waits(30*time.Second))
		require.Equal(t, nameCacheTime, waits(time.Hour))
	})
}
