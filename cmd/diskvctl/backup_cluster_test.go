package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/internal/sys/certs"
	"diskv/paxos"
	"diskv/server"
	"diskv/shard/mark"
	"diskv/shard/migrate"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/size"
)

// secured is a cluster of single members with TLS, a secret and a password.
type secured struct {
	t      *testing.T
	dir    string
	groups []*inproc.Group // by number, the shardmasters first
}

const securedPassword = "the password of the cluster"

// newSecured starts no member.
func newSecured(t *testing.T, location string) *secured {
	t.Helper()
	c := &secured{t: t, dir: filepath.Join(t.TempDir(), "tls")}
	require.NoError(t, certs.Generate(c.dir))
	require.NoError(t, os.WriteFile(c.dir+"/password", []byte(securedPassword), 0o600))
	for id := range uint64(4) {
		c.groups = append(c.groups, inproc.New(t, 1, func(o *server.Options) {
			o.Password, o.ClusterSecret, o.TLS = securedPassword, "the secret that all members of the cluster share", certs.In(c.dir, "member")
			if o.Service, o.Group, o.Archive = paxos.ServiceShardmaster, id, location; id > 0 {
				o.Service, o.Shardmasters = paxos.ServiceSharded, c.groups[0].Addrs
			}
		}))
	}
	return c
}

func (c *secured) ctl(args ...string) outcome {
	c.t.Helper()
	got := at(c.t, c.groups[0].Addrs...)(append(args, "--timeout=1m", "--tls-ca-file", certs.In(c.dir, "member").CA, "--password-file", c.dir+"/password")...)
	require.Equal(c.t, cli.ExitOK, got.status, got.stderr)
	return got
}

func (c *secured) client(group int) *client.Client {
	c.t.Helper()
	tls, err := certs.In(c.dir, "client").Load()
	require.NoError(c.t, err)
	cl, err := client.Options{Password: securedPassword, TLS: tls, DialTimeout: patience, StallTimeout: patience}.Open(c.t.Context(), c.groups[group].Addrs...)
	require.NoError(c.t, err)
	c.t.Cleanup(cl.Close)
	return cl
}

// change changes the config, without waiting for the migration.
func (c *secured) change(words ...string) (config uint64) {
	c.t.Helper()
	v, err := c.client(0).Ask(c.t.Context(), c.groups[0].Addrs[0], append([]string{"DISKV.SHARDS"}, words...)...)
	require.NoError(c.t, err)
	return uint64(v.Int)
}

func (c *secured) awaitSettled(group int, config uint64) {
	c.t.Helper()
	cl := c.client(group)
	require.Eventually(c.t, func() bool {
		v, _ := cl.Ask(c.t.Context(), c.groups[group].Addrs[0], "DISKV.SETTLED")
		r, _, _ := migrate.ReadReport(v)
		return r.Settled >= config
	}, patience, 10*time.Millisecond)
}

func findMark(ctx context.Context, location string, number archive.MarkNumber) (archive.Mark, error) {
	cluster, err := archive.FindCluster(ctx, location)
	if err != nil {
		return nil, err
	}
	m, _, err := cluster.Choose(ctx, number, time.Time{})
	return m, err
}

// restoreSecured starts a copy of a cluster on new addresses.
func restoreSecured(t *testing.T, location string, number archive.MarkNumber) *secured {
	t.Helper()
	m, err := findMark(t.Context(), location, number)
	require.NoError(t, err)
	t.Log("shards are moving:", slices.ContainsFunc(m, func(p mark.Position) bool { return p.Awaiting }))
	c := newSecured(t, "")
	args := []string{"restore", "--json", "--from", location, "--at", fmt.Sprint(int64(number)), "--index=0", "--old-users"} // a single backup lacks the present ones
	for _, p := range m[1:] {
		args = append(args, fmt.Sprintf("--addresses=%d=%s", p.ID, c.groups[p.ID].Addrs[0]))
	}
	for _, p := range m {
		g := c.groups[p.ID]
		done := parse[restored](t, ctl(t, append(args, "--dir", g.Options[0].Dir, "--group", fmt.Sprint(p.ID))...))
		require.EqualValues(t, p.Slot, done.Slot)
		g.Run(0)
		g.AwaitReady()
	}
	return c
}

func TestClusterRestoresToOneMarkDuringMigrations(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Write n appends one byte to key n%keys. The ballast makes migrations take several batches.
		const keys, ballast = 512, 12 << 10
		continuous, single := t.TempDir(), t.TempDir()
		c := newSecured(t, continuous)
		for _, g := range c.groups {
			g.Run(0)
			g.AwaitReady()
		}
		c.awaitSettled(1, c.change("join", "1", c.groups[1].Addrs[0]))
		cl := c.client(1)
		for _, err := range parallel(keys, func(i int) error { return cl.Put(t.Context(), fmt.Sprint(i), make([]byte, ballast)) }) {
			require.NoError(t, err)
		}
		var written atomic.Int64
		var stop atomic.Bool
		var load sync.WaitGroup
		load.Go(func() {
			for ; !stop.Load() && written.Load() < 1e6; written.Add(1) {
				if _, err := cl.Append(t.Context(), fmt.Sprint(written.Load()%keys), []byte("x")); err != nil {
					assert.Error(t, t.Context().Err(), err.Error())
					return
				}
				time.Sleep(size.Pick(3*time.Millisecond, 0))
			}
		})
		t.Cleanup(load.Wait)

		type moment struct {
			location    string
			mark        archive.MarkNumber
			least, most int64
		}
		var moments []moment
		for _, change := range [][]string{{"join", "2", c.groups[2].Addrs[0]}, {"join", "3", c.groups[3].Addrs[0]}, {"leave", "1"}} {
			c.change(change...)
			if change[1] != "3" {
				require.Eventually(t, func() bool {
					s, err := c.groups[2].Nodes[0].Status()
					return err == nil && s.Keys > 0
				}, patience, time.Millisecond)
				least := written.Load()
				made := parse[clusterBackup](t, c.ctl("backup", "--to", single, "--json"))
				moments = append(moments, moment{single, made.Mark, least, written.Load() + 1})
			}
		}
		stop.Store(true)
		load.Wait()
		var applied []uint64
		for _, g := range c.groups {
			s, err := g.Nodes[0].Status()
			require.NoError(t, err)
			applied = append(applied, uint64(s.Applied))
		}
		check := func(m moment) {
			restored := restoreSecured(t, m.location, m.mark)
			restored.awaitSettled(2, restored.change("move", "0-16383", "2"))
			cl := restored.client(2)
			for i := range int64(keys) {
				value, _, err := cl.Get(t.Context(), fmt.Sprint(i))
				require.NoError(t, err)
				require.GreaterOrEqual(t, int64(len(value)), ballast+(m.least+keys-1-i)/keys, "key %d", i)
				require.LessOrEqual(t, int64(len(value)), ballast+(m.most+keys-1-i)/keys, "key %d", i)
			}
			restored.ctl("backup", "--to", t.TempDir()) // the shardmasters know the new incarnations
		}
		for _, m := range moments {
			check(m)
		}
		var last archive.Mark
		require.Eventually(t, func() bool {
			last, _ = findMark(t.Context(), continuous, 0)
			return last != nil && !slices.ContainsFunc(last, func(p mark.Position) bool { return p.Slot < applied[p.ID] })
		}, patience, 20*time.Millisecond)
		check(moment{continuous, last.Number(), written.Load(), written.Load()})

		require.Contains(t, c.ctl("backup", "list", single).stdout, "marks       2, from ")
		require.Positive(t, parse[clusterBackup](t, c.ctl("backup", "--to", single, "--retention=1ns", "--json")).Deleted)
		c.ctl("backup", "verify", single)
		_, err := findMark(t.Context(), single, moments[1].mark)
		require.NoError(t, err, "the start of the retention needs this mark")

		for flags, want := range map[string]string{
			"":                            "give --group and --addresses",
			"--group 2":                   "needs both --group and --addresses",
			"--group 2 --addresses a:1":   "must be same, or GROUP=",
			"--group 2 --addresses 2=a:1": "give addresses for exactly these",
			"--group 9 --addresses same":  "has no group 9",
			fmt.Sprintf("--group 2 --addresses same --at %d", moments[0].mark): "has no such mark",
		} {
			require.Contains(t, ctl(t, append([]string{"restore", "--from", single, "--dir", t.TempDir(), "--index=0"}, strings.Fields(flags)...)...).stderr, want)
		}
	})
}
