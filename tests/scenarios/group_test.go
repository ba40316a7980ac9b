//go:build e2e

package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// newGroup starts three members with additional flags.
func newGroup(t *testing.T, args ...string) *process.Group {
	t.Helper()
	return process.StartGroup(t, process.Options{Args: args})
}

func startLoad(t *testing.T, g *process.Group) *workload.TestLoad {
	t.Helper()
	return workload.StartTest(t, g.Client(t), 8)
}

// finish stops a load, waits until all members have caught up, and reads every key again.
func finish(t *testing.T, g *process.Group, l *workload.TestLoad) {
	t.Helper()
	l.Stop()
	require.NoError(t, g.Converged(t.Context()))
	l.Verify()
}

func dial(t *testing.T, m *process.Member) *process.Conn {
	t.Helper()
	c, err := m.Dial()
	require.NoError(t, err)
	c.Timeout = patience
	t.Cleanup(c.Close)
	return c
}

// restart kills a member if it runs, starts it, and waits until it is ready.
func restart(t *testing.T, m *process.Member, args ...string) {
	t.Helper()
	m.Kill()
	require.NoError(t, m.Start(args...))
	require.NoError(t, m.Ready(t.Context()))
}

func leaderOf(t *testing.T, g *process.Group) *process.Member {
	t.Helper()
	m, err := g.Leader(patiently(t))
	require.NoError(t, err)
	return m
}

func followerOf(t *testing.T, g *process.Group) *process.Member {
	t.Helper()
	leader := slices.Index(g.Members, leaderOf(t, g))
	return g.Members[(leader+1)%len(g.Members)]
}

// requireNoLostDisk checks that no member has ever regarded its disk as lost.
func requireNoLostDisk(t *testing.T, g *process.Group) {
	t.Helper()
	for _, m := range g.Members {
		require.Zero(t, fieldOf(t, m, "epoch"))
		require.NotContains(t, m.Output(), "has lost its disk")
	}
}

// fieldOf returns a numeric field of INFO.
func fieldOf(t require.TestingT, m *process.Member, name string) uint64 {
	v, err := m.Number(name)
	require.NoError(t, err, "%s of member %d", name, m.Index)
	return v
}

func phaseOf(t require.TestingT, m *process.Member) string {
	info, err := m.Info()
	require.NoError(t, err)
	return info["phase"]
}

// loseAll deletes the disks of several members at once.
func loseAll(tb testing.TB, members ...*process.Member) {
	tb.Helper()
	process.Kill(members...)
	for _, m := range members {
		require.NoError(tb, m.LoseDisk())
	}
}

func startAll(tb testing.TB, members ...*process.Member) {
	tb.Helper()
	for _, m := range members {
		require.NoError(tb, m.Start())
	}
}

// restartAll kills and restarts every member, so that only the data on the
// disks remains.
func restartAll(t *testing.T, g *process.Group) {
	t.Helper()
	g.Kill()
	require.NoError(t, g.Start())
}

// awaitReason waits until an unready member reports all of the reasons.
func awaitReason(tb testing.TB, m *process.Member, reasons ...string) {
	tb.Helper()
	require.EventuallyWithT(tb, func(c *assert.CollectT) {
		_, err := m.Get("/readyz")
		require.Error(c, err)
		info, infoErr := m.Info()
		require.NoError(c, infoErr)
		require.Equal(c, "0", info["ready"])
		for _, r := range reasons {
			require.ErrorContains(c, err, r)
			require.Contains(c, info["not_ready_because"], r, "INFO agrees with /readyz")
		}
	}, patience, 20*time.Millisecond, "member %d says why it does not serve", m.Index)
}

// observed is the time for which a test watches a group that must not act.
const observed = 3 * time.Second

// refuseAtOnce has the flags of members that do not hold a command for 10 s without a leader.
var refuseAtOnce = []string{"--forward=false"}

// silenceKey is the key of writes that must fail.
const silenceKey = "silence"

// requireSilence sends writes and reads to every running member for some time. Each must
// refuse them.
func requireSilence(t *testing.T, g *process.Group) {
	t.Helper()
	var asking []func() error
	for _, m := range g.Members {
		if !m.Running() {
			continue
		}
		awaitReason(t, m)
		for _, command := range [][]string{{"SET", silenceKey, "broken"}, {"GET", silenceKey}, {"MGET", silenceKey}} {
			c := dial(t, m)
			asking = append(asking, func() error {
				for end := time.Now().Add(observed); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
					if v, err := c.Do(command...); !refusal(err) {
						return errors.Join(fmt.Errorf("%s did not refuse %v: %q", m.Name, command, v.Str), err)
					}
				}
				return nil
			})
		}
	}
	together(t, asking...)
}
