package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/mix"
	"diskv/tests/support/process"
)

// wayBack is a group under random writes, with a real server as its replica.
type wayBack struct {
	t       *testing.T
	group   *process.Group
	replica *referenceServer
	written atomic.Int64 // commands that a member has answered
}

// datesFields matches the commands that make hash fields expire.
var datesFields = regexp.MustCompile(`^H(SETEX|GETEX|P?EXPIRE(AT)?)$`)

// write sends transactions of random commands to any member until the context ends. A transaction
// keeps the blocking commands from waiting.
func (w *wayBack) write(ctx context.Context) {
	random := rand.New(rand.NewPCG(80, 1))
	for ctx.Err() == nil {
		c, err := process.Dial(w.group.Public[random.IntN(len(w.group.Public))])
		if err != nil {
			continue
		}
		for round := 0; round < 20 && err == nil && ctx.Err() == nil; round++ {
			commands := [][]string{{"MULTI"}}
			for range 1 + random.IntN(8) {
				var words []string
				for _, arg := range (mix.Source{Random: random, Date: time.Now().Unix()}).Draw() {
					words = append(words, string(arg))
				}
				if w.replica.release != redis7 && w.replica.release != redis6 || !datesFields.MatchString(words[0]) {
					commands = append(commands, words)
				}
			}
			for _, words := range append(commands, []string{"EXEC"}) {
				if _, err = c.Do(words...); err != nil {
					break
				}
				w.written.Add(1)
			}
		}
		c.Close()
	}
}

func (w *wayBack) awaitWrites() {
	w.t.Helper()
	goal := w.written.Load() + 700
	require.NoError(w.t, process.Await(patiently(w.t), "writes", func() error {
		if w.written.Load() < goal {
			return errors.New("too few")
		}
		return nil
	}))
}

// ask returns the text of a reply of the replica.
func (w *wayBack) ask(words ...string) string {
	w.t.Helper()
	c, err := process.Dial(w.replica.Addr)
	require.NoError(w.t, err)
	defer c.Close()
	v, err := c.Do(words...)
	require.NoError(w.t, err)
	require.NoError(w.t, v.Err())
	return string(v.Str)
}

func (w *wayBack) point(addr string) {
	w.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	w.ask("REPLICAOF", host, port)
}

// attach points the replica at a member, and waits until it has the member's present data.
func (w *wayBack) attach(m *process.Member) {
	w.t.Helper()
	w.point(m.Addr)
	w.awaitReplica(m)
}

func (w *wayBack) awaitReplica(m *process.Member) {
	w.t.Helper()
	var goal uint64
	require.NoError(w.t, process.Await(patiently(w.t), "the replica to catch up", func() error {
		info, err := m.Info()
		if err != nil {
			return err
		}
		_, rest, online := strings.Cut(info["feed_replica0"], "state=online,offset=")
		if !online {
			return fmt.Errorf("no replica is online at %s:\n%s", m.Name, w.replica.Tail())
		}
		var offset uint64
		_, _ = fmt.Sscan(strings.Replace(rest, ",", " ", 1), &offset)
		if goal == 0 {
			_, _ = fmt.Sscan(info["master_repl_offset"], &goal)
		}
		if offset < goal {
			return fmt.Errorf("it has offset %d of %d", offset, goal)
		}
		return nil
	}))
}

// roles returns the leader and a follower.
func (w *wayBack) roles() (leader, follower *process.Member) {
	w.t.Helper()
	leader, err := w.group.Leader(patiently(w.t))
	require.NoError(w.t, err)
	return leader, w.group.Members[(leader.Index+1)%len(w.group.Members)]
}

func (w *wayBack) restart() {
	w.t.Helper()
	require.NoError(w.t, w.group.Start())
	require.NoError(w.t, w.group.Ready(patiently(w.t)))
}

// holdingRelay forwards one connection to a member. It passes only the beginning of the full copy,
// and closes held then. The rest follows after release.
func holdingRelay(t *testing.T, to string) (addr string, held <-chan struct{}, release func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	holding, released := make(chan struct{}), make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(func() { release(); _ = l.Close() })
	go func() {
		replica, err := l.Accept()
		if err != nil {
			return
		}
		_ = l.Close()
		defer replica.Close()
		member, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		defer member.Close()
		go func() { _, _ = io.Copy(member, replica); _ = member.Close() }()
		if _, err := io.CopyN(replica, member, 4096); err == nil {
			close(holding)
			<-released
			_, _ = io.Copy(replica, member)
		}
	}()
	return l.Addr().String(), holding, release
}

// interruptCopy kills a member while another one, or the same, sends the full copy.
func (w *wayBack) interruptCopy(serving, killed *process.Member) {
	w.t.Helper()
	addr, held, release := holdingRelay(w.t, serving.Addr)
	w.point(addr)
	select {
	case <-held:
	case <-patiently(w.t).Done():
		require.Fail(w.t, "the full copy has not begun", w.replica.Tail())
	}
	killed.Kill()
	if killed != serving {
		w.awaitWrites()
		release()
		w.awaitReplica(serving)
	}
}

// postpone keeps keys and fields from expiring during the comparison.
const postpone = `for db = 0, 2 do
	redis.call('select', db)
	for _, key in ipairs(redis.call('keys', '*')) do
		redis.call('expire', key, 3600, 'xx', 'gt')
		for _, field in ipairs(redis.call('type', key).ok == 'hash' and redis.call('hkeys', key) or {}) do
			redis.call('hexpire', key, 3600, 'xx', 'gt', 'fields', 1, field)
		end
	end
end`

// do executes a command that may be repeated.
func (w *wayBack) do(words ...string) {
	w.t.Helper()
	leader, _ := w.roles()
	require.NoError(w.t, process.Await(patiently(w.t), words[0], func() error { _, err := leader.Do(words...); return err }))
}

// begin stores large values and starts the writes. After finish the data of all members stays the same.
func (w *wayBack) begin() (finish func()) {
	w.t.Helper()
	w.do("EVAL", mix.Grow, "0", "600")
	w.do("SETRANGE", "ballast", "100000", "x")
	w.do("FUNCTION", "LOAD", "REPLACE", "#!lua name=before\nredis.register_function('f', function() return 1 end)")
	ctx, stop := context.WithCancel(w.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { w.write(ctx) })
	w.t.Cleanup(writing.Wait)
	w.awaitWrites()
	return func() {
		w.do("DEL", "{t}x1", "{t}x2") // the commands name only low IDs
		w.awaitWrites()
		stop()
		writing.Wait()
		w.do("EVAL", postpone, "0")
		require.NoError(w.t, w.group.Converged(patiently(w.t)))
	}
}

// The way back from diskv to a real server survives the death of a member in each phase.
func TestRealServersFollowTheFeedThroughFailures(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	for _, release := range references {
		t.Run(release.name, func(t *testing.T) {
			t.Parallel()
			w := &wayBack{t: t, group: process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}}), replica: release.start(t)}
			finish := w.begin()

			leader, _ := w.roles()
			w.interruptCopy(leader, leader)
			w.restart()
			leader, follower := w.roles()
			w.interruptCopy(follower, leader)
			w.restart()
			copies := strings.Count(w.replica.Output(), "Full resync from")
			require.Positive(t, copies)

			w.do("FUNCTION", "LOAD", "REPLACE", "#!lua name=after\nredis.register_function('g', function() return 2 end)")
			var serving *process.Member
			for _, role := range []string{"leader", "follower"} {
				if serving, follower = w.roles(); role == "follower" {
					serving = follower
				}
				w.attach(serving)
				serving.Kill()
				w.awaitWrites()
				w.attach(w.group.Members[(serving.Index+1)%len(w.group.Members)])
				w.restart()
			}
			w.attach(serving) // it has the backlog from its log
			finish()
			w.awaitReplica(serving)

			log := w.replica.Output()
			require.Equal(t, copies, strings.Count(log, "Full resync from"), log)
			require.NotContains(t, log, "CRITICAL", "the replica has refused a command")
			out, err := programs.Run(patiently(t), "diskvctl compare", serving.Addr, w.replica.Addr)
			require.NoError(t, err, out)
		})
	}
}

func TestAStandbyGroupPassesTheFeedOn(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	w := &wayBack{t: t, group: process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}}), replica: valkey9.start(t)}
	finish := w.begin()
	standby := process.StartGroup(t, process.Options{Size: 1}).Members[0]
	leader, _ := w.roles()
	host, port, _ := net.SplitHostPort(leader.Addr)
	_, err = standby.Do("REPLICAOF", host, port)
	require.NoError(t, err)
	awaitStandby := func() {
		source, _ := w.roles()
		goal, err := source.Number("master_repl_offset")
		require.NoError(t, err)
		require.NoError(t, process.Await(patiently(t), "the standby to catch up", func() error {
			if info, _ := standby.Info(); info["master_link_status"] != "up" {
				return fmt.Errorf("its link is down: %s", info["source_problem"])
			}
			if offset, _ := standby.Number("slave_repl_offset"); offset < goal {
				return fmt.Errorf("it has offset %d of %d", offset, goal)
			}
			return nil
		}))
	}
	require.NoError(t, w.group.AwaitField(patiently(t), "repl_backlog_active", "1"))
	awaitStandby()
	w.attach(standby)

	leader.Kill()
	w.awaitWrites()
	awaitStandby()
	w.restart()
	finish()
	awaitStandby()
	w.awaitReplica(standby)
	require.Equal(t, 1, strings.Count(w.replica.Output(), "Full resync from"), "a full copy of the standby would have ended its feed")
	for _, copied := range []string{standby.Addr, w.replica.Addr} {
		out, err := programs.Run(patiently(t), "diskvctl compare", leader.Addr, copied)
		require.NoError(t, err, out)
	}
}

func TestRDBFilesLoadIntoRealServers(t *testing.T) {
	t.Parallel()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	_, m := startGroup(t)
	do := func(words ...string) {
		_, err := m.Do(words...)
		require.NoError(t, err)
	}
	do("EVAL", mix.Grow, "0", "600")
	do("EXPIRE", "{t}l1", "3600")
	do("XGROUP", "CREATECONSUMER", "{t}x1", "g", "idle")
	do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	for _, release := range references {
		if release == redis8 {
			do("HEXPIRE", "{t}h1", "3600", "FIELDS", "1", "m7919")
		}
		dir := t.TempDir()
		file := filepath.Join(dir, "dump.rdb")
		if release == valkey9 {
			do("EXISTS", "any") // the member has applied all writes then
			_, err := programs.Run(patiently(t), "diskvlog replay --until end --accepted --rdb --dialect valkey-9 --out", file, m.Dir)
			require.NoError(t, err)
		} else {
			host, port, _ := net.SplitHostPort(m.Addr)
			out, err := exec.Command(release.program("redis-cli"), "-h", host, "-p", port, "--rdb", file).CombinedOutput()
			require.NoError(t, err, "%s", out)
		}
		out, err := programs.Run(patiently(t), "diskvctl compare", m.Addr, release.start(t, "--dir", dir).Addr)
		require.NoError(t, err, "%s: %s", release.name, out)
	}
}
