package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// A quarter of garbage starts no cleaning on a disk with room. Most of it makes cleanings follow each other.
func TestDeletingValuesFreesAFullDisk(t *testing.T) {
	t.Parallel()
	for name, doomed := range map[string]func(key int) bool{
		"a quarter": func(key int) bool { return key%4 == 0 },
		"most":      func(key int) bool { return key%4 != 0 },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			const keys, least = 200, 256 << 10
			disks, onDisks := inproc.Disks(1)
			g := inproc.Start(t, 1, onDisks, func(o *server.Options) {
				o.Replica.SnapshotMinBytes = 128 << 10
				o.SegmentBytes = 64 << 10
				o.MinFreeBytes = least
			})
			g.Do(0, "CONFIG", "SET", "values-on-disk", "yes")
			value := func(key int) string { return strings.Repeat(fmt.Sprintf("%05d", key), 4000) }
			for key := range keys {
				g.Do(0, "SET", fmt.Sprint(key), value(key))
			}
			g.Save(0)
			c, err := process.Dial(g.Addrs[0])
			require.NoError(t, err)
			defer c.Close()
			writes := func() bool {
				_, err := c.Do("SET", "probe", "1")
				return err == nil
			}
			// The member measures its needs once a second, and drops its log some time after a snapshot.
			var former int64
			require.Eventually(t, func() bool {
				status, err := g.Nodes[0].Status()
				size := disks[0].Used() + status.MinFreeDisk - 100<<10
				steady := err == nil && max(size-former, former-size) < 10<<10
				former = size
				if !steady {
					return false
				}
				disks[0].Size.Store(size)
				return !writes()
			}, patience, 1100*time.Millisecond)

			for key := range keys {
				if doomed(key) {
					g.Do(0, "DEL", fmt.Sprint(key))
				}
			}
			require.Eventually(t, writes, patience, 200*time.Millisecond)
			for key := range keys {
				if !doomed(key) {
					require.Equal(t, value(key), g.Do(0, "GET", fmt.Sprint(key)))
				}
			}
		})
	}
}
