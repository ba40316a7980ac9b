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
		{name: "redis-py-4", driver: "client.py", command: []string{"/usr/bin/python3"}},
		{name: "redis-py-7", driver: "client.py", command: []string{os.Getenv("REDISVL_DIR") + "/bin/python"}},
		{name: "ioredis", driver: "client.mjs", command: []string{"node"}},
		{name: "sidekiq", driver: "jobs.rb", command: []string{"sidekiq", "-c", "2", "-r"}},
		{name: "celery", driver: "jobs.py", command: []string{"/usr/bin/python3"}},
		{name: "bullmq", driver: "jobs.mjs", command: []string{"node"}},
	}
	g := startProductionGroup(t) // with the default election timeout, on which the default timeouts of libraries depend
	g.linkModules(t)
	hosts, address := []string{g.subnet + "1", g.subnet + "2", g.subnet + "3"}, g.subnet+"9:6379"
	command := regexp.MustCompile(`(?m)^\$ diskvd (proxy .*)`).FindStringSubmatch(section(t, "docs/connecting.md", "The proxy"))[1]
	words := strings.Fields(strings.ReplaceAll(command, "10.0.0.", g.subnet) + " --listen " + address)
	proxy := g.spawn(t, "proxy", nil, append([]string{g.programs.Server()}, words...)...)
	used := func() int {
		all := regexp.MustCompile(`"using a member" address=([\d.]+)`).FindAllStringSubmatch(proxy.Output(), -1)
		if len(all) == 0 {
			return -1
		}
		return slices.Index(hosts, all[len(all)-1][1])
	}
	require.Eventually(t, func() bool { return used() >= 0 }, patience, 10*time.Millisecond)

	url := "redis://app:" + g.password + "@" + address
	for _, app := range apps {
		app.startDriver(t, g, "REDIS_URL="+url)
	}
	db := redis.NewClient(&redis.Options{Addr: address, Username: "app", Password: g.password, ReadTimeout: patience})
	defer db.Close()
	requireEachNumberOnce(t, db, apps)

	frozen := g.members[used()]
	require.NoError(t, frozen.Signal(syscall.SIGSTOP))
	requireEachNumberOnce(t, db, apps)
	require.NoError(t, frozen.Signal(syscall.SIGCONT)) // it still has their commands, and their blocked pops
	requireEachNumberOnce(t, db, apps)

	g.ctl(t, "member priority 0 0")
	g.ctl(t, "leader move", strconv.Itoa(used()))
	g.members[used()].Kill()
	requireEachNumberOnce(t, db, apps)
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
			require.NotRegexp(t, `(?i)error|lost|reconnect`, strings.ReplaceAll(app.Output(), "acknowledged ", ""), app.name)
			require.True(t, app.Running(), "%s has ended: %s", app.name, app.Tail())
			require.True(t, !missing || process.Sleep(ctx, 100*time.Millisecond), "%s lacks some of %d numbers: %v\n%s", app.name, goals[i], stored, app.Tail())
		}
	}
}
