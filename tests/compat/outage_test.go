package compat

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// refusalWatch is a connection that reports the first CLUSTERDOWN in its replies.
type refusalWatch struct {
	net.Conn
	refused func()
}

func (w refusalWatch) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if strings.Contains(string(b[:n]), "-CLUSTERDOWN") {
		w.refused()
	}
	return n, err
}

// go-redis repeats a whole pipeline whose first reply is CLUSTERDOWN. The majority returns
// just after that reply, so the member must refuse the rest of the first copy too.
func TestRepeatedPipelineCountsOnce(t *testing.T) {
	t.Parallel()
	const increments = 2000
	g := process.StartGroup(t, process.Options{Size: 3})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	used := g.Members[(leader.Index+1)%3]
	others := []*process.Member{leader, g.Members[(leader.Index+2)%3]}
	outage, refused := context.WithCancel(patiently(t))
	defer refused()
	db := redis.NewClient(&redis.Options{
		Addr: used.Addr, ReadTimeout: patience,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return refusalWatch{conn, refused}, err
		},
	})
	defer db.Close()
	require.NoError(t, db.Set(patiently(t), "n", 0, 0).Err())

	for _, m := range others {
		require.NoError(t, m.Pause())
	}
	require.Eventually(t, func() bool {
		info, err := used.Info()
		return err == nil && info["ready"] == "0" && info["leader_address"] == ""
	}, patience, 10*time.Millisecond, "the member has no leader, and so sends nothing")
	var counts []int64
	done := make(chan error, 1)
	go func() {
		var err error
		counts, err = goRedis{db}.IncrAll(t.Context(), slices.Repeat([]string{"n"}, increments))
		done <- err
	}()
	<-outage.Done()
	require.ErrorIs(t, outage.Err(), context.Canceled, "the member gives up with CLUSTERDOWN")
	for _, m := range others {
		require.NoError(t, m.Resume())
	}
	require.NoError(t, <-done)
	n, err := db.Get(patiently(t), "n").Int()
	require.NoError(t, err)
	require.Equal(t, increments, n)
	for i, count := range counts {
		require.EqualValues(t, i+1, count)
	}
}
