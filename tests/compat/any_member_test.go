package compat

import (
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// BullMQ looks for its workers in CLIENT LIST, whichever members they use.
func TestBullMQFindsWorkersAtAllMembers(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
	host, port, err := net.SplitHostPort(startBalancer(t, g, "bullmq").addrs["bullmq"])
	require.NoError(t, err)
	out, err := exec.CommandContext(patiently(t), "node", "node/workers.mjs", host, port).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// A client of a follower keeps a value in its cache until a client of the leader changes it.
func TestValkeyGoCachesAtAFollower(t *testing.T) {
	t.Parallel()
	leader, follower := startGroup(t)
	db, ctx := newValkey(t, follower.Addr), patiently(t)
	for _, value := range []string{"old", "new"} {
		_, err := leader.Do("SET", "page", value)
		require.NoError(t, err)
		hits := 0
		require.Eventually(t, func() bool {
			v := db.DoCache(ctx, db.B().Get().Key("page").Cache(), time.Hour)
			if hits++; !v.IsCacheHit() {
				hits = 0
			}
			got, _ := v.ToString()
			return got == value && hits >= 20
		}, patience, time.Millisecond, "the cache serves %q", value)
	}
}
