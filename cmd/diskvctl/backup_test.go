package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/datadir/archive"
	"diskv/internal/sys/certs"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
	"diskv/tests/support/size"
)

// repeatable sends a command to a member until it succeeds.
func repeatable(t *testing.T, addr, command string) (v client.Value) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		c, err := process.Dial(addr)
		require.NoError(collect, err)
		defer c.Close()
		v, err = c.Do(strings.Fields(command)...)
		require.NoError(collect, err)
		require.NoError(collect, v.Err())
	}, patience, 10*time.Millisecond, command)
	return v
}

func restoreInto(t *testing.T, g *inproc.Group, i int, from string, flags ...string) outcome {
	t.Helper()
	return ctl(t, append([]string{"restore", "--json", "--from", from, "--dir", g.Options[i].Dir, "--index", fmt.Sprint(i)}, flags...)...)
}

// datedLoad creates keys, and notes the date that the group gave each one.
type datedLoad struct {
	dates  sync.Map     // in ms, by the number of the key
	newest atomic.Int64 // date of a recent write
	stop   func()
}

func startDatedLoad(t *testing.T, c *client.Client) *datedLoad {
	t.Helper()
	const script = `local t, n = redis.call('TIME'), redis.call('INCR', KEYS[1])
		redis.call('SET', 'load:' .. n, n)
		return {n, t[1] * 1000 + math.floor(t[2] / 1000)}`
	write := client.Update("EVAL", script, "1", "loaded")
	write.Key = 3
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	var writers sync.WaitGroup
	l := &datedLoad{stop: func() { cancel(); writers.Wait() }}
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				v, err := c.Do(t.Context(), write)
				if err != nil {
					t.Error(err)
					return
				}
				l.dates.Store(v.Elems[0].Int, v.Elems[1].Int)
				l.newest.Store(v.Elems[1].Int)
				time.Sleep(size.Pick(7*time.Millisecond, 0))
			}
		})
	}
	return l
}

func (l *datedLoad) await(t *testing.T, date time.Time) {
	t.Helper()
	require.Eventually(t, func() bool { return l.newest.Load() > date.UnixMilli() }, patience, time.Millisecond)
}

// keysUntil counts the keys before the first one with a later date.
func (l *datedLoad) keysUntil(date time.Time) (n int) {
	for ; ; n++ {
		if ms, ok := l.dates.Load(int64(n + 1)); !ok || ms.(int64) > date.UnixMilli() {
			return n
		}
	}
}

func TestBackupUnderLoadRestoresToASecond(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		options := func(o *server.Options) {
			o.Archive, o.Forward = location, true
			o.Replica.IdleTime, o.Replica.SnapshotMinBytes = time.Hour, 1<<40 // no member skips slots
		}
		g := inproc.Start(t, 3, options)
		c := process.Client(t, g.Addrs)
		load := startDatedLoad(t, c)
		defer load.stop()
		var retries []string
		remember := func(name string) {
			repeatable(t, g.Addrs[0], "ACL SETUSER "+name+" on >secret ~* +get")
			retries = append(retries, fmt.Sprintf("DISKV.ONCE n %s 1 INCR n", repeatable(t, g.Addrs[0], "DISKV.SESSION").Str))
			repeatable(t, g.Addrs[0], retries[len(retries)-1])
		}
		remember("in-snapshot")
		parse[backedUp](t, at(t, g.Addrs...)("backup", "--json", "--timeout", "1m", "--to", location))
		remember("in-log")
		leader := g.Leader()
		g.Stop(leader)
		g.Run(leader)
		g.AwaitReady()
		second := time.Now().Add(1200 * time.Millisecond).Truncate(time.Second) // the dates of a group may be 200 ms ahead
		const rounding = 2 * time.Millisecond                                   // of TIME
		load.await(t, second.Add(50*rounding))
		load.stop()
		repeatable(t, g.Addrs[0], "ACL DELUSER in-snapshot in-log")
		repeatable(t, g.Addrs[0], "FLUSHALL")
		g.AwaitEven()
		for i := range g.Nodes {
			require.Eventually(t, func() bool {
				s, err := g.Nodes[i].Status()
				return err == nil && s.Archive.Lag == 0
			}, patience, 10*time.Millisecond)
			g.Stop(i)
		}
		history := parse[[]archive.Summary](t, ctl(t, "backup", "verify", "--json", location))[0]
		require.Len(t, history.Spans, 1)

		moment := []string{"--at=" + second.Format(time.RFC3339), "--old-users"}
		require.Equal(t, parse[restored](t, restoreInto(t, g, 0, location, moment...)).Cluster, parse[restored](t, restoreInto(t, g, 1, location, moment...)).Cluster)
		parse[restored](t, restoreInto(t, g, 2, location)) // another moment
		for i := range g.Nodes {
			g.Run(i)
		}
		require.Eventually(t, func() bool {
			s, err := g.Nodes[2].Status()
			return err == nil && !s.Ready && strings.Contains(s.Why, "cluster")
		}, patience, 10*time.Millisecond, "the member with another state is refused")
		g.Stop(2)
		parse[restored](t, restoreInto(t, g, 2, location, moment...))
		g.Run(2)
		keys := len(repeatable(t, g.Addrs[0], "KEYS load:*").Elems)
		require.Equal(t, fmt.Sprint(keys), string(repeatable(t, g.Addrs[0], "GET loaded").Str))
		require.GreaterOrEqual(t, keys, load.keysUntil(second.Add(-rounding)))
		require.LessOrEqual(t, keys, load.keysUntil(second.Add(rounding)))
		require.Len(t, repeatable(t, g.Addrs[0], "ACL USERS").Elems, 3)
		for i, retry := range retries {
			require.EqualValues(t, i+1, repeatable(t, g.Addrs[0], retry).Int, "the session has the first reply")
		}

		require.Eventually(t, func() bool {
			return strings.Count(ctl(t, "backup", "list", location).stdout, "restorable") >= 2
		}, patience, 10*time.Millisecond, "the new group has its own history")
		g.Stop(2)
		require.Contains(t, restoreInto(t, g, 2, location, moment...).stderr, "holds 2 histories")
		require.Contains(t, restoreInto(t, g, 2, history.Location, moment...).stderr, "has already run")
	})
}

func TestBackupWithPasswordAndTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, tls := t.TempDir(), t.TempDir()+"/tls"
		ctl(t, "cert", tls)
		g := inproc.Start(t, 1, func(o *server.Options) { o.Password, o.TLS = "sesame", certs.In(tls, "member") })
		run := func(args ...string) outcome {
			env := func(name string) (string, bool) { return "sesame", name == "DISKV_PASSWORD" }
			return ctlWith(t, env, "", append(args, "--timeout=1m", "--addr", g.Addrs[0], "--tls-ca-file", g.Options[0].TLS.CA)...)
		}
		require.Contains(t, ctl(t, "backup", "list", location).stderr, "holds no backup")
		parse[backedUp](t, run("backup", "--json", "--to", location))
		var value strings.Builder
		for value.Len() < 600<<10 { // several chunks
			value.WriteString(rand.Text())
		}
		retried(t, "^OK", run, "set", "k", value.String())
		made := parse[backedUp](t, run("backup", "--json", "--to", location))
		require.Contains(t, restoreInto(t, g, 0, location).stderr, "in use")
		retried(t, "^OK", run, "set", "k", "a mistake")
		g.Stop(0)
		require.Contains(t, restoreInto(t, g, 0, location, "--index", "1").stderr, "members 0 to 0")
		require.Equal(t, made.Point, parse[restored](t, restoreInto(t, g, 0, location)).Point)
		require.Contains(t, restoreInto(t, g, 0, location).stderr, "--label")
		parse[restored](t, restoreInto(t, g, 0, location, "--label", "again", "--at", strconv.Itoa(int(made.Slot))))
		g.Options[0].Password = ""
		g.Run(0)
		g.AwaitReady()
		require.Equal(t, value.String(), strings.TrimSpace(retried(t, "^[A-Z2-7]{26}", run, "get", "k").stdout))
		require.Contains(t, at(t, g.Addrs...)("backup", "--timeout=1m", "--to", location, "--tls-ca-file", g.Options[0].TLS.CA).stderr, "--password-file")
	})
}

func TestArchiveOfShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := inproc.Start(t, 1, func(o *server.Options) { o.Service, o.Group, o.Archive = paxos.ServiceShardmaster, 0, location })
		masters, err := client.Options{}.OpenShardmaster(t.Context(), g.Addrs...)
		require.NoError(t, err)
		defer masters.Close()
		_, err = masters.Join(t.Context(), 1, []string{"127.0.0.1:1"})
		require.NoError(t, err)
		require.NotZero(t, at(t, g.Addrs...)("backup", "--timeout=100ms", "--to", location).status, "a mark needs group 1")
		joined, err := g.Nodes[0].Status()
		require.NoError(t, err)
		g.Stop(0) // flushes at once, but gives up on a slow disk
		g.Run(0)
		require.Eventually(t, func() bool {
			h, err := archive.Find(t.Context(), location)
			return err == nil && h.End().Slot >= joined.Applied
		}, patience, 10*time.Millisecond)
		g.Stop(0)
		parse[[]archive.Summary](t, ctl(t, "backup", "verify", "--json", location))
		require.Contains(t, parse[restored](t, restoreInto(t, g, 0, location)).Holds, "of 1 groups")
		g.Run(0)
		g.AwaitReady()
	})
}
