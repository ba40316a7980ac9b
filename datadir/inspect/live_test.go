package inspect

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/replica"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// TestUnderLoad reads the directories of a running group. The group accepts writes, takes
// snapshots and drops segments, and one member loses its disk.
func TestUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, func(o *server.Options) { o.Replica.SnapshotMinBytes = 64 << 10 })
		c, err := client.Open(t.Context(), g.Addrs...)
		require.NoError(t, err)
		defer c.Close()
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			value := []byte(strings.Repeat("v", 2000))
			for n := 0; ctx.Err() == nil; n++ {
				if err := c.Put(ctx, fmt.Sprintf("key %d", n%10), value); err != nil && ctx.Err() == nil {
					ended <- err
					return
				}
			}
			ended <- nil
		}()
		var followed atomic.Uint64 // the highest slot seen so far
		ending := make(chan struct{})
		go func() {
			defer close(ending)
			_ = Follow(ctx, g.Options[0].Dir, Filter{Kinds: []string{KindBatch}}, func(r *Record) error {
				followed.Store(max(followed.Load(), r.Slot))
				return nil
			})
		}()
		for _, o := range g.Options { // a member logs its commit index with a later record
			require.Eventually(t, func() bool { return verify(t, o.Dir).Commit > 0 }, time.Minute, time.Millisecond)
		}
		for snapshots := 0; snapshots < 20; {
			time.Sleep(time.Millisecond) // lets the clock of a bubble advance
			for _, o := range g.Options {
				check := verify(t, o.Dir)
				require.Equal(t, OK, check.Verdict, "%v", check.Fault)
				require.True(t, check.InUse)
				if check.SnapshotSlot > 0 {
					snapshots++
				}
				r, err := check.dir.Replay(Target{}, nil) // the directory may drop any fixed moment meanwhile
				require.NoError(t, err)
				require.GreaterOrEqual(t, r.Slot, check.Commit)
			}
		}
		require.Eventually(t, func() bool { return followed.Load() > 0 }, time.Minute, time.Millisecond, "Follow sees new records")
		stop()
		require.NoError(t, <-ended)
		<-ending

		var checks []*Check
		for i, o := range g.Options {
			require.NoError(t, g.Halt(i))
			check := verify(t, o.Dir)
			require.Equal(t, OK, check.Verdict, "%v", check.Fault)
			require.False(t, check.InUse)
			checks = append(checks, check)
		}
		fault, _, err := Compare(checks, nil)
		require.NoError(t, err)
		require.Nil(t, fault)
	})
}

// The recovery of a member after a lost disk violates no invariant. The other members' logs
// have its readmission.
func TestAfterALostDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, func(o *server.Options) { o.Replica.SnapshotMinBytes = 32 << 10 })
		c, err := client.Open(t.Context(), g.Addrs...)
		require.NoError(t, err)
		defer c.Close()
		put := func() {
			for n := range 40 {
				require.NoError(t, c.Put(t.Context(), fmt.Sprintf("key %d", n), []byte(strings.Repeat("v", 1000))))
			}
		}
		for lost := range 3 {
			put()
			require.NoError(t, g.Halt(lost))
			g.Nodes[lost] = nil
			require.NoError(t, os.RemoveAll(g.Options[lost].Dir))
			g.Options[lost].Bootstrap = false
			g.Run(lost)
			put()
			for id := (replica.Identity{}); id.Phase != replica.PhaseMember || id.Incarnation.Epoch != 1; {
				time.Sleep(time.Millisecond) // lets the clock of a bubble advance
				check := verify(t, g.Options[lost].Dir)
				require.Equal(t, OK, check.Verdict, "%v", check.Fault)
				id = check.dir.Identity
			}
			put()
			for _, o := range g.Options {
				check := verify(t, o.Dir)
				require.Equal(t, OK, check.Verdict, "%v", check.Fault)
			}
		}
	})
}
