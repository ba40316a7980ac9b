package sidecar

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestASilentLinkIsReplaced(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		writer, worker, subscriber, tracking := r.connect(), r.connect(), r.connect(), r.connect()
		writer.check("INCR n", ":1")
		subscriber.check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
		tracking.do("HELLO 3; CLIENT TRACKING ON; GET n")
		worker.send("BRPOP q 0")
		r.awaitBlocked(1)
		start := time.Now()
		r.gates[0].silence(fromMember)
		admin.check("RPUSH q job; PUBLISH c late", ":1 :1")
		writer.check("INCR n", ":2")
		worker.expect(1, "*2 $1 q $3 job")
		tracking.expect(1, ">2 $10 invalidate _")
		r.await("the new links", func(s status) bool { return s.Resumed == 4 })
		require.Less(r.t, time.Since(start), 5*time.Second)
		admin.do("PUBLISH c m")
		subscriber.hears("late m")

		r.gates[0].silence(toMember)
		writer.check("INCR n", ":3")
		require.Contains(r.t, r.log.String(), "passed no bytes")
	})
}

func TestAQuietLinkStays(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		writer, worker, subscriber := r.connect(), r.connect(), r.connect()
		subscriber.check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
		worker.send("BRPOP q 0")
		r.awaitBlocked(1)
		admin.check("CLIENT PAUSE 8000 WRITE", "+OK")
		writer.do(strings.Repeat("SET k "+strings.Repeat("x", 10_000)+";", 100) + "SUBSCRIBE c")
		time.Sleep(8 * time.Second)
		require.Zero(r.t, r.proxy.status().Resumed)
		admin.check("DISKV.RELAY CHECK none; DISKV.RELAY OTHER none", "*1 *0 -ERR syntax error")
	})
}

// The probes have no login, so a member limits the size of their commands.
func TestManyLinksAreCheckedWithoutALogin(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER default resetpass >secret", "+OK")
		time.Sleep(time.Second)
		admin.do("CLIENT KILL TYPE normal") // the probe
		workers := make([]*app, relay.MaxChecked+10)
		for i := range workers {
			workers[i] = r.connect()
			workers[i].check("AUTH secret", "+OK")
			workers[i].send("BRPOP q 0")
		}
		time.Sleep(6 * time.Second)
		require.Zero(r.t, r.proxy.status().Resumed)
		r.gates[0].silence(fromMember)
		admin.do("RPUSH q" + strings.Repeat(" job", len(workers)))
		for _, worker := range workers {
			worker.expect(1, "*2 $1 q $3 job")
		}
	})
}

func TestASilentLinkIsReplacedBehindALoadBalancer(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, func(o *server.Options) { o.Forward = true })
		balancer, admin := newGate(t, g.Addrs...), dial(t, g.Addrs[0])
		r := rigFor(t, &inproc.Group{Addrs: []string{balancer.address}}, Options{})
		workers := make([]*app, 6)
		for i := range workers {
			workers[i] = r.connect()
			workers[i].check("PING", "+PONG")
			workers[i].send("BRPOP q 0")
		}
		time.Sleep(8 * time.Second)
		require.Zero(t, r.proxy.status().Resumed)
		start := time.Now()
		balancer.silence(fromMember)
		admin.do("RPUSH q" + strings.Repeat(" job", len(workers)))
		for _, worker := range workers {
			worker.expect(1, "*2 $1 q $3 job")
		}
		require.Less(t, time.Since(start), 5*time.Second)

		follower := 1 + g.Leader()%2
		g.Stop(follower)
		admin.check("DISKV.RELAY CHECK token "+strconv.Itoa(follower)+"; DISKV.RELAY CHECK token 99", "*1 *0 *1 *0")
	})
}

func TestAPauseIsNoOutage(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*", "+OK")
		unseeded, moved, subscriber := r.connect(), r.connect(), r.connect()
		unseeded.check("PING", "+PONG")
		moved.check("AUTH app secret; SELECT 1", "+OK +OK")
		subscriber.check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
		dial(r.t, r.Addrs[r.Leader()]).check("CLIENT PAUSE 70000 ALL", "+OK")
		time.Sleep(time.Second)
		unseeded.send("INCR a")
		time.Sleep(35 * time.Second)
		r.gates[0].cutNow()
		fresh := r.connect()
		fresh.send("INCR b")
		moved.send("INCR c")
		for _, a := range []*app{unseeded, fresh, moved} {
			a.expect(1, ":1")
		}
		require.Zero(r.t, r.proxy.status().moves)
		require.NotContains(r.t, r.log.String(), "no member is ready")
	})
}
