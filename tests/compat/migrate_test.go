package compat

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/tests/support/process"
)

var allMoves = flag.Bool("moves.all", false, "move from each release with each failure at each step, not only a sample")

// failure is what the test kills during a step.
type failure string

const (
	toolDies        failure = "tool"
	leaderDies      failure = "leader"
	primaryRestarts failure = "restart"  // the source's primary, which returns at once
	primaryDies     failure = "failover" // the same, which stays away if the Sentinels may replace it
)

// The test follows docs/from-redis.md while applications write. It kills a process after the n-th line of each command,
// and repeats the command until it succeeds.
func TestMoveInAndBack(t *testing.T) {
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	run := func(r reference, f failure, steps func(*move)) {
		t.Run(r.name+"/"+string(f), func(t *testing.T) {
			t.Parallel()
			steps(newMove(t, programs, r, f))
		})
	}
	if !*allMoves {
		run(valkey9, primaryRestarts, func(m *move) { m.inAndBack(never, 5, 2) })
		run(redis6, toolDies, func(m *move) { m.inAndBack(1, 3, 3) })
		run(redis7, leaderDies, func(m *move) { m.inAndBack(3, 4, 2) })
		run(redis8, toolDies, (*move).refuseAndMove)
		return
	}
	for _, r := range []reference{redis6, redis7, redis8, valkey9} {
		for _, f := range []failure{primaryDies, primaryRestarts, leaderDies, toolDies} {
			run(r, f, func(m *move) {
				for line := 0; m.inAndBack(line, line, line); line++ {
					require.Less(m.t, line, 20, "the commands have endless steps")
				}
			})
		}
	}
}

// never is a line that no command reaches.
const never = 1000

// move has both sides, and the applications.
type move struct {
	t        *testing.T
	programs process.Programs
	failure  failure
	site     *watchedSite
	group    *process.Group
	ports    []string // the Sentinel ports of the group
	shops    []*shop  // the first one asks Sentinels
}

func newMove(t *testing.T, programs process.Programs, r reference, f failure) *move {
	t.Helper()
	m := &move{t: t, programs: programs, failure: f}
	downAfter := patience // a busy machine must cause no failover
	if f == primaryDies {
		downAfter = 3 * time.Second
	}
	m.group = process.StartGroup(t, process.Options{Password: movePassword, Args: []string{steady}, Prepare: func(member *process.Member) error {
		free, err := process.FreePorts(1)
		m.ports, member.Wrap = append(m.ports, free...), []string{"env", "DISKV_SENTINEL_LISTEN=" + strings.Join(free, "")}
		return err
	}})
	m.site = startWatchedSite(t, r, downAfter)
	m.shops = []*shop{m.shopOfSentinels("before", m.site.sentinelAddrs())}
	m.shops[0].awaitWrites(t, false)
	return m
}

func (m *move) shopOfSentinels(key string, sentinels []string) *shop {
	return startShop(m.t, key, redis.NewFailoverClient(&redis.FailoverOptions{MasterName: moveMaster, SentinelAddrs: sentinels, Password: movePassword, MaxRetries: -1}))
}

// repoint moves the application to the Sentinel ports of diskv, and a second one to a proxy. Two others insist on one side each, so a write would be
// lost if both sides ever took one.
func (m *move) repoint(primary *configured) {
	fixed := func(key, addr string) *shop {
		return startShop(m.t, key, redis.NewClient(&redis.Options{Addr: addr, Password: movePassword, MaxRetries: -1}))
	}
	m.shops[0].stop()
	proxy, err := m.group.StartSidecar(patiently(m.t))
	require.NoError(m.t, err)
	m.t.Cleanup(func() { proxy.Kill() })
	m.shops = append([]*shop{m.shopOfSentinels("orders", m.ports), fixed("by-proxy", proxy.Addr), fixed("at-diskv", m.group.Public[1])}, m.shops...)
	if m.failure != primaryDies { // Redis itself loses the writes to a replaced primary
		m.shops = append(m.shops, fixed("at-redis", primary.addr))
	}
}

// awaitWrites waits until the applications of [move.repoint] write at one side.
func (m *move) awaitWrites(atDiskv bool) {
	for _, s := range m.shops[:2] {
		s.awaitWrites(m.t, atDiskv)
		m.t.Logf("%s: the writes have stopped for %v", s.key, s.takeGap())
	}
}

// inAndBack moves in and back, with a failure after a line of each command. It reports whether any has reached that line.
func (m *move) inAndBack(inStart, inSwitch, inBack int) (failed bool) {
	t := m.t
	failed = m.step(inStart, "start", m.url())
	primary := m.site.awaitWhole(t)
	if len(m.shops) == 1 {
		m.repoint(primary)
	}
	m.awaitWrites(false)
	copies := primary.fields("INFO")["sync_full"]

	failed = m.step(inSwitch, "switch", "--keep-way-back") || failed
	m.awaitWrites(true)
	m.requireAllAt(m.group.Public[2])

	failed = m.step(inBack, "back") || failed
	primary = m.site.awaitWhole(t)
	m.awaitWrites(false)
	m.requireAllAt(primary.addr)
	m.site.requireOwnSettings(t)
	require.Equal(t, "returned", m.phase())
	if m.failure == toolDies {
		require.Equal(t, copies, primary.fields("INFO")["sync_full"], "Redis has sent a full copy")
		for _, member := range m.group.Members {
			full, err := member.Number("sync_full")
			require.NoError(t, err)
			require.Zero(t, full, "diskv has sent a full copy")
		}
	}
	return failed
}

// refuseAndMove takes the steps in a wrong order and under wrong conditions, and then as intended.
func (m *move) refuseAndMove() {
	run := func(args ...string) error {
		_, err := m.programs.RunWith(patiently(m.t), m.variables(), "diskvctl migrate", args...)
		return err
	}
	require.ErrorContains(m.t, run("switch"), "no move is under way")
	require.ErrorContains(m.t, run("start", "redis://:"+movePassword+"@"+m.site.servers[0].addr), "has Sentinels")
	require.ErrorContains(m.t, run("start", "redis://:"+movePassword+"@"+m.site.servers[1].addr), "is a replica of")
	require.NoError(m.t, run("start", m.url()))
	require.ErrorContains(m.t, run("back"), "no switch to reverse")
	m.site.sentinels[2].Kill()
	require.ErrorContains(m.t, run("switch"), "could promote a replica")
	m.site.sentinels[2].run(m.t)
	m.site.requireOwnSettings(m.t)
	require.ErrorContains(m.t, run("finish"), "both sides could take writes")
	m.inAndBack(never, never, never)

	c := redis.NewClient(&redis.Options{Addr: m.group.Public[0], Password: movePassword})
	defer c.Close()
	require.NoError(m.t, run("switch"))
	require.Equal(m.t, "0", m.site.servers[1].fields("INFO")["slave_priority"])
	require.ErrorContains(m.t, c.JSONSet(m.t.Context(), "doc", "$", "1").Err(), "would close the way back")
	for _, s := range m.shops {
		s.stop()
	}
	out, err := m.programs.RunWith(patiently(m.t), m.variables(), "diskvctl compare", m.url(), m.group.Public[0])
	require.NoError(m.t, err, out)
	require.NoError(m.t, run("finish"))
	require.Equal(m.t, "none", m.phase())
	require.NoError(m.t, c.JSONSet(m.t.Context(), "doc", "$", "1").Err())
}

func (m *move) url() string {
	return "redis+sentinel://:" + movePassword + "@" + m.site.sentinels[0].addr + "/" + moveMaster
}

func (m *move) requireAllAt(addr string) {
	for _, s := range m.shops {
		s.requireAllAt(m.t, addr)
	}
}

func (m *move) variables() []string {
	return []string{"DISKV_ADDR=" + strings.Join(m.group.Public, ","), "DISKV_PASSWORD=" + movePassword}
}

func (m *move) phase() string {
	var status struct{ Phase string }
	require.NoError(m.t, process.Await(m.t.Context(), "migrate status", func() error {
		out, err := m.programs.RunWith(m.t.Context(), m.variables(), "diskvctl --json migrate status")
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &status)
	}))
	return status.Phase
}

// step runs a command with a failure after some lines, and then again until it succeeds. It reports whether the
// command has had these lines.
func (m *move) step(lines int, args ...string) (failed bool) {
	t := m.t
	var victim *configured
	require.Eventually(t, func() bool { victim = m.site.named(); return victim != nil }, patience, 10*time.Millisecond)
	tool := startGatedTool(t, filepath.Join(string(m.programs), "diskvctl"), m.variables(), append([]string{"migrate"}, args...))
	var leader *process.Member
	if failed = tool.advance(lines); failed {
		t.Logf("%s: failure after line %d", args[0], lines)
		switch m.failure {
		case toolDies:
			_ = tool.cmd.Process.Kill() // it may have ended
		case leaderDies:
			var err error
			leader, err = m.group.Leader(patiently(t))
			require.NoError(t, err)
			leader.Kill()
		case primaryRestarts:
			victim.Kill()
			victim.run(t)
		case primaryDies:
			victim.Kill()
		}
	}
	err := tool.finish()
	t.Logf("%s: %v\n%s", args[0], err, tool.output.String())
	if !failed && (m.failure == toolDies || m.failure == leaderDies) {
		require.NoError(t, err)
	}
	if leader != nil {
		require.NoError(t, leader.Start())
		require.NoError(t, m.group.Ready(patiently(t)))
	}
	if !victim.Running() {
		m.replace(victim)
	}
	if err != nil {
		require.NoError(t, process.Await(t.Context(), "migrate "+args[0], func() error {
			_, err := m.programs.RunWith(patiently(t), m.variables(), "diskvctl migrate", args...)
			t.Logf("%s again: %v", args[0], err)
			return err
		}))
	}
	return failed
}

// replace waits until the Sentinels have replaced a dead primary, if they may. Then it starts that again.
func (m *move) replace(dead *configured) {
	t := m.t
	if m.site.sentinels[0].fields("SENTINEL", "MASTER", moveMaster)["quorum"] == "2" {
		survivor := m.site.other(dead)
		require.Eventually(t, func() bool { return m.site.named() == survivor }, patience, 20*time.Millisecond)
		for _, s := range m.shops {
			s.forgive(t, survivor.addr)
		}
		m.awaitSource(survivor)
	}
	dead.run(t)
}

// awaitSource waits until the Sentinel ports name a server, unless the group has no source yet.
func (m *move) awaitSource(primary *configured) {
	if m.phase() != "none" {
		require.NoError(m.t, m.group.AwaitField(patiently(m.t), "migration_source", primary.addr))
	}
}

// gatedTool is a run of diskvctl whose messages go through a pipe that holds one line. So it cannot get more than one
// step ahead of the test.
type gatedTool struct {
	t      *testing.T
	cmd    *exec.Cmd
	pipe   *os.File
	output strings.Builder
}

func startGatedTool(t *testing.T, program string, variables, args []string) *gatedTool {
	t.Helper()
	var ends [2]int
	require.NoError(t, unix.Pipe2(ends[:], unix.O_DIRECT|unix.O_CLOEXEC)) // each write takes a page
	_, err := unix.FcntlInt(uintptr(ends[1]), unix.F_SETPIPE_SZ, os.Getpagesize())
	require.NoError(t, err)
	g := &gatedTool{t: t, cmd: exec.CommandContext(patiently(t), program, args...), pipe: os.NewFile(uintptr(ends[0]), "messages")}
	messages := os.NewFile(uintptr(ends[1]), "messages")
	defer messages.Close()
	g.cmd.Env, g.cmd.Stderr = append(os.Environ(), variables...), messages
	require.NoError(t, g.cmd.Start())
	return g
}

// advance returns when the tool has written that many lines. It reports false if the tool has ended before.
func (g *gatedTool) advance(lines int) bool {
	line := make([]byte, os.Getpagesize())
	for n := 1; n <= lines; n++ {
		if !g.awaitLine() {
			return false
		}
		if n < lines { // the last one stays in the pipe
			size, _ := g.pipe.Read(line)
			g.output.Write(line[:size])
		}
	}
	return true
}

// awaitLine reports false if the pipe is empty and closed.
func (g *gatedTool) awaitLine() bool {
	wish := []unix.PollFd{{Fd: int32(g.pipe.Fd()), Events: unix.POLLIN}}
	for wish[0].Revents == 0 {
		_, _ = unix.Poll(wish, -1) // a signal may interrupt it
	}
	return wish[0].Revents&unix.POLLIN != 0
}

// finish lets the tool run to its end.
func (g *gatedTool) finish() error {
	defer g.pipe.Close()
	_, _ = io.Copy(&g.output, struct{ io.Reader }{g.pipe})
	if err := g.cmd.Wait(); err != nil {
		return fmt.Errorf("diskvctl: %w", err)
	}
	return nil
}
