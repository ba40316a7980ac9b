package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheProxyReturnsToItsFirstMemberAtNoCost(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >old >new +@all ~*", "+OK")
		plain, rotated, watcher, tracker, worker, subscriber := r.connect(), r.connect(), r.connect(), r.connect(), r.connect(), r.connect()
		plain.check("AUTH app new; SELECT 1; INCR n", "+OK +OK :1")
		r.Stop(0)
		plain.check("INCR n", ":2")
		away := memberOf(plain)
		rotated.check("AUTH app old; ACL SETUSER app <old", "+OK +OK")
		watcher.check("WATCH k", "+OK")
		tracker.do("HELLO 3; CLIENT TRACKING ON; GET k")
		subscriber.do("SUBSCRIBE c")
		worker.send("BLPOP q 0")
		time.Sleep(time.Second)
		before := r.proxy.status()

		r.Run(0)
		time.Sleep(25 * time.Second)
		require.Equal(r.t, away, memberOf(r.connect()))
		time.Sleep(15 * time.Second)
		require.Zero(r.t, memberOf(r.connect()))
		require.Zero(r.t, memberOf(plain))
		plain.check("INCR n; ACL WHOAMI; SELECT 0; RPUSH q job", ":3 $3 app +OK :1")
		worker.expect(1, "*2 $1 q $3 job")
		tracker.check("PING", "+PONG")
		watcher.check("MULTI; INCR m; EXEC", "+OK +QUEUED *1 :1")
		time.Sleep(time.Second)
		require.Equal(r.t, []int{0, 0, away, away}, []int{memberOf(worker), memberOf(watcher), memberOf(tracker), memberOf(rotated)})
		after := r.proxy.status()
		require.Equal(r.t, []int64{before.Gaps, before.Resumed, before.Revoked, before.moves}, []int64{after.Gaps, after.Resumed, after.Revoked, after.moves})

		tracker.check("CLIENT TRACKING OFF; WATCH k", "+OK +OK")
		time.Sleep(time.Second)
		require.Equal(r.t, away, memberOf(tracker))
	})
}

// awayScenario runs a test after the first member has restarted. comeHome waits until new connections use it again.
func awayScenario(t *testing.T, test func(r *rig, comeHome func())) {
	t.Helper()
	virtual(t)
	scenario(t, 3, func(r *rig, _ *app) {
		r.connect().check("DEL k", ":0")
		r.Stop(0)
		r.connect().check("DEL k", ":0")
		r.Run(0)
		test(r, func() {
			time.Sleep(40 * time.Second)
			require.Zero(r.t, memberOf(r.connect()))
		})
	})
}

func memberOf(a *app) int { return a.number("INFO diskv", "\nmember") }

func TestTheIDOfAClientOutlastsTheReturn(t *testing.T) {
	awayScenario(t, func(r *rig, comeHome func()) {
		worker, listener := r.connect(), r.connect()
		workerID, listenerID := strings.Trim(worker.do("CLIENT ID"), ":\r\n"), strings.Trim(listener.do("CLIENT ID"), ":\r\n")
		listener.do("SUBSCRIBE __redis__:invalidate")
		comeHome()

		worker.send("BLPOP q 0")
		time.Sleep(time.Second)
		admin := r.connect()
		admin.check("CLIENT UNBLOCK "+workerID, ":1")
		worker.expect(1, "*-1")

		r.connect().check("CLIENT SETNAME a; INCR n; CLIENT TRACKING ON REDIRECT "+listenerID+"; GET k", "+OK :1 +OK $-1")
		admin.check("SET k v", "+OK")
		listener.expect(1, "*3 $7 message $20 __redis__:invalidate *1 $1 k")
	})
}

func TestAPublisherReturnsWhenItPauses(t *testing.T) {
	awayScenario(t, func(r *rig, _ func()) {
		publisher := r.connect()
		for range 80 {
			publisher.check("PUBLISH c m", ":0")
			time.Sleep(500 * time.Millisecond)
		}
		require.NotZero(r.t, memberOf(publisher))
		time.Sleep(2 * time.Second)
		require.Zero(r.t, memberOf(publisher))
	})
}
