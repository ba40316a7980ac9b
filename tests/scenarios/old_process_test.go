//go:build e2e

package scenarios

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// A process continues after its directory was removed, while a new process with
// an empty directory takes its place. The old process must do no harm.
func TestOldProcessBesideTheNewOne(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		paused bool // the old process is paused until the new one votes
		leader bool // the old process was the leader
		remove func(t *testing.T, m *process.Member)
	}{
		{name: "its directory was moved away", remove: moveAway},
		{name: "its directory was deleted", remove: deleteAll},
		{name: "it was paused meanwhile", remove: moveAway, paused: true},
		{name: "it led and was paused meanwhile", remove: moveAway, paused: true, leader: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := process.StartGroup(t, process.Options{BootstrapOnce: true})
			l := startLoad(t, g)
			l.AwaitWrites(100)
			m := followerOf(t, g)
			if c.leader {
				m = leaderOf(t, g)
			}
			old := new(*m) // takes over the running process
			m.Child = nil
			t.Cleanup(old.Kill)
			if c.paused {
				require.NoError(t, old.Pause())
			}
			c.remove(t, m)
			require.NoError(t, m.Relocate())
			// The other members learn the new address when they restart. Until
			// then they still talk to the old process.
			others := []*process.Member{g.Members[(m.Index+1)%3], g.Members[(m.Index+2)%3]}
			require.NoError(t, m.Start())
			for _, o := range others {
				o.Kill()
				require.NoError(t, o.Start())
				l.AwaitWrites(50)
			}
			require.NoError(t, m.Readmitted(t.Context(), 0))
			if c.paused {
				require.NoError(t, old.Resume())
			}
			requireNoWrite(t, old)

			// The group needs the new process while the old one still runs.
			others[0].Kill()
			l.AwaitWrites(200)
			require.NoError(t, others[0].Start())
			l.AwaitWrites(100)
			finish(t, g, l)
			requireNoWrite(t, old)
		})
	}
}

func moveAway(t *testing.T, m *process.Member) {
	t.Helper()
	require.NoError(t, os.Rename(m.Dir, m.Dir+"-old"))
}

func deleteAll(t *testing.T, m *process.Member) {
	t.Helper()
	// The process may create a file meanwhile.
	require.NoError(t, process.Await(t.Context(), "the removal", func() error { return os.RemoveAll(m.Dir) }))
}

// requireNoWrite checks that a process refuses a write, or has ended.
func requireNoWrite(t *testing.T, m *process.Member) {
	t.Helper()
	c, err := m.Dial()
	if err != nil {
		return
	}
	defer c.Close()
	_, _ = c.Do("DISKV.FORWARDED") // otherwise it may pass the write to the real leader
	_, err = c.Do("SET", silenceKey, "broken")
	require.Error(t, err)
}
