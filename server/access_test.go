package server_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/internal/sys/sockets"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server"
	"diskv/server/redis"
	"diskv/server/transport"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const (
	firstPassword = "sesame-first"
	clusterSecret = transport.Secret("sesame-of-the-members")
	noAuth        = "-NOAUTH Authentication required."
)

func secured(o *server.Options) {
	o.Password, o.ClusterSecret, o.Forward = firstPassword, clusterSecret, true
}

// awaitUsers waits until a member has loaded users that demand a login.
func (g *group) awaitUsers(i int) {
	g.t.Helper()
	require.Eventually(g.t, func() bool {
		c := g.dial(i) // a stranger that asks for long loses its connection
		defer c.Close()
		return c.do("ECHO x") == noAuth
	}, patience, 5*time.Millisecond)
}

func (g *group) logIn(i int, credentials string) *conn {
	g.t.Helper()
	g.awaitUsers(i)
	c := g.dial(i)
	require.Equal(g.t, "OK", c.do("AUTH "+credentials))
	return c
}

// lastWords sends bytes, and returns all bytes until the member closes the connection.
func lastWords(t *testing.T, d *net.Dialer, addr string, request []byte) string {
	t.Helper()
	network, address, err := transport.ParseAddress(addr)
	require.NoError(t, err)
	c, err := sockets.DialWith(t.Context(), d, network, address)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	_, _ = c.Write(request)
	answer, err := io.ReadAll(c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	return string(answer)
}

func (g *group) httpStatus(d *net.Dialer, credentials, path string) int {
	g.t.Helper()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return sockets.DialWith(ctx, d, network, address)
	}
	c := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: patience}
	r, err := c.Get("http://" + credentials + g.nodes[0].HTTPAddr() + path)
	require.NoError(g.t, err)
	defer r.Body.Close()
	return r.StatusCode
}

// requireShut tries every command and each protocol of member 0 without credentials.
func (g *group) requireShut(t *testing.T) {
	t.Helper()
	g.awaitUsers(0)
	c, d, addr := g.dial(0), new(net.Dialer), g.nodes[0].Addr()
	try := func(s *kv.Spec, words ...string) {
		words = append(words, slices.Repeat([]string{"1"}, max(s.Arity, -s.Arity)-len(words))...)
		require.Contains(t, c.args(words...), noAuth[1:], words)
	}
	for _, s := range redis.Commands(&g.opts[0]).All() {
		for _, sub := range s.Subcommands {
			if s.Name != "diskv.routes" || sub.Name != "identity" {
				try(sub, s.Name, sub.Name)
			}
		}
		if (s.Subcommands == nil || s.Arity == -1) && s.Flags&kv.NoAuth == 0 {
			try(s, s.Name)
		}
	}
	require.Contains(t, c.do("DISKV.ROUTES IDENTITY"), "cluster_id", "a client asks before it sends its password")
	require.Equal(t, []string{"RESET", noAuth}, c.pipeline("RESET", "GET k"))
	require.Contains(t, c.do("HELLO 3"), "-NOAUTH")
	require.Contains(t, c.do("AUTH "+string(clusterSecret)), "-WRONGPASS")
	require.Contains(t, lastWords(t, d, addr, []byte("*11\r\n")), "unauthenticated multibulk length")
	require.Contains(t, lastWords(t, d, addr, []byte("*1\r\n$16385\r\n")), "unauthenticated bulk length")

	hello := transport.AppendHello(transport.Hello{Group: g.opts[0].Group, From: 1, Size: 3, Version: transport.Version})
	require.Contains(t, lastWords(t, d, addr, hello), "only members with its secret")
	forged := append([]byte(strings.Repeat("\xfe", 33+64)), hello...)
	require.LessOrEqual(t, len(lastWords(t, d, addr, forged)), 33, "only a challenge")
}

func TestStrangerFindsNoWayIn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, d := steadyGroup(t, 1, secured, func(o *server.Options) { o.Pprof = true }), new(net.Dialer)
		g.requireShut(t)
		admin := g.logIn(0, firstPassword)
		require.Equal(t, "OK", admin.do("ACL SETUSER watcher on >w +info"))
		for _, path := range []string{"/", "/status.json", "/cluster.json", "/charts.json?period=1h", "/metrics", "/debug/pprof/cmdline"} {
			require.Equal(t, http.StatusUnauthorized, g.httpStatus(d, "", path))
			require.Equal(t, http.StatusUnauthorized, g.httpStatus(d, "default:guess@", path))
			require.Equal(t, http.StatusOK, g.httpStatus(d, "default:"+firstPassword+"@", path))
			require.Equal(t, strings.HasPrefix(path, "/debug"), g.httpStatus(d, "watcher:w@", path) != http.StatusOK)
		}
		require.Equal(t, http.StatusOK, g.httpStatus(d, "", "/readyz"))
		for _, line := range []string{"DISKV.FORWARDED", "DISKV.REPORT state", "DISKV.ACL DELUSER watcher", "DISKV.DB 0 DISKV.ACL DELUSER watcher"} {
			require.Contains(t, admin.do(line), "-NOPERM only members")
		}
	})
}

func TestWrappersAreNoWayAroundRules(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured)
		admin := g.logIn(0, firstPassword)
		require.Equal(t, "OK", admin.do("ACL SETUSER ada on >a ~a* &a +@all -select +select|0"))
		c := g.logIn(0, "ada a")
		once := "DISKV.ONCE b " + c.text("DISKV.SESSION") + " 1 "
		for _, line := range []string{
			"GET b", once + "SET b 1", once + "PUBLISH b m", "DISKV.DB 0 GET b", "DISKV.DB 0 PUBLISH b m", "DISKV.DB 1 GET a",
			"DISKV.EXEC a 0 2 GET b", "DISKV.EXEC a 1 0-0 b", "DISKV.WATCH b", "DISKV.SLOT b", "DISKV.RANGE a{t} a{t}z",
			"DISKV.EVICT 1 0 b", "DISKV.FEED seed", "DISKV.MESSAGES publish a m", "DISKV.SETTINGS maxmemory-policy allkeys-lru",
		} {
			for range 5 { // a poller takes the connection
				require.Equal(t, "nil", c.do("DISKV.DB 0 GET a"))
			}
			require.Contains(t, c.do(line), "-NOPERM", line)
		}
		require.Contains(t, c.do("DISKV.AS default GET b"), "unknown command")
		require.Equal(t, "1", c.do("ACL DELUSER ada"))
		c.requireClosed()
	})
}

func TestPasswordsLeaveNoTrace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured)
		c, monitor := g.logIn(0, firstPassword), g.logIn(0, firstPassword)
		require.Equal(t, "OK", monitor.do("MONITOR"))
		c.pipeline("CONFIG SET slowlog-log-slower-than 0", "ACL SETUSER ada >sesame1 >sesame2 <sesame1", "ACL SETUSER ada (>sesame3)",
			"MULTI", "CONFIG SET requirepass sesame4", "AUTH sesame5", "EXEC", "HELLO 2 AUTH default sesame4", "ECHO end")
		for line := ""; !strings.Contains(line, `"end"`); line = show(monitor.message()) {
			require.NotContains(t, line, "sesame")
		}
		require.NotContains(t, fmt.Sprint(c.pipeline("SLOWLOG GET -1", "ACL LOG", "ACL LIST", "CONFIG GET *", "INFO everything")), "sesame")
		g.stop(0)
		require.NotContains(t, g.logs[0].String(), "sesame")
		dir := os.DirFS(g.opts[0].Dir)
		require.NoError(t, fs.WalkDir(dir, ".", func(path string, _ fs.DirEntry, err error) error {
			content, _ := fs.ReadFile(dir, path)
			require.Equal(t, -1, strings.Index(string(content), "sesame"), path)
			return err
		}))

		g.start(0)
		require.Contains(t, g.dial(0).do("AUTH "+firstPassword), "-WRONGPASS", "the first password does not return")
		g.logIn(0, "sesame4")
	})
}

func TestObserversLearnNoSessionsAndNoHashes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured)
		c, monitor := g.logIn(g.leader(), firstPassword), g.logIn(g.leader(), firstPassword)
		session := c.text("DISKV.SESSION")
		require.Equal(t, []string{"OK", "1"}, c.pipeline("CONFIG SET slowlog-log-slower-than 0", "DISKV.ONCE k "+session+" 1 INCR k"))
		require.NotContains(t, c.do("SLOWLOG GET -1"), session, "the id opens the replies of a session")

		require.Equal(t, "OK", monitor.do("MONITOR"))
		require.Equal(t, "OK", g.logIn(g.follower(), firstPassword).do("ACL SETUSER ada >a"))
		c.do("ECHO end")
		for line := ""; !strings.Contains(line, `"end"`); line = show(monitor.message()) {
			require.NotContains(t, line, "#")
		}
	})
}

func TestUsersHoldAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured)
		g.requireShut(t)
		f := g.follower()
		admin := g.logIn(3-f-g.leader(), firstPassword)
		require.Equal(t, "OK", admin.do("ACL SETUSER ada on >a ~a* &news +@all"))
		c, subscriber := g.logIn(f, "ada a"), g.logIn(f, "ada a")
		require.Equal(t, "1", c.do("INCR a"))
		require.Contains(t, c.do("EVAL return(redis.call('incr','b')) 0"), "No permissions to access a key", "the leader learns the user")
		subscriber.do("SUBSCRIBE news")
		admin.do("PUBLISH news hello")
		subscriber.awaitPayload("hello")

		c.pipeline("MULTI", "INCR a")
		require.Equal(t, "OK", admin.do("ACL SETUSER ada resetkeys ~b resetchannels"))
		require.Contains(t, c.do("EXEC"), "[-NOPERM")
		require.Equal(t, "1", c.do("INCR b"))
		subscriber.requireClosed()
		require.Equal(t, []string{"1", "OK"}, admin.pipeline("ACL DELUSER ada", "ACL SETUSER ada on >new +@all"))
		c.requireClosed()

		g.stop(f)
		require.NoError(t, os.RemoveAll(g.opts[f].Dir))
		g.opts[f].Password, g.opts[f].Bootstrap = "", false
		g.start(f)
		early := g.dial(f)
		require.Regexp(t, "^-(LOADING|NOAUTH)", early.do("GET a"))
		g.logIn(f, "ada new")
		require.Equal(t, noAuth, early.do("GET a"))

		leader := g.leader()
		g.stop(leader)
		g.opts[leader].Password, g.opts[leader].ClusterSecret = "", ""
		require.ErrorContains(t, g.tryStart(leader), "--cluster-secret-file")
	})
}

func TestMemberWithoutUsersServesOnlyOperators(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, secured)
		g.start(0)
		c := g.dial(0)
		require.Equal(t, []string{noAuth, "OK", "PONG"}, c.pipeline("INFO", "AUTH "+firstPassword, "PING"))
		for _, reply := range c.pipeline("SUBSCRIBE news", "MONITOR", "GET k", "AUTH ada a") {
			require.Contains(t, reply, "-LOADING")
		}
	})
}

func TestLostDiskDoesNotReviveTheFirstPassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, secured)
		admin := g.logIn(0, firstPassword)
		require.Eventually(t, func() bool { return admin.do("CONFIG SET requirepass second") == "OK" }, patience, 10*time.Millisecond)
		for i := range 3 {
			g.stop(i)
		}
		require.NoError(t, os.RemoveAll(g.opts[0].Dir))
		g.opts[0].Bootstrap = false
		g.start(0)
		early := g.dial(0)
		require.Equal(t, "OK", early.do("AUTH "+firstPassword), "it cannot know yet that its group exists")
		g.start(1) // no majority, so no leader
		require.Eventually(t, func() bool { return strings.HasPrefix(early.do("INFO"), "-LOADING") }, patience, 2*time.Millisecond)
		require.Contains(t, g.dial(0).do("AUTH "+firstPassword), "-LOADING this member lost its disk")
		require.Equal(t, http.StatusUnauthorized, g.httpStatus(new(net.Dialer), "default:"+firstPassword+"@", "/metrics"))
		g.start(2)
		g.logIn(0, "second")
		require.Equal(t, noAuth, early.do("INFO"))
	})
}

func TestSecretChangesOneMemberAtATime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const next = "sesame-of-the-next-year"
		g := startGroup(t, 3, secured)
		for _, secret := range []transport.Secret{clusterSecret + "\n" + next, next + "\r\n" + clusterSecret, next} {
			for i := range 3 {
				g.stop(i)
				g.opts[i].ClusterSecret = secret
				g.start(i)
				g.awaitReady()
				c := g.logIn(i, firstPassword)
				require.Eventually(t, func() bool { return c.do("SET k v") == "OK" }, patience, 10*time.Millisecond)
			}
		}
		require.Error(t, clusterSecret.Prove(t.Context(), rawConn(t, g.Addrs[0]), g.Addrs[0]))
	})
}

func TestPasswordNeedsASecret(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 3)
		for want, change := range map[string]func(*server.Options){
			"needs a cluster secret": func(o *server.Options) { o.Password = firstPassword },
			"at least 16 bytes":      func(o *server.Options) { o.ClusterSecret = "short" },
			"secret needs at least":  func(o *server.Options) { o.ClusterSecret = "\n" + clusterSecret },
			"must have one line":     func(o *server.Options) { o.ClusterSecret = clusterSecret + "\n\n" + clusterSecret },
			"must differ":            func(o *server.Options) { o.ClusterSecret, o.Password = clusterSecret, string(clusterSecret) },
			"needs --password-file": func(o *server.Options) {
				o.ClusterSecret, o.Service, o.Group = clusterSecret, paxos.ServiceShardmaster, 0
			},
		} {
			o := g.opts[0]
			change(&o)
			require.ErrorContains(t, o.Validate(), want)
		}
		g.start(0)
		for _, reply := range g.dial(0).pipeline("CONFIG SET requirepass p", "ACL SETUSER default off", "ACL SETUSER default -get") {
			require.Contains(t, reply, "--cluster-secret-file")
		}
		require.Contains(t, g.dial(0).pipeline("DISKV.FORWARDED", "DISKV.ACL SETUSER default off")[1], "-NOPERM")
	})
}

// outwardIP returns an address of this machine that is no loopback address.
func outwardIP(t *testing.T) net.IP {
	t.Helper()
	if !bubble.Real {
		return net.IPv4(192, 0, 2, 1) // the network in memory lets a client have any address
	}
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && !n.IP.IsLoopback() {
			return n.IP
		}
	}
	t.Skip("this machine has only loopback addresses")
	return nil
}

func TestProtectedModeAdmitsOnlyThisMachine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		remote := net.Dialer{LocalAddr: &net.TCPAddr{IP: outwardIP(t)}}
		g := newGroup(t, 3, func(o *server.Options) { o.Advertise, o.Listen = o.Listen, "127.0.0.1:0" })
		g.start(0)
		addr := g.nodes[0].Addr()
		require.Contains(t, lastWords(t, &remote, addr, []byte("QUIT\r\n")), "-DENIED")
		require.Contains(t, lastWords(t, &remote, addr, transport.AppendHello(transport.Hello{Group: 1, From: 1, Size: 3, Version: 1})), "protected mode")
		require.Equal(t, http.StatusUnauthorized, g.httpStatus(&remote, "", "/metrics"))
		require.Equal(t, "OK", g.dial(0).do("CONFIG SET protected-mode no"))
		require.Equal(t, "+OK\r\n", lastWords(t, &remote, addr, []byte("QUIT\r\n")))
	})
}

func TestShardsMoveInASecuredCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters, ctx := inproc.StartShardmasters(t, 1, secured), t.Context()
		groupOf(t, masters).requireShut(t)
		_, err := client.Options{Password: "guess"}.OpenShardmaster(ctx, masters.Addrs...)
		require.ErrorIs(t, err, client.ErrLogin)
		sm, err := client.Options{Password: firstPassword}.OpenShardmaster(ctx, masters.Addrs...)
		require.NoError(t, err)
		defer sm.Close()
		join := func(id shard.GroupID) *group {
			g := groupOf(t, inproc.StartSharded(t, masters, uint64(id), 1, secured))
			require.Equal(t, "OK", g.logIn(0, firstPassword).do("ACL SETUSER ada on >a ~k +append"))
			_, err := sm.Join(ctx, id, g.Addrs)
			require.NoError(t, err)
			return g
		}
		first := join(1)
		c, err := client.Options{User: "ada", Password: "a"}.Open(ctx, first.Addrs...)
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Append(ctx, "k", []byte("v"))
		require.NoError(t, err)
		admin := join(2).logIn(0, firstPassword)
		require.Contains(t, admin.do("DISKV.PULL 1 1 x 100 0"), "-NOPERM only members")
		require.Contains(t, admin.do("DISKV.THAW 1 1 2 0 1 x"), "-NOPERM only members")
		_, err = sm.Leave(ctx, 1)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return admin.do("DBSIZE") == "1" }, patience, 10*time.Millisecond)
	})
}
