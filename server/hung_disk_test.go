package server_test

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// The syncs of all members hang for 600 heartbeats, which take 30 s at the default interval.
func TestHungDisksStopNoHeartbeats(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const heartbeats = 600
		var hanging atomic.Bool
		var hung, answers [3]atomic.Int64
		mended := make(chan struct{})
		g := steadyGroup(t, 3, func(o *server.Options) {
			member := o.Index
			o.Replica.Heartbeat, o.Replica.ReserveDelay, o.Replica.RequestTimeout = 2*time.Millisecond, time.Microsecond, time.Hour
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpSync && strings.Contains(op.Path, "/wal/") && hanging.Load() {
					hung[member].Add(1)
					<-mended
				}
				return nil
			}).FS(vfs.OS)
			o.OnSend = func(e paxos.Envelope) {
				if _, ok := e.Message.(paxos.HeartbeatAck); ok && hung[member].Load() > 0 {
					answers[member].Add(1)
				}
			}
		})
		mend := sync.OnceFunc(func() { close(mended) })
		defer mend()
		leader := g.leader()
		reader, writer := g.dial(leader), g.dial(leader)
		require.Equal(t, "OK", writer.do("SET k old"))

		hanging.Store(true)
		var writing sync.WaitGroup
		var reply string
		writing.Go(func() { reply = writer.do("SET k new") })
		require.Eventually(t, func() bool {
			return hung[leader].Load() > 0 && answers[(leader+1)%3].Load() >= heartbeats && answers[(leader+2)%3].Load() >= heartbeats
		}, patience, 5*time.Millisecond)
		require.Equal(t, "old", reader.text("GET k"), "reads need no disk")

		mend()
		writing.Wait()
		require.Equal(t, "OK", reply)
		require.Equal(t, leader, g.leader())
	})
}

func TestAHungDiskShowsOverHTTP(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(3)
		g := steadyGroup(t, 3, onDisks)
		leader := g.leader()
		hung := (leader + 1) % 3
		shows := func(member int, path, text string) {
			t.Helper()
			require.Eventually(t, func() bool {
				_, body := g.get(member, path)
				return strings.Contains(body, text)
			}, patience, 200*time.Millisecond, "%s of member %d", path, member)
		}
		thaw := disks[hung].Hang()
		defer thaw()

		shows(hung, "/readyz", "not ready: the disk of this member takes no writes")
		shows(hung, "/metrics", `kind="disk_hangs"`)
		shows(leader, "/cluster.json", `"state":"disk hangs"`)
		shows(leader, "/status.json", "One more failure stops the group. The disk of member")
		status, _ := g.get(hung, "/livez")
		require.Equal(t, http.StatusOK, status, "a restart would not help")

		thaw()
		shows(leader, "/status.json", "The group survives the loss of one member.")
	})
}
