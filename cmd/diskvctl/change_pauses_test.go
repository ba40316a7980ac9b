package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/transport"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestChangeNamesAShardThatDoesNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one, two := joinedGroups(t)
		succeeds(t, do("shard", "move", "3300", "1"))
		one.Do(0, "SETRANGE", "b", "5000000", "x")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb")

		plan := do("shard", "move", "3300", "2", "--dry-run")
		require.Zero(t, plan.status)
		require.Regexp(t, `shard 3300 has 4.8 MiB, and group 2 lacks 2.2 MiB`, plan.stderr)
		require.Contains(t, do("shard", "move", "3300", "2").stderr, "nothing was changed, because shard 3300 does not fit into group 2")
		require.Contains(t, do("shard", "move", "3300", "2", "--force", "--wait", "3s").stderr, "has not finished: shard 3300 cannot move")
		retried(t, `shard 3300 cannot move, because group 2 lacks 2.2 MiB of memory for the move; group 1 still serves it`, do, "status")
	})
}

func TestAGroupWithoutShardsInheritsMaxmemoryUnlessItHasOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, groups := threeGroups(t)
		succeeds(t, do("shard", "move", "0-3300", "1"))
		succeeds(t, do("shard", "move", "3301-16383", "2"))
		groups[0].Do(0, "SETRANGE", "b", "5000000", "x")
		groups[1].Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		require.Contains(t, do("shard", "move", "3300-3301", "3", "--dry-run").stderr, "group 3 lacks")
		groups[2].Do(0, "CONFIG", "SET", "maxmemory", "20mb")
		succeeds(t, do("shard", "move", "3300-3301", "3"))
		require.Equal(t, "x", groups[2].Do(0, "GETRANGE", "b", "5000000", "-1"))
	})
}

func TestAPlanNamesAMoveThatIsStuck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one := twoGroups(t)
		require.Empty(t, do("shard", "move", "0", "2", "--dry-run").stderr)
		one.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		require.Zero(t, do("shard", "leave", "2", "--force", "--wait", "0").status)
		time.Sleep(time.Second) // spares most of the repeated plans
		const stuck = `shard \d+ cannot move, because group 1 lacks`
		retried(t, `"stuck_move": ?"`+stuck, do, "shard", "balance", "--dry-run", "--json")
		retried(t, "an earlier change is stuck, and may hold this one up: "+stuck, do, "shard", "balance", "--dry-run")
		one.Stop(0)
		retried(t, `stuck, .*: group 1 has not finished config \d+, and has no quorum`, do, "shard", "balance", "--dry-run")
	})
}

func TestARaiseByThePlansFigureLetsAShardMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one, two := joinedGroups(t)
		one.Do(0, "SETRANGE", "b", "15000000", "x")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		plan := do("shard", "move", "3300", "2", "--dry-run").stderr
		figures := regexp.MustCompile(`lacks (\d+) MiB of memory`).FindAllStringSubmatch(plan, -1)
		require.Len(t, figures, 2, plan)
		require.Equal(t, figures[0], figures[1], "for the shard, and for the sum")
		lacking, err := strconv.Atoi(figures[0][1])
		require.NoError(t, err)

		two.Do(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(3+lacking-1, "mb"))
		fails(t, cli.ExitFailure, "does not fit", do("shard", "move", "3300", "2"))
		two.Do(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(3+lacking, "mb"))
		require.Contains(t, succeeds(t, do("shard", "move", "3300", "2")), "migration complete")
	})
}

func TestAPlanChecksTheDisksOfItsReceivers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const least = 256 << 20
		disks, onDisks := inproc.Disks(1)
		masters := inproc.StartShardmasters(t, 1)
		one := inproc.StartSharded(t, masters, 1, 1)
		two := inproc.StartSharded(t, masters, 2, 1, onDisks, func(o *server.Options) { o.MinFreeBytes = least })
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		join := []string{"shard", "join", "2", two.Addrs[0]}
		awaitPlan := func(warnings string) {
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				assert.Regexp(t, warnings, do(append(slices.Clone(join), "--dry-run")...).stderr)
			}, patience, time.Second) // the interval of the measurements
		}

		disks[0].Size.Store(least / 2)
		awaitPlan(`group 2 have 0 B, and it lacks \d{3} MiB of disk space`)
		fails(t, cli.ExitFailure, "nothing was changed, because the shards do not fit on the disks of group 2", do(join...))

		require.Empty(t, one.Do(0, "SETRANGE", "a", fmt.Sprint(20<<20), "x"))
		disks[0].Size.Store(least + 30<<20) // enough for the log, but not for a snapshot too
		awaitPlan(`group 2 have 20 MiB, and it lacks \d\d MiB of disk space`)

		disks[0].Size.Store(4 * least)
		awaitPlan(`^$`)
	})
}

// twoGroups returns a cluster in which group 1 has shards 0 to 8191, and group 2 the others. Each has about 2 MB in small shards.
func twoGroups(t *testing.T) (do func(...string) outcome, one *inproc.Group) {
	t.Helper()
	do, one, two := joinedGroups(t)
	succeeds(t, do("shard", "move", "0-8191", "1"))
	succeeds(t, do("shard", "move", "8192-16383", "2"))
	for i := range 200 {
		key := fmt.Sprint("key", i)
		[]*inproc.Group{one, two}[shard.Of([]byte(key))/8192].Do(0, "SETRANGE", key, "20000", "x")
	}
	return do, one
}

func TestADrainThatDoesNotFitLeavesItsReceiverWritable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one := twoGroups(t)
		one.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		require.Regexp(t, `the shards for group 1 have 1\.9 MiB, and it lacks 1\.[012] MiB`, do("shard", "leave", "2", "--dry-run").stderr)
		require.Contains(t, do("shard", "leave", "2").stderr, "nothing was changed, because the shards do not fit into group 1")
		succeeds(t, do("shard", "leave", "2", "--force", "--wait", "0"))
		retried(t, `group 1 lacks 1(.\d)? MiB of memory for the move; group 2 still serves it`, do, "status")
		require.Contains(t, do("shard", "leave", "2", "--wait", "0").stdout, "is not drained yet")
		one.Do(0, "SETRANGE", "b", "100000", "x")
		require.Equal(t, "OK", one.Do(0, "SET", "{b}2", "v"))

		one.Do(0, "CONFIG", "SET", "maxmemory", "2mb") // a full group reports its need too
		retried(t, `group 1 lacks 2.\d MiB of memory for the move`, do, "status")
		require.Contains(t, do("shard", "leave", "2", "--wait", "1s").stderr, "has not finished")
		one.Do(0, "CONFIG", "SET", "maxmemory", "5mb")
		again := do("shard", "leave", "2")
		require.Contains(t, again.stdout+again.stderr, "is drained")
	})
}

func TestACacheTakesMoreShardsThanFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one := twoGroups(t)
		one.Do(0, "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "allkeys-lru")
		left := do("shard", "leave", "2")
		require.Zero(t, left.status)
		require.Contains(t, left.stderr, "so it may evict keys")
	})
}

func TestAVolatileCacheGetsNoShardThatItCannotEvict(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one, two := joinedGroups(t)
		one.Do(0, "SETRANGE", "b", "3300000", "x")
		one.Do(0, "SET", "{b}lock", "v", "EX", "100000")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "volatile-lru")
		fails(t, cli.ExitFailure, "the shards do not fit into group 2", do("shard", "move", "3300", "2", "--wait", "0"))

		one.Do(0, "PERSIST", "{b}lock")
		one.Do(0, "EXPIRE", "b", "100000")
		require.Contains(t, do("shard", "move", "3300", "2", "--dry-run").stderr, "so it may evict keys")
	})
}

func TestAJoinHeedsTheMaxmemoryOfTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		one.Do(0, "SETRANGE", "a", "5000000", "x")
		require.Empty(t, do("shard", "join", "2", two.Addrs[0], "--dry-run").stderr)
		one.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		require.Contains(t, do("shard", "join", "2", two.Addrs[0]).stderr, "nothing was changed, because shard 15495 does not fit into group 2")
	})
}

func TestCallOffReturnsAFrozenShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one, two := joinedGroups(t)
		succeeds(t, do("shard", "move", "3300", "1"))
		require.Contains(t, do("shard", "call-off", "3").stderr, "group 3 is not known")
		require.Contains(t, do("shard", "call-off", "2").stdout, "nothing to call off")

		one.Do(0, "SETRANGE", "b", "5000000", "x")
		one.Do(0, "EXPIRE", "b", "100000")
		two.Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		config := parse[changeJSON](t, do("shard", "move", "3300", "2", "--force", "--wait", "0", "--json")).Config
		retried(t, `shard 3300 cannot move`, do, "status")
		require.Contains(t, do("shard", "call-off", "2").stdout, "nothing to call off")
		source := openClient(t, one)
		require.Eventually(t, func() bool { // a question without an offer freezes the shard, like one from before the limit
			_, err := source.Ask(t.Context(), one.Addrs[0], "DISKV.PULL", fmt.Sprint(config), "2", "", "1000", "0", "0", fmt.Sprint(int(release.Current)))
			return err == nil
		}, patience, 7*time.Millisecond)
		retried(t, `shard call-off 2`, do, "status")
		require.Contains(t, do("shard", "call-off", "2").stdout, "called off")
		one.Do(0, "APPEND", "b", "y")
		require.Equal(t, "xy", one.Do(0, "GETRANGE", "b", "5000000", "-1"))
		retried(t, `shard 3300 cannot move`, do, "status")

		two.Do(0, "CONFIG", "SET", "maxmemory", "0")
		succeeds(t, do("shard", "move", "3300", "2"))
		require.Equal(t, "xy", two.Do(0, "GETRANGE", "b", "5000000", "-1"))
		require.Regexp(t, `^\d{5}`, two.Do(0, "EVAL", "return tostring(redis.call('TTL', KEYS[1]))", "1", "b"))
	})
}

func TestAPlanKnowsTheSizeOfAFrozenShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, groups := threeGroups(t)
		one := groups[0]
		succeeds(t, do("shard", "move", "3300", "1"))
		one.Do(0, "SETRANGE", "b", "5000000", "x")
		groups[1].Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		groups[2].Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		config := parse[changeJSON](t, do("shard", "move", "3300", "2", "--force", "--wait", "0", "--json")).Config
		retried(t, `shard 3300 cannot move`, do, "status")
		source := openClient(t, one)
		require.Eventually(t, func() bool { // a question without an offer freezes the shard
			_, err := source.Ask(t.Context(), one.Addrs[0], "DISKV.PULL", fmt.Sprint(config), "2", "", "1000", "0", "0", fmt.Sprint(int(release.Current)))
			return err == nil
		}, patience, 7*time.Millisecond)

		require.Contains(t, do("shard", "move", "3300", "3", "--dry-run").stderr, "shard 3300 has 4.8 MiB, and group 3 lacks")
		fails(t, cli.ExitFailure, "shard 3300 does not fit into group 3", do("shard", "move", "3300", "3", "--wait", "0"))
		one.Stop(0)
		fails(t, cli.ExitFailure, "wait until it has arrived from group 1", do("shard", "move", "3300", "3", "--wait", "0"))
	})
}

func TestStatusNamesEachReceiverThatIsStuck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, groups := threeGroups(t)
		succeeds(t, do("shard", "move", "0-16383", "1"))
		for i, key := range []string{"a", "b"} {
			groups[0].Do(0, "SETRANGE", key, "5000000", "x")
			groups[1+i].Do(0, "CONFIG", "SET", "maxmemory", "3mb")
		}
		require.Zero(t, do("shard", "move", "15495", "3", "--force", "--wait", "0").status)
		retried(t, `group 3 lacks`, do, "status")
		require.Zero(t, do("shard", "move", "3300", "2", "--force", "--wait", "0").status)
		retried(t, `fault: shard 15495 cannot move, because group 3 lacks .*\nnext: shard 3300 cannot move, because group 2 lacks`, do, "status")
	})
}

func TestChangeNamesALongPause(t *testing.T) {
	var warnings strings.Builder
	a := &app{Err: &warnings}
	require.NoError(t, a.warnOfPauses([]largeShard{{Shard: 7, Bytes: 1 << 30, Keys: 2, Seconds: 10.24}}))
	require.Contains(t, warnings.String(), "shard 7 has 1.0 GiB in 2 keys, so its commands wait for about 10.2 s")
}

func TestManyElementsMakeALongPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one := inproc.StartSharded(t, masters, 1, 1)
		succeeds(t, at(t, masters.Addrs...)("shard", "join", "1", one.Addrs[0]))
		one.Do(0, append([]string{"RPUSH", "b"}, slices.Repeat([]string{strings.Repeat("x", 1000)}, 3000)...)...)
		one.Do(0, "SET", "{b}2", "v")
		a := &app{client: openClient(t, one)}
		sizes := a.askSizes(t.Context(), one.Addrs[0])
		require.EqualValues(t, 2, sizes.shards[3300].keys)
		require.EqualValues(t, 3000, sizes.shards[3300].entries)

		sizes.shards[1] = contents{Whole: 54 << 20, keys: 1, entries: 3e6}
		sizes.shards[2] = contents{Whole: 54 << 20, keys: 1e6}
		sizes.shards[3] = contents{Whole: 54 << 20, keys: 1, entries: 1e4}
		var before, after shard.Config
		for id := range shard.Count {
			before.Owner[id] = 1
			after.Owner[id] = 2
		}
		large, _ := weigh(map[shard.GroupID]*groupSizes{1: sizes}, &before, &after)
		require.Len(t, large, 2)
		require.Equal(t, []shard.ID{1, 2}, []shard.ID{large[0].Shard, large[1].Shard})
	})
}

func TestAHeavyShardMovesOnlyIfItsRealSizeFits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one := inproc.StartSharded(t, masters, 1, 1)
		two := inproc.StartSharded(t, masters, 2, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		succeeds(t, do("shard", "move", "3300", "1"))
		one.Do(0, "CONFIG", "SET", "values-on-disk", "no")
		two.Do(0, "CONFIG", "SET", "values-on-disk", "no")
		push := append([]string{"RPUSH", "b"}, slices.Repeat([]string{strings.Repeat("x", 520)}, 2000)...)
		for range 56 { // MiB, of a limit of 64
			one.Do(0, push...)
		}
		require.Contains(t, do("shard", "move", "3300", "2").stderr, "shard 3300 does not fit into group 2")
		succeeds(t, do("shard", "move", "3300", "2", "--force", "--wait", "0"))
		retried(t, `shard 3300 cannot move`, do, "status")
		one.Do(0, "LTRIM", "b", "0", "99999")
		succeeds(t, do("shard", "move", "3300", "2"))
		require.Len(t, two.Do(0, "LINDEX", "b", "99999"), 520)
	})
}

func TestCallOffFailsWithoutALeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, _, two := joinedGroups(t)
		two.Stop(0)
		out := do("shard", "call-off", "2", "--timeout", "2s")
		require.Equal(t, 1, out.status)
		require.Contains(t, out.stderr, "no leader answers; fix what diskvctl status reports")
	})
}

func TestCallOffPassesAMemberThatHangs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		group := inproc.StartSharded(t, masters, 1, 3)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", strings.Join(group.Addrs, ",")))
		replaceByHungMember(t, group, 0)
		succeeds(t, do("shard", "call-off", "1"))
	})
}

func TestAMemberThatHangsHidesNoMisfit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 3)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", strings.Join(two.Addrs, ",")))
		succeeds(t, do("shard", "move", "3300", "1"))
		one.Do(0, "SETRANGE", "b", "5000000", "x")
		two.Do(two.Leader(), "CONFIG", "SET", "maxmemory", "3mb")
		replaceByHungMember(t, two, (two.Leader()+1)%3)
		require.Contains(t, do("shard", "move", "3300", "2", "--wait", "0", "--timeout", "2s").stderr, "shard 3300 does not fit into group 2")
	})
}

// replaceByHungMember stops a member, and lets its address accept connections that get no answer.
func replaceByHungMember(t *testing.T, group *inproc.Group, i int) {
	t.Helper()
	group.Stop(i)
	network, address, err := transport.ParseAddress(group.Addrs[i])
	require.NoError(t, err)
	hung, err := sockets.Listen(network, address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = hung.Close() })
}

// joinedGroups starts a cluster of two empty groups with one member each. do runs diskvctl at its shardmaster.
func joinedGroups(t *testing.T) (do func(...string) outcome, one, two *inproc.Group) {
	t.Helper()
	masters := inproc.StartShardmasters(t, 1)
	one, two = inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
	do = at(t, masters.Addrs...)
	succeeds(t, do("shard", "join", "1", one.Addrs[0]))
	succeeds(t, do("shard", "join", "2", two.Addrs[0]))
	return do, one, two
}

// threeGroups is [joinedGroups] for three groups.
func threeGroups(t *testing.T) (do func(...string) outcome, groups []*inproc.Group) {
	t.Helper()
	masters := inproc.StartShardmasters(t, 1)
	do = at(t, masters.Addrs...)
	for id := range uint64(3) {
		groups = append(groups, inproc.StartSharded(t, masters, id+1, 1))
		succeeds(t, do("shard", "join", fmt.Sprint(id+1), groups[id].Addrs[0]))
	}
	return do, groups
}
