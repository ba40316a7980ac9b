package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/size"
)

func succeeds(t *testing.T, o outcome) string {
	t.Helper()
	require.Equal(t, cli.ExitOK, o.status, o.stderr)
	return o.stdout
}

func fails(t *testing.T, status int, text string, o outcome) {
	t.Helper()
	require.Contains(t, o.stderr, text)
	require.Equal(t, status, o.status, o.stderr)
}

// keepWriting increments keys of many shards through the Go client, until the returned function is called.
func keepWriting(t *testing.T, c *client.Client) (stop func()) {
	t.Helper()
	const keys = 8
	ended, end := context.WithCancel(t.Context())
	var counting sync.WaitGroup
	counting.Go(func() {
		for n := 0; ended.Err() == nil; n++ {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			v, err := c.Do(ctx, client.Update("INCR", fmt.Sprint("counter:", n%keys)))
			cancel()
			if want := int64(n/keys + 1); err != nil || v.Int != want {
				t.Errorf("INCR returned %d and the error %v, want %d", v.Int, err, want)
				return
			}
			select {
			case <-ended.Done():
			case <-time.After(size.Pick(20*time.Millisecond, 2*time.Millisecond)): // leaves the processors to other tests
			}
		}
	})
	stop = func() {
		end()
		counting.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// introduce waits until a client knows a new member.
func introduce(t *testing.T, c *client.Client, address string) {
	t.Helper()
	require.Eventually(t, func() bool {
		groups, _ := c.Groups(t.Context())
		return slices.ContainsFunc(groups, func(g client.Group) bool { return slices.Contains(g.Members, address) })
	}, patience, 10*time.Millisecond)
}

func TestMemberCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Joinable)
		c := openClient(t, g)
		do, stop := at(t, g.Addrs[0]), keepWriting(t, c)
		require.Regexp(t, `^group 1 has 1 voter, and survives no failure\n +MEMBER .*\n  0 +unix:\S+ +leader +0 +up to date\n$`, succeeds(t, do("member", "list")))
		succeeds(t, do("member", "list", "--group", "1"))
		fails(t, cli.ExitFailure, "diskvctl: no other member is up", do("leader", "move"))
		fails(t, exitNotFound, "group 1 has no member 4, only 0", do("member", "drain", "4"))
		require.Equal(t, "nothing to do: group 1 has no member 4\n", succeeds(t, do("member", "remove", "4")))
		fails(t, cli.ExitFailure, "it needs no priority", do("member", "priority", "0", "1"))

		g.Spare()
		got := do("member", "add", g.Addrs[1], "--wait", "50ms")
		fails(t, exitUnsettled, "member 1 keeps its place, but does not count yet", got)
		require.Contains(t, got.stdout, fmt.Sprintf("\n    diskvd --join %s --listen %s --dir diskv-member-1\n", g.Addrs[0], g.Addrs[1]))
		require.Equal(t, "joining", parse[memberChange](t, do("member", "add", g.Addrs[1], "--wait", "0", "--json")).Members[1].State)
		g.Run(1)
		require.Contains(t, succeeds(t, do("member", "add", g.Addrs[1])), "member 1 counts: group 1 has 2 voters, and survives no failure\n")
		fails(t, cli.ExitFailure, "it would stop without member 1: add another member first", do("member", "drain", "1"))
		g.Join()

		require.Equal(t, "member 2 at "+g.Addrs[2]+" leads group 1\n", succeeds(t, do("leader", "move", "2")))
		require.NotEqual(t, 2, parse[memberChange](t, do("leader", "move", "--json")).Member)
		succeeds(t, do("member", "priority", "1", "9"))
		retried(t, `\n  1 +\S+ +leader +9 `, do, "member", "list")
		fails(t, cli.ExitFailure, "member 1 has a higher priority", do("leader", "move", "2"))
		fails(t, cli.ExitFailure, "member 1 would take the leadership back", do("leader", "move"))
		require.Regexp(t, `^member 1 is drained and may be stopped; member [02] leads`, succeeds(t, do("member", "drain", "1")))
		require.Contains(t, succeeds(t, do("member", "list")), "follower, drained")
		succeeds(t, do("member", "undrain", "1"))
		retried(t, `\n  1 +\S+ +leader +9 `, do, "member", "list")

		succeeds(t, do("member", "drain", "0"))
		g.Stop(2)
		retried(t, `\n  2 .* does not answer`, do, "member", "list")
		fails(t, cli.ExitFailure, "the group would lose its majority", do("member", "remove", "0"))
		require.Equal(t, cli.ExitFailure, retried(t, "member 0 is drained, but must not be stopped", do, "member", "drain", "0", "--timeout", "2s").status)
		succeeds(t, do("member", "undrain", "0"))
		succeeds(t, do("member", "move", "2", g.Addrs[2]+"b"))
		g.Options[2].Listen += "b"
		g.Run(2)
		retried(t, `survives 1 failure`, do, "member", "list")

		spare := g.Spare()
		require.Contains(t, succeeds(t, do("member", "replace", "2", g.Addrs[spare], "--wait", "0")), "member 2 counts when it has caught up")
		require.ErrorContains(t, g.AwaitEnd(2), g.Addrs[spare])
		g.Run(spare)
		require.Contains(t, succeeds(t, do("member", "replace", "2", g.Addrs[spare])), "member 2 counts: group 1 has 3 voters")

		// The Go client and diskvctl were given only this member.
		introduce(t, c, g.Addrs[spare])
		require.Contains(t, succeeds(t, do("member", "remove", "0")), "member 0 at "+g.Addrs[0]+" is removed")
		require.Error(t, g.AwaitEnd(0))
		require.Contains(t, succeeds(t, at(t, g.Addrs[1])("member", "replace", "1", g.Addrs[spare])), "member 1 at "+g.Addrs[1]+" is removed")
		require.Error(t, g.AwaitEnd(1))
		stop()
	})
}

// Every machine of a cluster is replaced, while a client that knows only the first ones writes.
func TestClusterReplacesAllItsMachines(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const password = "the-password-of-a-test"
		secured := func(o *server.Options) {
			inproc.Joinable(o)
			o.Password = password
		}
		masters := inproc.StartShardmasters(t, 1, secured)
		one, two := inproc.StartSharded(t, masters, 1, 1, secured), inproc.StartSharded(t, masters, 2, 1, secured)
		do := func(addr string, args ...string) outcome {
			t.Helper()
			env := func(name string) (string, bool) { return password, name == "DISKV_PASSWORD" }
			return ctlWith(t, env, "", append(args, "--addr", addr)...)
		}
		succeeds(t, do(masters.Addrs[0], "shard", "join", "1", one.Addrs[0]))
		succeeds(t, do(masters.Addrs[0], "shard", "join", "2", two.Addrs[0]))
		c, err := client.Options{Password: password, DialTimeout: patience, StallTimeout: patience}.Open(t.Context(), one.Addrs[0])
		require.NoError(t, err)
		t.Cleanup(c.Close)
		stop := keepWriting(t, c)
		await := func(addr, text string, words ...string) {
			t.Helper()
			require.EventuallyWithT(t, func(collect *assert.CollectT) {
				v, _ := c.Ask(t.Context(), addr, words...)
				assert.Contains(collect, string(v.Str), text)
			}, patience, 10*time.Millisecond)
		}
		fails(t, cli.ExitUsage, "choose one with --group", do(one.Addrs[0]+","+two.Addrs[0], "member", "remove", "0"))
		fails(t, exitNotFound, "know no group 9", do(one.Addrs[0], "member", "list", "--group", "9"))
		fails(t, cli.ExitFailure, "belongs to another group", do(one.Addrs[0], "member", "add", masters.Addrs[0]))

		masters.Join()
		await(one.Addrs[0], "shardmasters:"+strings.Join(masters.Addrs, ",")+"\r", "INFO", "diskv")
		await(two.Addrs[0], "shardmasters:"+strings.Join(masters.Addrs, ",")+"\r", "INFO", "diskv")
		succeeds(t, do(one.Addrs[0], "member", "remove", "0", "--group", "shardmasters"))
		require.Error(t, masters.AwaitEnd(0))
		two.Stop(0)
		two.Run(0) // with the old --shardmasters
		await(two.Addrs[0], "shardmasters:"+masters.Addrs[1]+"\r", "INFO", "diskv")

		for number, g := range []*inproc.Group{one, two} {
			g.Join() // with the old --shardmasters
			await(g.Addrs[1], "shardmasters:"+masters.Addrs[1]+"\r", "INFO", "diskv")
			introduce(t, c, g.Addrs[1])
			succeeds(t, do(masters.Addrs[1], "member", "remove", "0", "--group", strconv.Itoa(number+1)))
			require.Error(t, g.AwaitEnd(0))
			g.AwaitMembers(func(m *paxos.Membership) bool { return m.All().Size() == 1 })
		}
		query := func(args ...string) outcome { return do(masters.Addrs[1], args...) }
		retried(t, `(?s)8191 +`+one.Addrs[1]+`\n.*16383 +`+two.Addrs[1]+`\n`, query, "shard", "query")
		id, err := c.Ask(t.Context(), two.Addrs[1], "CLUSTER", "MYID")
		require.NoError(t, err)
		await(one.Addrs[1], string(id.Str)+" "+two.Addrs[1], "CLUSTER", "NODES")
		succeeds(t, query("shard", "join", "2", two.Addrs[1]))
		succeeds(t, query("shard", "leave", "1"))
		stop()
	})
}

func TestMemberListWaitsForAStalledMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Joinable)
		stalled := startProxy(t, g.Addrs[0], probeTimeout*3/2, strings.NewReplacer())
		require.Contains(t, succeeds(t, at(t, stalled)("member", "list")), "group 1 has 1 voter")
	})
}
