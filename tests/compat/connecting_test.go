package compat

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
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

	"diskv/internal/sys/certs"
	"diskv/tests/support/process"
)

// application is code of docs/connecting.md or testdata/connecting/libraries.md, followed by a driver from testdata/connecting. The driver adds
// the numbers from 0 on to the set $KEY, directly or through jobs. It prints a line for each
// acknowledgement, and ends at the first error.
type application struct {
	name     string
	headings []string
	driver   string
	command  []string // gets the file with the code
	inFlight int      // jobs that the library loses or delays when their fetch gets no reply

	*process.Child
}

func TestConfigurationsOfTheManualSurviveAFailover(t *testing.T) {
	apps := []*application{
		{name: "go-redis", headings: []string{"go-redis"}, driver: "driver.go"},
		{name: "redis-py", headings: []string{"redis-py"}, driver: "client.py", command: []string{python}},
		{name: "ioredis", headings: []string{"ioredis"}, driver: "client.mjs", command: []string{"node"}},
		{name: "node-redis", headings: []string{"node-redis"}, driver: "client.mjs", command: []string{"node"}},
		{name: "sidekiq", headings: []string{"Sidekiq"}, driver: "jobs.rb", command: []string{"sidekiq", "-c", "1", "-r"}, inFlight: 1},
		{name: "celery", headings: []string{"redis-py", "Celery"}, driver: "jobs.py", command: []string{python}, inFlight: 1},
		{name: "bullmq", headings: []string{"ioredis", "BullMQ"}, driver: "jobs.mjs", command: []string{"node"}, inFlight: 1},
	}
	g := startProductionGroup(t, steady)
	g.linkModules(t)
	for _, app := range apps {
		app.start(t, g)
	}
	survivor := g.dial(t, g.subnet+"3")
	requireWrites(t, survivor, apps)

	g.ctl(t, "leader move 0")
	g.members[0].Kill() // the leader is also each client's first sentinel, and never returns
	requireWrites(t, survivor, apps)
}

// requireWrites waits until each application has had ten further writes acknowledged, and the group has all so far.
func requireWrites(t *testing.T, db *redis.Client, apps []*application) {
	t.Helper()
	ctx, begun := patiently(t), time.Now()
	goals := make(map[*application]int)
	for _, app := range apps {
		goals[app] = app.acknowledged() + 10
	}
	for len(goals) > 0 {
		inTime := process.Sleep(ctx, 100*time.Millisecond)
		for app, goal := range goals {
			if !inTime || !app.Running() {
				t.Errorf("%s has not stored the first %d numbers, but %v:\n%s", app.name, goal, db.SMembers(t.Context(), "numbers:"+app.name).Val(), app.Output())
				delete(goals, app)
				continue
			}
			stored, missing := db.SMembers(ctx, "numbers:"+app.name).Val(), 0
			for n := range goal {
				if !slices.Contains(stored, strconv.Itoa(n)) {
					missing++
				}
			}
			if app.acknowledged() >= goal && missing <= app.inFlight {
				t.Logf("%s after %v", app.name, time.Since(begun).Round(100*time.Millisecond))
				delete(goals, app)
			}
		}
	}
}

func (a *application) acknowledged() int { return strings.Count(a.Output(), "acknowledged ") }

// start runs the code of the page. Only the subnet of its addresses changes.
func (a *application) start(t *testing.T, g *productionGroup) {
	t.Helper()
	var code string
	for _, heading := range a.headings {
		page := "tests/compat/testdata/connecting/libraries.md"
		if heading == "ioredis" {
			page, heading = "docs/connecting.md", "Sentinel mode"
		}
		block := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindStringSubmatch(section(t, page, heading))
		require.NotNil(t, block, heading)
		code += strings.ReplaceAll(block[1], "10.0.0.", g.subnet)
	}
	driver, err := os.ReadFile("testdata/connecting/" + a.driver)
	require.NoError(t, err)
	file := filepath.Join(g.dir, "use-"+a.name+filepath.Ext(a.driver))
	if a.command == nil {
		file = buildGo(t, "package main\n"+code, string(driver))
	} else {
		require.NoError(t, os.WriteFile(file, append([]byte(code), driver...), 0o600))
	}
	a.Child = g.spawn(t, a.name, []string{"KEY=numbers:" + a.name, "REDIS_PASSWORD=" + g.password}, slices.Concat(a.command, []string{file})...)
}

// buildGo compiles source files with the dependencies of this module, and returns the program.
func buildGo(t *testing.T, sources ...string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "program")
	args := []string{"build", "-o", binary}
	for i, source := range sources {
		file := fmt.Sprint(binary, i, ".go")
		require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
		args = append(args, file)
	}
	out, err := exec.Command("go", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}

// productionGroup runs on the files of diskvctl setup, at three loopback addresses of its own. Member 0 leads.
type productionGroup struct {
	dir      string
	subnet   string // the hosts without their last number
	password string // of the user app
	programs process.Programs
	members  []*process.Child
}

func startProductionGroup(t *testing.T, flags ...string) *productionGroup {
	t.Helper()
	programs, err := process.BuildPrograms(t.TempDir())
	require.NoError(t, err)
	g := &productionGroup{dir: t.TempDir(), subnet: fmt.Sprintf("127.74.%d.", rand.IntN(256)), programs: programs}
	hosts := []string{g.subnet + "1", g.subnet + "2", g.subnet + "3"}
	_, err = programs.Run(t.Context(), "diskvctl setup create", g.dir, strings.Join(hosts, ","))
	require.NoError(t, err)
	for _, host := range hosts {
		own := filepath.Join(g.dir, "members", host)
		settings, err := os.ReadFile(own + "/diskv.env")
		require.NoError(t, err)
		moved := strings.NewReplacer("/etc/diskv/member", own+"/member", "/etc/diskv", g.dir).Replace(string(settings))
		variables := regexp.MustCompile(`(?m)^DISKV_.*`).FindAllString(moved, -1)
		g.members = append(g.members, g.spawn(t, host, variables, append([]string{programs.Server(), "--dir", own + "/data"}, flags...)...))
	}
	g.ctl(t, "init", hosts[0]+":7379")
	g.ctl(t, "user add app", g.dir+"/app-password")
	g.ctl(t, "member priority 0 1")
	g.password = g.readPassword(t, "app-password")
	return g
}

func (g *productionGroup) readPassword(t *testing.T, file string) string {
	t.Helper()
	password, err := os.ReadFile(filepath.Join(g.dir, file))
	require.NoError(t, err)
	return strings.TrimSpace(string(password))
}

// linkModules lets programs in the group's directory import the libraries of Node.js.
func (g *productionGroup) linkModules(t *testing.T) {
	t.Helper()
	modules, err := filepath.Abs("node/node_modules")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(modules, filepath.Join(g.dir, "node_modules")))
}

func (g *productionGroup) ctl(t *testing.T, command string, args ...string) {
	t.Helper()
	variables := []string{"DISKV_ADDR=" + g.subnet + "1:7379", "DISKV_PASSWORD_FILE=" + g.dir + "/password", "DISKV_TLS_CA_FILE=" + g.dir + "/ca.crt"}
	_, err := g.programs.RunWith(t.Context(), variables, "diskvctl --timeout 1m "+command, args...)
	require.NoError(t, err)
}

// spawn runs a program in the group's directory. It and its children end with the test.
func (g *productionGroup) spawn(t *testing.T, name string, variables []string, command ...string) *process.Child {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = g.dir
	cmd.Env = append(os.Environ(), variables...)
	child, err := process.Spawn(cmd, filepath.Join(g.dir, name+".log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = syscall.Kill(-child.PID(), syscall.SIGKILL)
		child.Kill()
	})
	return child
}

func (g *productionGroup) dial(t *testing.T, host string) *redis.Client {
	t.Helper()
	config, err := certs.Files{CA: g.dir + "/ca.crt"}.Load()
	require.NoError(t, err)
	db := redis.NewClient(&redis.Options{Addr: host + ":7379", Username: "app", Password: g.password, TLSConfig: config, ReadTimeout: patience})
	t.Cleanup(func() { _ = db.Close() })
	return db
}
