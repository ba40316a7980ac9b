package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// SETRANGE keeps the log tiny, so the leader never drops what the follower lacks.
func TestALowFollowerComesBackWhenTheDataHasShrunk(t *testing.T) {
	t.Parallel()
	const keys, valueBytes, least = 45, 100_000, 1 << 20
	for name, c := range map[string]struct{ left, boot int }{"beside its files": {2, 1}, "in place of its values": {14, 2}} {
		bubble.Run(t, name, func(t *testing.T) {
			disks, onDisks := inproc.Disks(3)
			g := inproc.StartSteady(t, 3, onDisks, inproc.Spilling, func(o *server.Options) {
				o.Replica.SnapshotMinBytes = 128 << 10
				o.SegmentBytes = 64 << 10
				o.MinFreeBytes = least
			})
			leader := g.Leader()
			low := (leader + 1) % 3
			g.Do(leader, "CONFIG", "SET", "values-on-disk", "yes")
			grow := func(key int) { g.Do(leader, "SETRANGE", fmt.Sprint(key), fmt.Sprint(valueBytes), "end") }
			for key := range keys - 5 {
				grow(key)
				g.AwaitEven()
			}
			g.Save(low)
			disks[low].Size.Store(disks[low].Used() + least - valueBytes)
			do := at(t, g.Addrs...)
			require.Eventually(t, func() bool {
				g.Do(leader, "INCR", "probe")
				s, err := g.Nodes[leader].Status()
				return err == nil && s.Members[low].Match+1 < s.Applied
			}, time.Minute, 100*time.Millisecond, "the leader sends no more entries")
			for key := keys - 5; key < keys; key++ {
				grow(key)
			}
			awaitStatus(t, do, "can lose 0 more")
			deletion := []string{"DEL"} // one command, or a copy of the data in between might fit only in place
			for key := range keys - c.left {
				deletion = append(deletion, fmt.Sprint(key))
			}
			g.Do(leader, deletion...)

			awaitStatus(t, do, "can lose 1 more")
			require.Contains(t, g.Do(low, "INFO", "diskv"), fmt.Sprintf("epoch:0\r\nboot:%d\r\n", c.boot))
			require.Equal(t, "OK", g.Do(low, "SET", "k", "v"))
		})
	}
}

func TestACopyThatHasMadeTheDiskLowGoesOnAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const data = crampedKeys * crampedBytes
		g, disks, away := crampedGroup(t, func(o *server.Options) { o.MinFreeBytes = data * 3 / 4 })
		overwrite(g, "b")
		overwrite(g, "c")
		g.Save(g.Leader())
		disks[away].Size.Store(0)
		g.Options[away].MaxCopyThroughput = data / 10
		g.Run(away)
		require.Eventually(t, func() bool {
			s, err := g.Nodes[away].Status()
			return err == nil && s.Received > data*2/3
		}, time.Minute, 100*time.Millisecond)
		g.Stop(away)
		disks[away].Size.Store(disks[away].Used() + data*2/3) // low, but enough for the rest
		require.Eventually(t, func() bool {
			return strings.Contains(g.Logs[g.Leader()].String(), "the member takes no further data")
		}, time.Minute, time.Second, "the leader gives the transfer up")

		g.Options[away].MaxCopyThroughput = 0
		g.Run(away)
		awaitStatus(t, at(t, g.Addrs...), "can lose 1 more")
		require.Equal(t, strings.Repeat("c", crampedBytes), g.Do(away, "GET", "0"))
	})
}
