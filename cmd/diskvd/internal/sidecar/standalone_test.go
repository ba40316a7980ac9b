package sidecar

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/names"
	"diskv/server"
	"diskv/tests/everycommand"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func withSentinelPort(o *server.Options) {
	o.SentinelListen = "127.0.0.1:" + strconv.Itoa(26379+o.Index)
}

func TestAClientCannotTellTheProxyFromAMember(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("CONFIG SET standalone-replies no", "+OK")
		r.connect().check("DEL ready", ":0")
		direct := inproc.Start(r.t, 1, func(o *server.Options) { o.Forward = true })
		target := newGate(r.t, inproc.Start(r.t, 1).Addrs[0])
		every := everycommand.NewProxyRig(r.t, direct.Addrs[0], r.address, r.Addrs[0], target.address)
		every.Compare()
		require.Greater(r.t, every.Cases, 1600)
	}, withSentinelPort)
}

func TestAFollowerIsOneServerBehindTheProxy(t *testing.T) {
	virtual(t) // it has fixed ports
	for name, change := range map[string]func(*server.Options){
		"sentinel port": func(o *server.Options) {
			o.Forward = true
			withSentinelPort(o)
		},
		"redirects": func(o *server.Options) { o.Forward = false },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := inproc.Start(t, 3, change)
				follower := g.Addrs[(g.Leader()+1)%3]
				a := rigFor(t, g, Options{Members: []string{follower}}).connect()
				a.check("CONFIG SET standalone-replies no; SELECT 1; INCR n; MULTI; SELECT 2; INCR n; EXEC", "+OK +OK :1 +OK +QUEUED +QUEUED *2 +OK :1")
				require.Contains(t, dial(t, follower).do("ROLE"), "slave")
				for _, field := range []string{"role:master", "connected_slaves:0", "redis_mode:standalone", "cluster_enabled:0", "cluster_connections:0"} {
					require.Contains(t, a.do("INFO"), field+"\r\n")
				}
				require.Regexp(t, `(?s)standalone.*master`, a.do("HELLO"))
				require.Regexp(t, `^\*3\r\n\$6\r\nmaster\r\n:\d+\r\n\*0\r\n$`, a.do("ROLE"))
				a.check("CONFIG GET cluster-enabled", "*2 $15 cluster-enabled $2 no")
				require.Equal(t, 3, strings.Count(a.do("CLUSTER SLOTS; CLUSTER NODES; ASKING"), "cluster support disabled"))
			})
		})
	}
}

func TestMonitorShowsOnlyTheApplication(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*; MONITOR", "+OK +OK")
		r.await("a member", func(s status) bool { return s.ready })
		a := r.connect()
		a.check("SET large "+strings.Repeat("v", 200<<10), "+OK")
		a.check("INCR n; RPUSH q job", ":1 :1")
		worker := r.connect()
		r.loseReplies(worker, "BLPOP q 0", nothing)
		worker.expect(1, "*2 $1 q $3 job")
		a.check("AUTH app secret", "+OK")
		r.proxy.askForMembers(proxy.Question{Address: r.Addrs[1], Login: resp.Words("AUTH app secret")})
		time.Sleep(5 * time.Second) // for receipts, checks and questions
		dial(r.t, r.Addrs[0]).check("ECHO end", "$3 end")
		var seen []string
		for line := ""; !strings.Contains(line, "ECHO"); {
			line = admin.read(1)
			seen = append(seen, strings.Split(line, `"`)[1])
		}
		require.Equal(r.t, []string{"SET", "INCR", "RPUSH", "BLPOP", "AUTH", "ECHO"}, seen)
	})
}

func TestAFailoverNeedsNoNameServer(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		names.Shared().Use(func(context.Context, string) ([]net.IPAddr, error) {
			if silent.Load() {
				return nil, errors.New("no name server answers")
			}
			return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
		})
		g := inproc.Start(t, 1)
		named := newGate(t, g.Addrs[0])
		r := rigFor(t, g, Options{Members: []string{strings.Replace(named.address, "127.0.0.1", "member.test", 1)}})
		a := r.connect()
		a.check("INCR n", ":1")
		silent.Store(true)
		require.NotEmpty(t, named.relays)
		named.cutNow()
		a.check("INCR n", ":2")
		require.NotEmpty(t, named.relays)
	})
}
