package compat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

// standby is a group of three members that follows a source.
type standby struct {
	*process.Group
	t *testing.T
}

func startStandby(t *testing.T, size int, args ...string) *standby {
	t.Helper()
	return &standby{process.StartGroup(t, process.Options{Size: size, Args: []string{steady}, StoreArgs: args}), t}
}

// ask executes a command at the last member, and repeats it during an election.
func (s *standby) ask(words ...string) (reply string) {
	s.t.Helper()
	require.NoError(s.t, process.Await(patiently(s.t), words[0], func() (err error) {
		reply, err = s.Members[len(s.Members)-1].Do(words...)
		return err
	}))
	return reply
}

func (s *standby) follow(addr string) {
	s.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	require.Contains(s.t, s.ask("REPLICAOF", host, port), "OK")
}

// await waits until a field of INFO has a value that passes a check, at every member.
func (s *standby) await(field string, check func(string) bool) {
	s.t.Helper()
	for _, m := range s.Members {
		require.NoError(s.t, process.Await(patiently(s.t), field, func() error {
			info, err := m.Info()
			if err == nil && !check(info[field]) {
				err = fmt.Errorf("%s is %q; the link is %s: %s", field, info[field], info["source_state"], info["source_problem"])
			}
			return err
		}))
	}
}

func equalTo(want string) func(string) bool { return func(got string) bool { return got == want } }

func containing(part string) func(string) bool {
	return func(got string) bool { return strings.Contains(got, part) }
}

// killLeader kills the leader, and starts it again.
func (s *standby) killLeader() {
	s.t.Helper()
	leader, err := s.Leader(patiently(s.t))
	require.NoError(s.t, err)
	leader.Kill()
	require.NoError(s.t, leader.Start())
}

// awaitEqual waits until the group has the content of a server.
func (s *standby) awaitEqual(source *redis.Options) {
	s.t.Helper()
	require.NoError(s.t, process.Await(patiently(s.t), "equal data", func() error {
		want, err1 := contentOf(patiently(s.t), *source)
		got, err2 := contentOf(patiently(s.t), redis.Options{Addr: s.Members[0].Addr})
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		for name, value := range want {
			if got[name] != value {
				return fmt.Errorf("%s is\n%.600s, and at the source\n%.600s", name, got[name], value)
			}
		}
		if len(got) != len(want) {
			return fmt.Errorf("%d values, and %d at the source", len(got), len(want))
		}
		return nil
	}))
}

func clientOf(t *testing.T, o *redis.Options) *redis.Client {
	t.Helper()
	o.ReadTimeout, o.PoolSize, o.MaxRetries = patience, 1, -1
	db := redis.NewClient(o)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// The data ends equal although the leader dies in each phase.
func TestLiveMoveThroughFailovers(t *testing.T) {
	// One release sends its RDB with a length, and the others end it with a mark.
	diskless := map[reference]string{redis7: "no", redis8: "yes", valkey9: "yes"}
	for _, release := range references {
		t.Run(release.name, func(t *testing.T) {
			s, ctx := startStandby(t, 3), t.Context()
			source := release.start(t, "--repl-diskless-sync", diskless[release], "--repl-backlog-size", "64mb",
				"--user", "default", "on", ">apps", "+@all", "~*", "&*", "--user", "mover", "on", ">secret", "+psync", "+replconf", "+ping", "+info")
			login := &redis.Options{Addr: source.Addr, Password: "apps"}
			db := clientOf(t, login)
			for i := range 100 {
				pairs := []any{}
				for j := range 50 {
					pairs = append(pairs, fmt.Sprint("bulk:", i, ":", j), strings.Join([]string{rand.Text(), rand.Text(), rand.Text(), rand.Text()}, ""))
				}
				require.NoError(t, db.MSet(ctx, pairs...).Err())
			}
			stopWrites := writeAllTypes(t, *login, release)

			g := openGate(t, source.Addr)
			s.ask("SET", "old", "1")
			s.ask("CONFIG", "SET", "masteruser", "mover", "primaryauth", "secret")
			const handshake, transfer, staged = 0, 100, 500 << 10 // bytes after PSYNC
			g.limit.Store(handshake)
			s.follow(g.addr)
			for _, next := range []int64{transfer, staged, unlimited} {
				g.awaitLimit()
				if g.limit.Load() == staged {
					s.await("source_staged_keys", func(keys string) bool { return keys != "0" })
					require.Equal(t, "1", s.ask("GET", "old"), "the copy is not visible yet")
				}
				g.limit.Store(next)
				s.killLeader()
			}
			s.await("master_link_status", equalTo("up"))

			for _, fault := range []func(){s.killLeader, g.cut, s.killLeader} {
				before := s.number("source_partial_syncs")
				fault()
				s.await("source_partial_syncs", func(string) bool { return s.number("source_partial_syncs") > before })
			}
			stopWrites()
			s.awaitEqual(login)
			s.await("source_full_copies", equalTo("1"))
			s.await("source_lag_bytes", equalTo("0"))

			// WAIT at the source proves that a write survives the end of all processes.
			require.NoError(t, db.Set(ctx, "waited", "yes", 0).Err())
			require.Positive(t, db.Wait(ctx, 1, patience).Val())
			source.Kill()
			s.Kill()
			require.NoError(t, s.Start())
			s.await("source_problem", func(problem string) bool { return problem != "" })
			require.Equal(t, "OK", s.ask("REPLICAOF", "NO", "ONE"))
			require.Equal(t, "yes", s.ask("GET", "waited"))
			require.Equal(t, "OK", s.ask("SET", "waited", "moved"))
			require.NoError(t, s.Converged(patiently(t)))
			for _, m := range s.Members {
				require.NotContains(t, m.Output(), "secret")
			}
		})
	}
}

// number returns a field of INFO at the first member, or 0 while that is down.
func (s *standby) number(field string) uint64 {
	n, _ := s.Members[0].Number(field)
	return n
}

// The group follows a replica, whose stream begins in the middle of a database. That replica is
// promoted, and later returns with other data.
func TestFollowingSurvivesTheDeathOfTheSource(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	primary := valkey9.start(t)
	replica := valkey9.start(t, "--replicaof", "127.0.0.1", primary.Port)
	db, promoted := clientOf(t, &redis.Options{Addr: primary.Addr, DB: 3}), clientOf(t, &redis.Options{Addr: replica.Addr, DB: 3})
	write := func(to *redis.Client) {
		require.NoError(t, to.Incr(ctx, "n").Err())
		require.Positive(t, to.Wait(ctx, 1, patience).Val())
	}
	write(db)
	write(db)
	s, large := startStandby(t, 3), strings.Repeat("v", 6<<20) // its step goes through the log in pieces
	s.follow(replica.Addr)
	s.await("master_link_status", equalTo("up"))
	require.NoError(t, db.Set(ctx, "large", large, 0).Err())
	write(db)
	s.awaitEqual(&redis.Options{Addr: primary.Addr})

	primary.Kill()
	require.NoError(t, promoted.Do(ctx, "REPLICAOF", "NO", "ONE").Err())
	write(promoted)
	s.await("source_replid", equalTo(promoted.InfoMap(ctx, "replication").Item("Replication", "master_replid")))
	s.await("source_full_copies", equalTo("1"))
	s.awaitEqual(&redis.Options{Addr: replica.Addr})

	replica.Kill()
	s.await("master_link_status", equalTo("down"))
	require.Equal(t, "4", s.ask("DISKV.DB", "3", "GET", "n"))
	primary.run(t)
	require.NoError(t, db.Set(ctx, "other", large, 0).Err())
	s.follow(primary.Addr)
	s.await("source_state", equalTo("stopped")) // it has started without its data
	require.Equal(t, "4", s.ask("DISKV.DB", "3", "GET", "n"))

	require.NoError(t, process.Await(patiently(t), "the end of the fork for the copy", func() error { return db.Save(ctx).Err() }))
	primary.Kill()
	primary.run(t)
	s.follow(primary.Addr)
	s.await("source_full_copies", equalTo("2"))
	s.await("source_copy_cause", func(cause string) bool { return cause != "" })
	s.awaitEqual(&redis.Options{Addr: primary.Addr})
}

// A standby turns to another member of its source while the one that REPLICAOF has named is down.
func TestStandbyOutlivesTheMemberThatItDials(t *testing.T) {
	t.Parallel()
	source, s := startStandby(t, 3), startStandby(t, 1)
	source.ask("SET", "n", "1")
	dialled, other := source.Members[0], &redis.Options{Addr: source.Members[2].Addr}
	s.follow(dialled.Addr)
	s.awaitEqual(other)
	dialled.Kill()
	s.killLeader() // the state has the other members
	source.ask("SET", "n", "2")
	s.awaitEqual(other)
	s.await("source_full_copies", equalTo("1"))

	host, port, _ := net.SplitHostPort(source.Members[1].Addr)
	_, err := source.Members[2].Do("REPLICAOF", host, port)
	require.ErrorContains(t, err, "is a member of this group")
	loop := openGate(t, s.Members[0].Addr)
	loop.limit.Store(unlimited)
	s.follow(loop.addr)
	s.await("source_problem", containing("is a member of this group"))
}

func TestFollowingOverTLS(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir))
	member, client := certs.In(dir, "member"), certs.In(dir, "client")
	free, err := process.FreePorts(1)
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(free[0])
	source := redis7.start(t, "--tls-port", port, "--tls-cert-file", member.Cert, "--tls-key-file", member.Key, "--tls-ca-cert-file", member.CA)
	require.NoError(t, clientOf(t, &redis.Options{Addr: source.Addr}).Set(patiently(t), "k", "v", 0).Err())

	stranger := startStandby(t, 1)
	stranger.ask("CONFIG", "SET", "tls-replication", "yes")
	stranger.follow(free[0])
	stranger.await("source_problem", containing("--source-ca-file"))

	s := startStandby(t, 1, "--source-ca-file", client.CA, "--source-cert-file", client.Cert, "--source-key-file", client.Key)
	s.follow(free[0])
	s.await("source_problem", containing("tls-replication"))
	s.ask("CONFIG", "SET", "tls-replication", "yes")
	s.awaitEqual(&redis.Options{Addr: source.Addr})
}

// Sentinel learns of replicas from their primary. It must find none that it could promote or reconfigure.
func TestSentinelOfTheSourceLeavesTheGroupAlone(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	source, s := redis7.start(t), startStandby(t, 1)
	s.follow(source.Addr)
	s.await("master_link_status", equalTo("up"))

	free, err := process.FreePorts(1)
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(free[0])
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %s\nsentinel monitor apps 127.0.0.1 %s 1\n", port, source.Port), 0o600))
	child, err := process.Spawn(exec.Command(redis7.program("redis-server"), file, "--sentinel"), filepath.Join(t.TempDir(), "sentinel.log"))
	require.NoError(t, err)
	t.Cleanup(child.Kill)
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: free[0], ReadTimeout: patience})
	defer sentinel.Close()
	var replicas []map[string]string
	require.Eventually(t, func() bool {
		replicas = sentinel.Replicas(context.Background(), "apps").Val()
		return len(replicas) > 0
	}, patience, 10*time.Millisecond)
	require.Equal(t, "0", replicas[0]["port"])
	require.Contains(t, replicas[0]["flags"], "disconnected")
	require.ErrorContains(t, sentinel.Failover(ctx, "apps").Err(), "NOGOODSLAVE")
	s.await("role", equalTo("slave"))
}
