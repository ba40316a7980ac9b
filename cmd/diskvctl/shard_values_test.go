package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestJoinRefusesAGroupThatNeedsValuesOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one := inproc.StartSharded(t, masters, 1, 1)
		two := inproc.StartSharded(t, masters, 2, 1, func(o *server.Options) { o.MaxMemoryBytes = 1 << 20 })
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		join := func(flags ...string) outcome {
			return do(append([]string{"shard", "join", "2", two.Addrs[0]}, flags...)...)
		}
		fill := func(keys int) {
			for i := range keys {
				one.Do(0, "SETRANGE", fmt.Sprint(i), "200000", "x")
			}
		}
		one.Do(0, "CONFIG", "SET", "values-on-disk", "yes")
		fill(4)
		succeeds(t, join("--dry-run")) // half of the data fits
		fill(10)
		require.Regexp(t, "nothing was changed, .* holds only 512.* send CONFIG SET values-on-disk yes", join().stderr)
		succeeds(t, join("--dry-run", "--force"))

		one.Do(0, "CONFIG", "SET", "values-on-disk", "no")
		succeeds(t, join("--dry-run"))
		one.Do(0, "CONFIG", "SET", "values-on-disk", "yes")
		two.Do(0, "CONFIG", "SET", "values-on-disk", "yes")
		succeeds(t, join("--dry-run"))
	})
}

func TestJoinRefusesAnEmptyGroupUnderANumberInUse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, old, fresh := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1), inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", old.Addrs[0]))
		time.Sleep(3 * time.Second)
		require.Contains(t, do("shard", "join", "2", fresh.Addrs[0]).stderr, "the number 2 still belongs to the group at "+old.Addrs[0])
		succeeds(t, do("shard", "leave", "2"))
		time.Sleep(3 * time.Second)
		succeeds(t, do("shard", "join", "2", fresh.Addrs[0]))
	})
}
