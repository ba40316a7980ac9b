//go:build !e2e

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// heldShard is a cluster whose group 1 keeps serving the key "b" after a change, because shard 3300 does not fit into group 2.
type heldShard struct {
	do       func(args ...string) outcome
	one, two *inproc.Group
	login    []string
	config   uint64
}

// holdShard needs a password if members will join.
func holdShard(t *testing.T, password string, change ...string) *heldShard {
	t.Helper()
	secured := func(o *server.Options) {
		if password != "" {
			inproc.Joinable(o)
			o.Password = password
		}
	}
	masters := inproc.StartShardmasters(t, 1, secured)
	d := &heldShard{one: inproc.StartSharded(t, masters, 1, 1, secured), two: inproc.StartSharded(t, masters, 2, 1, secured)}
	d.do = func(args ...string) outcome {
		env := func(name string) (string, bool) { return password, name == "DISKV_PASSWORD" && password != "" }
		return ctlWith(t, env, "", append(args, "--addr", masters.Addrs[0])...)
	}
	succeeds(t, d.do("shard", "join", "1", d.one.Addrs[0]))
	succeeds(t, d.do("shard", "join", "2", d.two.Addrs[0]))
	succeeds(t, d.do("shard", "move", "3300", "1"))
	if password != "" {
		d.login = []string{password}
	}
	require.Equal(t, "5000001", d.dial(t, d.one).do("SETRANGE", "b", "5000000", "x"))
	require.Equal(t, "OK", d.dial(t, d.two).do("CONFIG", "SET", "maxmemory", "3mb"))
	d.config = parse[changeJSON](t, d.do(append(change, "--force", "--wait", "0", "--json")...)).Config
	retried(t, `shard 3300 cannot move`, d.do, "status")
	return d
}

func (d *heldShard) dial(t *testing.T, g *inproc.Group) plainConn {
	t.Helper()
	return dialPlain(t, g.Addrs[0], d.login...)
}

// freeze freezes the shard all the same, by a question without an offer. It calls a function just before.
func (d *heldShard) freeze(t *testing.T, before func()) {
	t.Helper()
	source := openClient(t, d.one)
	require.Eventually(t, func() bool {
		before()
		_, err := source.Ask(t.Context(), d.one.Addrs[0], "DISKV.PULL", fmt.Sprint(d.config), "2", "", "1000", "0", "0", fmt.Sprint(int(release.Current)))
		return err == nil
	}, patience, 7*time.Millisecond)
}

func TestALeavingGroupIsFoundAtItsNewMachine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "the-password-of-a-test", "shard", "leave", "1")
		d.one.Join()
		succeeds(t, d.do("member", "remove", "0", "--group", "1"))
		require.Error(t, d.one.AwaitEnd(0))
		time.Sleep(3 * time.Second)
		require.Contains(t, d.do("shard", "forfeit", "1", "--yes").stderr, "still responds")

		d.two.Stop(0)
		d.two.Run(0)
		d.two.AwaitReady()
		receiver := d.dial(t, d.two)
		require.Eventually(t, func() bool { // when the shardmasters have answered it
			return strings.Contains(receiver.do("CLUSTER", "NODES"), d.one.Addrs[1])
		}, 2*time.Second, 10*time.Millisecond)
		require.NotContains(t, receiver.do("CLUSTER", "NODES"), d.one.Addrs[0]+"@")
		require.Contains(t, receiver.do("STRLEN", "b"), "MOVED 3300 "+d.one.Addrs[1])

		require.Equal(t, "OK", receiver.do("CONFIG", "SET", "maxmemory", "0"))
		succeeds(t, d.do("shard", "leave", "1"))
		require.Equal(t, "x", receiver.do("GETRANGE", "b", "5000000", "-1"))
	})
}

func TestAScanGetsTheKeysOfAShardThatComesBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "", "shard", "move", "3300", "2")
		scanner := d.dial(t, d.one)
		d.freeze(t, func() { scanner.do("SCAN", "0") })

		begun := time.Now()
		page, err := scanner.Do("SCAN", "3301")
		require.NoError(t, err)
		require.Empty(t, page.Elems[1].Elems)
		require.Less(t, time.Since(begun), 100*time.Millisecond, "a page behind the shard does not wait")

		require.NoError(t, scanner.Send("SCAN", "3300"))
		retried(t, `called off`, d.do, "shard", "call-off", "2")
		page, err = scanner.Receive()
		require.NoError(t, err)
		require.NoError(t, page.Err())
		require.Len(t, page.Elems[1].Elems, 1)
	})
}

func TestKeysAgeWhileTheirMoveStandsStill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "", "shard", "move", "3300", "2")
		source := d.dial(t, d.one)
		end := time.Now().Add(time.Minute).UnixMilli()
		require.Equal(t, "OK", source.do("SET", "{b}token", "v", "PXAT", fmt.Sprint(end)))
		require.Equal(t, "OK", source.do("SET", "{b}short", "v", "PX", "5000"))
		require.Equal(t, "1", source.do("HSETEX", "{b}hash", "PXAT", fmt.Sprint(end), "FIELDS", "1", "f", "v"))
		d.freeze(t, func() {})
		time.Sleep(10 * time.Second)
		d.two.Do(0, "CONFIG", "SET", "maxmemory", "0")
		succeeds(t, d.do("shard", "move", "3300", "2"))

		target := d.dial(t, d.two)
		require.Equal(t, "0", target.do("EXISTS", "{b}short"))
		key, err := target.Do("PEXPIRETIME", "{b}token")
		require.NoError(t, err)
		fields, err := target.Do("HPEXPIRETIME", "{b}hash", "FIELDS", "1", "f")
		require.NoError(t, err)
		for _, moved := range []int64{key.Int, fields.Elems[0].Int} {
			require.GreaterOrEqual(t, moved, end-1, "dates are rounded to ms")
			require.Less(t, moved, end+100)
		}
	})
}

func TestAForfeitNeedsMemoryForTheShardsThatReturn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "", "shard", "move", "3300", "2")
		d.two.Stop(0)
		d.one.Do(0, "CONFIG", "SET", "maxmemory", "7mb")
		refused := d.do("shard", "forfeit", "2", "--yes")
		fails(t, cli.ExitFailure, "group 1 lacks memory for those shards", refused)
		require.Regexp(t, `raise its maxmemory or --max-memory by 3\.\d MiB`, refused.stderr)

		d.one.Do(0, "CONFIG", "SET", "maxmemory", "12mb")
		succeeds(t, d.do("shard", "forfeit", "2", "--yes"))
		require.Equal(t, "x", d.one.Do(0, "GETRANGE", "b", "5000000", "-1"))
	})
}

func TestASourceRefusesAFlushBeforeItsKeysCanLeave(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "", "shard", "move", "3300", "2")
		begun := time.Now()
		require.Contains(t, d.dial(t, d.one).do("FLUSHALL"), "shards of this group are moving")
		require.Less(t, time.Since(begun), 100*time.Millisecond)
	})
}

func TestADrainedGroupTellsAScanThatItsMapIsOutdated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do, one, _ := joinedGroups(t)
		succeeds(t, do("shard", "leave", "1"))
		drained := dialPlain(t, one.Addrs[0])
		for _, command := range [][]string{{"SCAN", "0"}, {"KEYS", "*"}, {"FLUSHALL"}} {
			require.Contains(t, drained.do(command...), "this group has left its cluster", command)
		}
		require.Equal(t, "0", drained.do("DBSIZE"))
		drained.do("MULTI")
		drained.do("FLUSHDB")
		require.Contains(t, drained.do("EXEC"), "this group has left its cluster")
	})
}

func TestAFlushDuringADrainStaysKnown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := holdShard(t, "", "shard", "leave", "1")
		d.two.Do(0, "SET", "a", "v")
		d.two.Do(0, "DISKV.OPTION", "forward", "yes")
		left := make(chan outcome)
		go func() { left <- d.do("shard", "leave", "1") }()
		time.Sleep(time.Second)
		d.two.Do(0, "FLUSHALL")
		require.Regexp(t, `warning: .* deleted 1 key of group 1 `, (<-left).stdout)

		require.Contains(t, d.do("status").stdout, "if a group has left the cluster since the deletion, run diskvctl status at its --addr")
		require.Regexp(t, `(?s)deleted 1 key of group 1 .* undo --from .* --group 1 `, succeeds(t, at(t, d.one.Addrs[0])("status")))
	})
}
