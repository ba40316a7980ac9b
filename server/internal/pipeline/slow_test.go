package pipeline

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server/internal/command"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

func TestSlowLogNamesTheCause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, now := newWorld(t), time.Duration(0)
		// logged answers a batch that has taken a second, and returns the new entries.
		logged := func(disk time.Duration, names ...string) (entries []string) {
			w.member.Metrics.SlowLog.Reset()
			timing := node.Timing{Begun: now, Ended: now + time.Second, Disk: disk}
			now = timing.Ended
			for _, name := range names {
				req := &request{timing: &timing}
				req.Command.Args = command.Args(name)
				req.Begun = timing.Begun
				if name == "slow" {
					req.Worked(int64(100 * time.Millisecond))
				}
				w.replies.count(req, now, 0, false)
			}
			for _, e := range w.member.Metrics.SlowLog.Newest(10) {
				entries = append(entries, e.Args[0])
			}
			return entries
		}
		require.Equal(t, []string{"slow", "slow"}, logged(0, "a", "slow", "b", "slow", "c"))
		require.Empty(t, logged(0, "a", "b"), "the command of another client was slow")
		require.Equal(t, []string{"a"}, logged(time.Second, "a", "b", "c"))
		require.Equal(t, []string{"d"}, logged(time.Second, "d", "e"), "the next slow fsync")
	})
}
