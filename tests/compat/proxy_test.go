package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// Each driver in testdata/proxy gives its library nothing but a URL. It appends the numbers from 0 on to the list $KEY, directly
// or through jobs, so a repeated write or job would show.
func TestLibrariesSeeNoFailoverThroughTheProxy(t *testing.T) {
	apps := []*application{
		{name: "go-redis", driver: "driver.go"},
		{name: "redis-py", driver: "client.py", command: []string{python}},
		{name: "ioredis", driver: "client.mjs", command: []string{"node"}},
		{name: "sidekiq", driver: "jobs.rb", command: []string{"sidekiq", "-c", "2", "-r"}},
		{name: "celery", driver: "jobs.py", command: []string{python}},
		{name: "rq", driver: "jobs_rq.py", command: []string{python}},
		{name: "bullmq", driver: "jobs.mjs", command: []string{"node"}},
	}
	g := startProxiedGroup(t)
	g.linkModules(t)
	for _, app := range apps {
		app.startDriver(t, g.productionGroup, "REDIS_URL="+g.url("app", g.password))
	}
	g.requireWork(t, apps)

	frozen := g.members[g.used()]
	require.NoError(t, frozen.Signal(syscall.SIGSTOP))
	g.requireWork(t, apps)
	require.NoError(t, frozen.Signal(syscall.SIGCONT)) // it still has their commands, and their blocked pops
	g.requireWork(t, apps)

	g.killLeader(t)
	g.requireWork(t, apps)
}

// proxiedGroup is a group behind the proxy of the manual.
type proxiedGroup struct {
	*productionGroup

	proxy    *process.Child
	operator *redis.Client // the default user, at the proxy
}

// startProxiedGroup keeps the default election timeout, on which the default timeouts of libraries depend.
func startProxiedGroup(t *testing.T) *proxiedGroup {
	t.Helper()
	g := &proxiedGroup{productionGroup: startProductionGroup(t)}
	command := regexp.MustCompile(`(?m)^\$ diskvd (proxy .*)`).FindStringSubmatch(section(t, "docs/connecting.md", "The proxy"))[1]
	words := strings.Fields(strings.ReplaceAll(command, "10.0.0.", g.subnet) + " --listen " + g.address())
	g.proxy = g.spawn(t, "proxy", nil, append([]string{g.programs.Server()}, words...)...)
	require.Eventually(t, func() bool { return g.used() >= 0 }, patience, 10*time.Millisecond)
	g.operator = redis.NewClient(&redis.Options{Addr: g.address(), Password: g.readPassword(t, "password"), ReadTimeout: patience})
	t.Cleanup(func() { _ = g.operator.Close() })
	return g
}

func (g *proxiedGroup) address() string { return g.subnet + "9:6379" }

func (g *proxiedGroup) url(user, password string) string {
	return "redis://" + user + ":" + password + "@" + g.address()
}

// used returns the index of the member that the proxy uses, or -1.
func (g *proxiedGroup) used() int {
	all := regexp.MustCompile(`"using a member" address=([\d.]+)`).FindAllStringSubmatch(g.proxy.Output(), -1)
	if len(all) == 0 {
		return -1
	}
	return slices.Index([]string{g.subnet + "1", g.subnet + "2", g.subnet + "3"}, all[len(all)-1][1])
}

// killLeader makes the member that the proxy uses the leader, and kills it.
func (g *proxiedGroup) killLeader(t *testing.T) {
	t.Helper()
	g.ctl(t, "member priority 0 0")
	used := g.used()
	g.ctl(t, "leader move", strconv.Itoa(used))
	g.members[used].Kill()
}

// requireWork is like requireEachNumberOnce. It also requires that no library has hidden a lack of rights.
func (g *proxiedGroup) requireWork(t *testing.T, apps []*application) {
	t.Helper()
	requireEachNumberOnce(t, g.operator, apps)
	denied, err := g.operator.Do(t.Context(), "ACL", "LOG").Slice()
	require.NoError(t, err)
	require.Empty(t, denied)
}

// startDriver runs the driver of an application in the directory of a group.
func (a *application) startDriver(t *testing.T, g *productionGroup, variables ...string) {
	t.Helper()
	driver, err := os.ReadFile("testdata/proxy/" + a.driver)
	require.NoError(t, err)
	file := filepath.Join(g.dir, "use-"+a.name+filepath.Ext(a.driver))
	if a.command == nil {
		file = buildGo(t, string(driver))
	} else {
		require.NoError(t, os.WriteFile(file, driver, 0o600))
	}
	a.Child = g.spawn(t, a.name, append(variables, "KEY=numbers:"+a.name), slices.Concat(a.command, []string{file})...)
}

// requireEachNumberOnce waits until each application has had further writes acknowledged, and its list has each of them once.
func requireEachNumberOnce(t *testing.T, db *redis.Client, apps []*application) {
	t.Helper()
	ctx := patiently(t)
	goals := make([]int, len(apps))
	for i, app := range apps {
		goals[i] = app.acknowledged() + 20
	}
	for i, app := range apps {
		for missing := true; missing; {
			stored, err := db.LRange(t.Context(), "numbers:"+app.name, 0, -1).Result()
			require.NoError(t, err)
			seen := make(map[string]bool)
			for _, n := range stored {
				require.False(t, seen[n], "%s has stored %s twice", app.name, n)
				seen[n] = true
			}
			missing = false
			for n := range goals[i] {
				missing = missing || !seen[strconv.Itoa(n)]
			}
			require.NotRegexp(t, `(?i)error|exception|lost|reconnect`, strings.ReplaceAll(app.Output(), "acknowledged ", ""), app.name)
			require.True(t, app.Running(), "%s has ended: %s", app.name, app.Tail())
			require.True(t, !missing || process.Sleep(ctx, 100*time.Millisecond), "%s lacks some of %d numbers: %v\n%s", app.name, goals[i], stored, app.Tail())
		}
	}
}
