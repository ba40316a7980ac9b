package compat

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// The drivers in java/ are like those of TestLibrariesSeeNoFailoverThroughTheProxy. Each has its own user, with the rights of user add
// and the grants of the manual.

func TestJavaClientsSeeNoFailoverThroughTheProxy(t *testing.T) {
	g := startProxiedGroup(t)
	var apps []*application
	for _, class := range []string{"WithJedis", "WithLettuce", "WithRedisson"} {
		apps = append(apps, g.startJava(t, class, nil, "clients", class))
	}
	g.requireWork(t, apps)
	g.killLeader(t)
	g.requireWork(t, apps)
}

func TestSpringKeepsSessionsAndCachesThroughTheProxy(t *testing.T) {
	manual := section(t, "docs/connecting.md", "Java and Spring")
	properties := regexp.MustCompile("(?s)```properties\n(.*?)```").FindStringSubmatch(manual)[1]
	shop := []string{"shop.Shop", "--server.address=127.0.0.1", "--server.port=0"}
	for _, sessions := range []string{"default", "indexed"} {
		t.Run(sessions, func(t *testing.T) {
			g := startProxiedGroup(t)
			require.NoError(t, os.WriteFile(g.dir+"/application.properties", []byte(properties), 0o600))
			grants, args := grantsFor(t, "Spring Cache"), shop
			if sessions == "indexed" {
				events := regexp.MustCompile(`CONFIG SET (\S+) (\S+)\n`).FindStringSubmatch(manual)
				require.NoError(t, g.operator.ConfigSet(t.Context(), events[1], events[2]).Err())
				grants = append(grants, grantsFor(t, "Spring Session, indexed")...)
				args = slices.Concat(shop, []string{"--spring.session.data.redis.repository-type=indexed"})
			}
			apps := []*application{g.startJava(t, "shop", grants, "spring", args...)}
			g.requireWork(t, apps)
			g.killLeader(t)
			g.requireWork(t, apps)
		})
	}
}

// grantsFor returns the rules that the manual names for a feature of a framework.
func grantsFor(t *testing.T, feature string) []string {
	t.Helper()
	row := regexp.MustCompile(`(?m)^\| ` + feature + " \\| `(.*?)`").FindStringSubmatch(section(t, "docs/security.md", "Users"))
	require.NotNil(t, row, "docs/security.md names no grant for %s", feature)
	return strings.Fields(strings.ReplaceAll(row[1], `\|`, "|"))
}

// startJava adds a user, and runs a class from a folder of java/ with that login. It waits for the first number, because a JVM that
// starts would take the CPU from the others.
func (g *proxiedGroup) startJava(t *testing.T, user string, grants []string, folder string, args ...string) *application {
	t.Helper()
	g.ctl(t, "user add", user, g.dir+"/"+user+"-password")
	require.NoError(t, g.operator.ACLSetUser(t.Context(), user, grants...).Err())
	variables := []string{"REDIS_URL=" + g.url(user, g.readPassword(t, user+"-password")), "KEY=numbers:" + user}
	dir := built("java/" + folder)
	java := []string{"java", "-enableassertions", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.io.tmpdir=" + g.dir, "-cp", dir + "/classes:" + dir + "/lib/*"}
	app := &application{name: user, Child: g.spawn(t, user, variables, slices.Concat(java, args)...)}
	for ctx := patiently(t); app.acknowledged() == 0; {
		require.True(t, app.Running(), "%s has ended: %s", user, app.Output())
		require.True(t, process.Sleep(ctx, 50*time.Millisecond), "%s has stored no number: %s", user, app.Output())
	}
	return app
}
