package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/conf"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func directives(t *testing.T, content string) func(*server.Options) {
	t.Helper()
	all, err := conf.Parse("conf", content)
	require.NoError(t, err)
	return func(o *server.Options) { o.Directives, o.ClusterSecret = all, "the secret of the members" }
}

// admitted returns a connection of a member that has given the group its files.
func (g *group) admitted(i int, login string) *conn {
	g.t.Helper()
	var c *conn
	require.Eventually(g.t, func() bool {
		c = g.dial(i)
		return c.do(login) == "OK" && c.do("ACL WHOAMI") == `"default"`
	}, patience, 10*time.Millisecond)
	return c
}

func TestGroupGetsOnlyTheChangesOfAFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const first = "requirepass one\nlfu-log-factor 1\ncommand-time-limit 9000\nlfu-decay-time 5\nuser ada on >a ~* +get\nuser bob on >b\n"
		g := startGroup(t, 3, directives(t, first))
		restart := func(content string) {
			g.stop(1)
			directives(t, content)(&g.Options[1])
			g.start(1)
		}
		for i := range 3 {
			g.admitted(i, "AUTH one")
		}
		c := g.admitted(0, "AUTH one")
		require.Equal(t, `["command-time-limit" "9000"]`, c.do("CONFIG GET command-time-limit"), "it needs the level of a new group")
		require.Equal(t, []string{`["ada" "bob" "default"]`, "OK", "1", "OK"},
			c.pipeline("ACL USERS", "CONFIG SET lfu-log-factor 2", "ACL DELUSER ada", "ACL SETUSER eve"))

		restart(first)
		c = g.admitted(1, "AUTH one")
		g.awaitLog(1, "lfu-log-factor user:ada")
		require.Equal(t, []string{`["bob" "default" "eve"]`, `["lfu-log-factor" "2"]`}, c.pipeline("ACL USERS", "CONFIG GET lfu-log-factor"))

		const second = "requirepass two\nlfu-log-factor 3\nuser eve on\n"
		restart(second)
		c = g.admitted(1, "AUTH two")
		require.Equal(t, []string{`["default" "eve"]`, `["lfu-decay-time" "1" "lfu-log-factor" "3"]`}, c.pipeline("ACL USERS", "CONFIG GET lfu-*"))

		g.awaitLog(1, `deleted a user of the group" group=1 member=1 user=bob`)
		g.awaitLog(1, "setting=lfu-decay-time value=1")
		g.awaitLog(1, "setting=lfu-log-factor value=3")

		g.stop(2)
		require.NoError(t, os.RemoveAll(g.Options[2].Dir))
		g.Options[2].Bootstrap = false
		g.start(2)
		require.Equal(t, `["default" "eve"]`, g.admitted(2, "AUTH two").do("ACL USERS"), "the old file of a lost disk changes nothing")
	})
}

func TestFileRestrictsAMemberBeforeItsGroupExists(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, directives(t, "user default off\nuser root on >r +@all"))
		g.start(0)
		require.Equal(t, []string{"-NOAUTH Authentication required.", "OK", "PONG"}, g.dial(0).pipeline("PING", "AUTH root r", "PING"))
	})
}

func TestNopassInAFileKeepsThePassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users.acl")
		require.NoError(t, os.WriteFile(path, []byte("user default on nopass ~* +@all"), 0o600))
		g := startGroup(t, 1, directives(t, "requirepass one"), func(o *server.Options) { o.ACLFile = path })
		require.Equal(t, []string{"OK", "OK"}, g.admitted(0, "AUTH one").pipeline("CONFIG SET requirepass two", "ACL LOAD"))
		for _, content := range []string{"requirepass one", "hz 1"} {
			g.stop(0)
			require.NoError(t, os.WriteFile(path, []byte("user default on nopass +@all ~"+content[:1]), 0o600))
			directives(t, content)(&g.Options[0])
			g.start(0)
			g.admitted(0, "AUTH two")
			require.Contains(t, g.dial(0).do("AUTH one"), "WRONGPASS")
		}
	})
}

func TestACLFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users.acl")
		write := func(content string) { require.NoError(t, os.WriteFile(path, []byte(content), 0o600)) }
		const ada = "user ada on nopass ~* resetchannels db=0,2 +@all -module -@json -ft.search -cluster|flushslot (~a resetchannels -@all +get)"
		write("\ufeff# ours\r\n" + strings.Replace(ada, "on", "ON sanitize-payload", 1) + "\r\nuser bob on >b +ping\r\n")
		g := startGroup(t, 1, func(o *server.Options) { o.ACLFile = path })
		c, a, b := g.dial(0), g.dial(0), g.dial(0)
		require.Equal(t, []string{"OK", "OK"}, []string{a.do("AUTH ada x"), b.do("AUTH bob b")})
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("ACL SETUSER eve", "ACL SAVE"))
		saved, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(saved), ada+"\nuser bob on #3e23e816")

		write(ada + "\nuser bob +gte")
		require.Contains(t, c.do("ACL LOAD"), `users.acl:2: user: rule "+gte": Unknown command`)
		require.Equal(t, "PONG", b.do("PING"))
		write(ada)
		require.Equal(t, []string{"OK", `["ada" "default"]`}, c.pipeline("ACL LOAD", "ACL USERS"))
		b.requireClosed()
		require.Equal(t, "PONG", a.do("PING"))
	})
}

func TestDeletingTheLastUserLineDeletesTheUser(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users.acl")
		write := func(content string) { require.NoError(t, os.WriteFile(path, []byte(content), 0o600)) }
		write("user ada on >a +ping\nuser bob on >b +ping")
		g := startGroup(t, 1, func(o *server.Options) { o.ACLFile = path })
		restart := func(content string) *conn {
			g.stop(0)
			write(content)
			g.start(0)
			g.awaitReady()
			return g.dial(0)
		}
		const all = `["ada" "bob" "default"]`
		require.Equal(t, all, g.dial(0).do("ACL USERS"))
		g.awaitLog(0, "user=bob")

		require.Equal(t, `["default"]`, restart("# generated\n").do("ACL USERS"))
		g.awaitLog(0, `deleted a user of the group" group=1 member=0 user=bob`)

		c := restart("user ada on >a +ping")
		require.Equal(t, `["ada" "default"]`, c.do("ACL USERS"))
		write("")
		require.Equal(t, []string{"OK", `["default"]`}, c.pipeline("ACL LOAD", "ACL USERS"))

		require.Equal(t, all, restart("user ada on >a +ping\nuser bob on >b +ping").do("ACL USERS"))
		g.opts[0].ACLFile = ""
		require.Equal(t, `["default"]`, restart("").do("ACL USERS"), "the file has gone with its last user")
	})
}

func TestUsersStayInTheirDatabases(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const denied = "-NOPERM No permissions to access database"
		g := startGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("ACL SETUSER u on nopass ~* +@all db=1,2", "AUTH u x"))
		for _, line := range []string{"GET k", "WATCH k", "DBSIZE", "SELECT 3", "DISKV.DB 3 GET k", "MOVE k 1", "MIGRATE 127.0.0.1 1 k 0 1"} {
			require.Equal(t, denied, c.do(line), line)
		}
		require.Equal(t, []string{"OK", "QUEUED", "QUEUED", "[OK 1]", "OK", "1"}, c.pipeline("MULTI", "SELECT 1", "INCR k", "EXEC", "WATCH k", "COPY k k DB 2"))
		for _, line := range []string{"FLUSHALL", "SWAPDB 1 0", "COPY k k DB 0", "DISKV.EXEC k 0 2 SELECT 0 2 GET k"} {
			require.Equal(t, denied, c.do(line), line)
		}
		require.Contains(t, c.do("SELECT 16"), "out of range")
		require.Contains(t, c.do("INFO stats"), "acl_access_denied_db:11")
	})
}

func TestFileMayTuneValkey92AndRedis812(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, directives(t, `
			repl-compression no
			repl-compression zstd
			repl-throttling-enabled yes
			rdbcompression lz4
			forkless-infrastructure-enabled yes
			forkless-policy prefer-forkless
			cluster-replica-no-failover if-empty
			cluster-replica-priority 3
			hotkeys-top-k 16
			hotkeys-sampling-percentage 5
			hotkeys-window-seconds 2
			maxclients-reserved 10
			maxmemory-scripts 100mb
			maxmemory-scripts 5%
			priority-preemptive-poll-interval-us 500
			priority-subnets 10.0.0.0/8 ::1/128
			commandlog-reply-larger-than 2mb

			backupdirname "backupdir"
			backup-sealed-ttl 0
			bitmap-default-roaring yes
			cluster-bus-port-protected-mode no
			config-rewrite-source-aware yes
			hash-min-template-entries 4
			hash-max-template-entries 64
			hash-rdb-load-min-template-entries 4
			hash-rdb-load-max-template-entries 64
			hash-rdb-load-template-disassembly-threshold 2
			io-threads-client-types normal replication-compressed
			off-cpu-tracking yes
			preload-file ""
			repl-compression 3
			repl-compression-max-latency 50
			stream-stats yes

			notify-keyspace-events gbpE
			requirepass a`))
		c := g.admitted(0, "AUTH a")
		for name, value := range map[string]string{"notify-keyspace-events": "gE", "maxmemory-scripts": "5%", "repl-compression": "3"} {
			require.Equal(t, fmt.Sprintf("[%q %q]", name, value), c.do("CONFIG GET "+name))
		}
	})
}
