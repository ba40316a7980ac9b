package compat

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

const movePassword = "a-password-of-all-servers"

// The test runs the commands of docs/migration.md while an application writes. Only the addresses and
// the directories differ from the page.
func TestMigrationGuideLosesNoWrite(t *testing.T) {
	m := newMove(t)
	m.startRedis()
	app := m.startApplication()
	app.awaitWrites(t, m.host(1))

	blocks := commandBlocks(section(t, "docs/migration.md", "1. Start diskv"))
	require.Len(t, blocks, 2)
	members := map[string]*process.Child{}
	start := func(host string) {
		members[host] = m.spawn(host, "ADDRESS="+host+"\n"+strings.Replace(blocks[0], "\ndiskvd ", "\nexec diskvd ", 1))
	}
	killLeader := func() {
		leader, _, _ := strings.Cut(m.run(`until diskv INFO diskv | sed -n 's/^leader_address://p' | grep :; do sleep 0.1; done`), ":")
		members[leader].Kill()
		start(leader)
		m.run(`for host in $MEMBERS; do until redis-cli -h $host -p 7379 DBSIZE; do sleep 0.1; done; done`)
	}
	for n := 11; n <= 13; n++ {
		start(m.host(n))
	}
	m.run(blocks[1])
	m.step("2. Check the data")
	m.step("3. Follow Redis")
	killLeader()
	app.awaitWrites(t, m.host(1))

	m.step("4. Switch")
	app.awaitWrites(t, m.host(11))
	app.requireAllAt(t, m.host(12)+":7379")
	m.step("5. Keep the way back open")
	killLeader()
	app.awaitWrites(t, m.host(11))

	m.step("6. Go back")
	app.awaitWrites(t, m.host(1))
	app.requireAllAt(t, m.host(1)+":6379")
}

// move has the machines of the guide, as loopback addresses and directories.
type move struct {
	t        *testing.T
	dir      string
	network  string // the first three numbers of all addresses
	programs process.Programs
	preamble string
}

func newMove(t *testing.T) *move {
	t.Helper()
	m := &move{t: t, dir: t.TempDir(), network: fmt.Sprintf("127.74.%d.", rand.IntN(256))}
	var err error
	m.programs, err = process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	page, err := os.ReadFile("../../docs/migration.md")
	require.NoError(t, err)
	m.preamble = commandBlocks(string(page))[0] + `
		redis-cli() { command redis-cli -e "$@"; }
		repoint() { echo "$@" > hosts.new; mv hosts.new hosts; }
		PRIMARY=$(cat primary 2>/dev/null || true); trap 'echo $PRIMARY > primary' EXIT
	`
	m.write("password", movePassword+"\n")
	m.write("etc/diskv/secret", strings.Repeat("5e", 32)+"\n")
	return m
}

func (m *move) host(n int) string { return m.network + strconv.Itoa(n) }

func (m *move) write(name, text string) {
	path := filepath.Join(m.dir, name)
	require.NoError(m.t, os.MkdirAll(filepath.Dir(path), 0o750))
	require.NoError(m.t, os.WriteFile(path, []byte(text), 0o600))
}

// spawn starts a script in the directory of a machine.
func (m *move) spawn(machine, script string) *process.Child {
	dir := filepath.Join(m.dir, machine)
	require.NoError(m.t, os.MkdirAll(dir, 0o750))
	script = strings.NewReplacer("10.0.0.", m.network, "/etc/", m.dir+"/etc/", "/var/lib/", dir+"/").Replace(script)
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+string(m.programs)+":"+os.Getenv("PATH"), "DISKV_ELECTION_TIMEOUT=1s")
	child, err := process.Spawn(cmd, filepath.Join(m.t.TempDir(), "output"))
	require.NoError(m.t, err)
	m.t.Cleanup(func() {
		if child.Running() {
			_ = syscall.Kill(-child.PID(), syscall.SIGKILL)
		}
		if child.Kill(); m.t.Failed() {
			m.t.Logf("%s\n%s", machine, child.Tail())
		}
	})
	return child
}

// run runs a script on the operator's machine, and returns its output.
func (m *move) run(script string) string {
	m.t.Helper()
	shell := m.spawn("", m.preamble+script)
	status, err := shell.Wait(patiently(m.t))
	require.NoError(m.t, err, "%s\n%s", script, shell.Output())
	require.Zero(m.t, status, "%s\n%s", script, shell.Output())
	return shell.Output()
}

func (m *move) step(heading string) {
	m.t.Helper()
	m.run(strings.Join(commandBlocks(section(m.t, "docs/migration.md", heading)), ""))
}

// startRedis starts a primary with some data, a replica and three Sentinels.
func (m *move) startRedis() {
	const login = "requirepass " + movePassword + "\n"
	const settings = login + "masterauth " + movePassword + "\nsave 3600 1\nrepl-diskless-sync-delay 0\nmaxmemory-policy noeviction\n"
	serve := func(machine string, n int, config, more string) {
		m.write(machine+"/server.conf", config)
		// Each server dials from its own address, so that the others find it there.
		m.spawn(machine, fmt.Sprintf("exec %s server.conf %s --bind %s --bind-source-addr %[3]s", redis7.program("redis-server"), more, m.host(n)))
	}
	m.write("etc/redis/redis.conf", "bind "+m.host(1)+"\nport 6379\n"+settings)
	serve("primary-machine", 1, settings, "")
	serve("replica-machine", 2, settings+"replicaof "+m.host(1)+" 6379\n", "")
	for n := 1; n <= 3; n++ {
		watch := fmt.Sprintf("sentinel monitor mymaster %s 6379 2\nsentinel auth-pass mymaster %s\n", m.host(1), movePassword)
		serve("sentinel-"+strconv.Itoa(n), n, login+watch, "--sentinel")
	}
	m.run(`for host in $SENTINELS; do until redis-cli -h $host -p 26379 PING; do sleep 0.1; done; done
		PRIMARY=$(primary); until redis PING; do sleep 0.1; done
		redis EVAL "for i = 1, 5000 do
			redis.call('SET', 'string:' .. i, i, 'EX', 3600); redis.call('HSET', 'hash:' .. i % 50, i, i); redis.call('SADD', 'set', i)
			redis.call('ZADD', 'board', i / 7, i); redis.call('XADD', 'stream', '*', 'n', i)
		end" 0
		repoint $SENTINELS`)
}

// application appends numbers to a list through the Sentinels in a file.
type application struct {
	mu           sync.Mutex
	acknowledged []string
	through      string // the first Sentinel host of the last acknowledged write
}

func (m *move) startApplication() *application {
	app := &application{}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; {
			n = app.write(ctx, filepath.Join(m.dir, "hosts"), n)
		}
	})
	m.t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return app
}

// write appends the numbers after n until the file changes, and returns the last one.
func (a *application) write(ctx context.Context, file string, n int) int {
	read := func() []string {
		text, _ := os.ReadFile(file) // repoint has written it
		return strings.Fields(string(text))
	}
	hosts := read()
	o := &redis.FailoverOptions{MasterName: "mymaster", Password: movePassword, SentinelPassword: movePassword, MaxRetries: -1}
	for _, host := range hosts {
		o.SentinelAddrs = append(o.SentinelAddrs, host+":26379")
	}
	c := redis.NewFailoverClient(o)
	defer c.Close()
	for pace := time.Tick(time.Millisecond); ctx.Err() == nil && slices.Equal(hosts, read()); <-pace {
		n++
		if c.RPush(ctx, "orders", n).Err() == nil {
			a.mu.Lock()
			a.acknowledged, a.through = append(a.acknowledged, strconv.Itoa(n)), hosts[0]
			a.mu.Unlock()
		}
	}
	return n
}

func (a *application) state() (acknowledged []string, through string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acknowledged, a.through
}

// awaitWrites waits for further writes through a set of Sentinels.
func (a *application) awaitWrites(t *testing.T, firstSentinel string) {
	t.Helper()
	before, _ := a.state()
	require.Eventually(t, func() bool {
		now, through := a.state()
		return through == firstSentinel && len(now) >= len(before)+100
	}, patience, 10*time.Millisecond)
}

// requireAllAt requires each acknowledged write at a server, once and in order, beside the first data.
func (a *application) requireAllAt(t *testing.T, addr string) {
	t.Helper()
	want, _ := a.state()
	c := redis.NewClient(&redis.Options{Addr: addr, Password: movePassword})
	defer c.Close()
	got, err := c.LRange(t.Context(), "orders", 0, -1).Result()
	require.NoError(t, err)
	wanted := make(map[string]bool)
	for _, n := range want {
		wanted[n] = true
	}
	require.Equal(t, want, slices.DeleteFunc(got, func(n string) bool { return !wanted[n] }))
	require.EqualValues(t, 5000+50+3+1, c.DBSize(t.Context()).Val())
}
