package compat

import (
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// longestTimeout is that of rueidis. PHP waits for a minute unless its ini file says otherwise, and Socket.IO for ever.
const longestTimeout = 10 * time.Second

// These libraries time out and repeat commands, track keys, or subscribe. Their drivers are like those of
// TestLibrariesSeeNoFailoverThroughTheProxy, but go on after an error.
func TestImpatientLibrariesOutlastEachFaultThroughTheProxy(t *testing.T) {
	apps := []*application{
		{name: "redis-rb", driver: "queue.rb", command: []string{"ruby"}},
		{name: "rueidis", driver: "queue.go"},
		{name: "phpredis", driver: "queue.php", command: []string{"php", "-d", "default_socket_timeout=5"}},
		{name: "redis-py", driver: "queue.py", command: []string{python}},
		{name: "socket-io", driver: "broadcast.mjs", command: []string{"node"}},
	}
	g := process.StartGroup(t, process.Options{Network: process.Proxies})
	proxy, err := g.StartSidecar(patiently(t))
	require.NoError(t, err)
	t.Cleanup(proxy.Kill)
	sender := g.Members[2] // an unanswered PUBLISH may be lost, so this member only freezes
	programs := &productionGroup{dir: t.TempDir()}
	programs.linkModules(t)
	for _, app := range apps {
		app.startDriver(t, programs, "REDIS_URL=redis://"+proxy.Addr, "SENDER_URL=redis://"+sender.Addr)
	}
	db := redis.NewClient(&redis.Options{Addr: proxy.Addr, ReadTimeout: patience})
	defer db.Close()
	requireEachNumberOnce(t, db, apps)

	used := func() *process.Member {
		all := regexp.MustCompile(`"using a member" address=(\S+)`).FindAllStringSubmatch(proxy.Output(), -1)
		return g.Members[slices.Index(g.Public, all[len(all)-1][1])]
	}
	outlast := func(begin, end func(*process.Member) error) {
		m := used()
		require.NoError(t, begin(m))
		require.Eventually(t, func() bool { return used() != m }, patience, 10*time.Millisecond)
		if m != sender {
			requireEachNumberOnce(t, db, apps)
		}
		require.NoError(t, end(m))
		require.NoError(t, g.Ready(patiently(t)))
		requireEachNumberOnce(t, db, apps)
	}
	freeze := func() { outlast((*process.Member).Pause, (*process.Member).Resume) }
	leaveSender := func() {
		for used() == sender {
			freeze()
		}
	}
	links := func(c process.Condition) func(*process.Member) error {
		return func(m *process.Member) error { return g.SetLinks([]int{m.Index}, c, c) }
	}
	kill := func(m *process.Member) error {
		m.Kill()
		return nil
	}
	freeze()
	leaveSender()
	outlast(links(process.Condition{Cut: true}), links(process.Condition{}))
	leaveSender()
	outlast(kill, func(m *process.Member) error { return m.Start() })
	require.NotContains(t, proxy.Output(), "missed messages")

	restartAll(t, g, apps)
	requireNoNumberTwice(t, db, apps)
	require.Contains(t, proxy.Output(), "missed messages")
}

// restartAll lets each library time out. A write that has reached the leader may run beside its retry, so none is under way at first.
func restartAll(t *testing.T, g *process.Group, apps []*application) {
	t.Helper()
	signalAll := func(s syscall.Signal) {
		for _, app := range apps {
			require.NoError(t, app.Signal(s))
		}
	}
	signalAll(syscall.SIGSTOP)
	time.Sleep(time.Second)
	g.Kill()
	signalAll(syscall.SIGCONT)
	time.Sleep(longestTimeout + 2*time.Second)
	require.NoError(t, g.Start())
	require.NoError(t, g.Ready(patiently(t)))
}

// requireNoNumberTwice waits until each application stores further numbers, and requires that none exists twice.
func requireNoNumberTwice(t *testing.T, db *redis.Client, apps []*application) {
	t.Helper()
	for _, app := range apps {
		key := "numbers:" + app.name
		goal := db.LLen(t.Context(), key).Val() + 20
		require.Eventually(t, func() bool { return db.LLen(t.Context(), key).Val() >= goal }, patience, 50*time.Millisecond, "%s: %s", app.name, app.Tail())
		stored, err := db.LRange(t.Context(), key, 0, -1).Result()
		require.NoError(t, err)
		slices.Sort(stored)
		require.Len(t, slices.Compact(slices.Clone(stored)), len(stored), "%s has stored a number twice", app.name)
	}
}
