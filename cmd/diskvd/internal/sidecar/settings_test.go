package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWriteRunsInTheDatabaseThatItsRepliesShow(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*", "+OK")
		a := r.connect()
		a.check("AUTH app secret; INCR other", "+OK :1")
		r.loseReplies(a, "SELECT 1; INCR n", func() { admin.check("ACL SETUSER app -select", "+OK") })
		require.Regexp(r.t, "^-NOPERM .*\r\n:1\r\n$", a.read(2))
		a.check("GET n", "$1 1")

		admin.check("ACL SETUSER app +select", "+OK")
		r.loseReplies(a, "MULTI; SELECT 1; INCR n; EXEC", func() { admin.check("ACL SETUSER app -select", "+OK") })
		require.Regexp(r.t, "-UNKNOWNRESULT .*\r\nEOF$", a.read(5), "its database is not known")
	})
}

func TestSettingsKeepAConnectionProtected(t *testing.T) {
	scenario(t, 1, func(r *rig, _ *app) {
		a := r.connect()
		a.check("CLIENT TRACKING off; CLIENT REPLY ON; MULTI; CLIENT SETNAME a; EXEC; INCR n", "+OK +OK +OK +QUEUED *1 +OK :1")
		r.loseReplies(a, "INCR n; CLIENT GETNAME", nothing)
		a.expect(2, ":2 $1 a")
		r.loseReplies(a, "MULTI; CLIENT SETNAME b; INCR n; EXEC", nothing)
		a.expect(4, "+OK +QUEUED +QUEUED *2 +OK :3")
		r.gates[0].cutNow()
		a.check("CLIENT GETNAME", "$1 b")
	})
}

func TestASelectBetweenWritesSharesTheirSlot(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a := r.connect()
		a.check("XADD s 1-0 a b", "$3 1-0")
		before := admin.number("INFO diskv", "slot_commit")
		require.NotContains(r.t, a.do(strings.Repeat("SELECT 1; INCR n; SELECT 0; INCR n; XREAD STREAMS s 1;", 20)+"INCR n"), "-ERR")
		require.Equal(r.t, before+1, admin.number("INFO diskv", "slot_commit"))

		const pipeline = "INCR n; XREAD STREAMS s 0; XREAD STREAMS s 1; SELECT 1; PING; INCR n; SELECT 2; INCR n; GET n"
		r.loseReplies(a, pipeline, nothing)
		a.expect(9, ":22 *1 *2 $1 s *1 *2 $3 1-0 *2 $1 a $1 b *-1 +OK +PONG :21 +OK :1 $1 1")
	})
}

func TestARefusedSelectBetweenWritesLeavesTheDatabase(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~* &*", "+OK")
		a := r.connect()
		a.check("AUTH app secret; INCR n; SELECT 99; PUBLISH c m; INCR n", "+OK :1 -ERR DB index is out of range :0 :2")
		require.Zero(r.t, r.proxy.status().Unpublished)

		admin.check("ACL SETUSER app -select", "+OK")
		require.Regexp(r.t, "^:3\r\n-NOPERM .*\r\n:4\r\n$", a.do("INCR n; SELECT 1; INCR n"))
		g := r.gates[0]
		g.set(func() { g.mute = true })
		a.send("INCR n; SELECT 1; INCR n")
		time.Sleep(300 * time.Millisecond)
		admin.check("GET n; ACL SETUSER app +select", "$1 5 +OK")
		g.cutNow()
		a.expect(3, ":5 +OK :1")

		r.loseReplies(a, "INCR n; SELECT 2; INCR n; SELECT 3; INCR n; GET n", nothing)
		a.expect(6, ":2 +OK :1 +OK :1 $1 1")

		b := r.connect()
		b.check("AUTH app secret", "+OK")
		r.loseReplies(b, "INCR n; SELECT 2; INCR n; SELECT 3; INCR n; GET n", func() { admin.check("ACL SETUSER app -select", "+OK") })
		require.Regexp(r.t, `^:6\r\n\+OK\r\n:2\r\n\+OK\r\n:2\r\n-ERR the command was not executed.*\r\nEOF$`, b.read(7))
	})
}

func TestLongReadsBetweenSelectsCostOneLink(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check(`EVAL "for i = 1, 200000 do redis.call('RPUSH', 'long', i) end" 0`, "$-1")
		a := r.connect()
		const part = "INCR n; LPOS long none; SELECT 1; INCR n; SELECT 0;"
		a.check(strings.Repeat(part, 3)+"GET n", ":1 $-1 +OK :1 +OK :2 $-1 +OK :2 +OK :3 $-1 +OK :3 +OK $1 3")
		require.EqualValues(r.t, 1, r.proxy.status().Resumed)
	})
}
