package sidecar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheProxyReturnsToItsFirstMemberAtNoCost(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		memberOf := func(a *app) int { return a.number("INFO diskv", "\nmember") }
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
