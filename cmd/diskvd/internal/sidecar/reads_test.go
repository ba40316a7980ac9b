package sidecar

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/tests/support/inproc"
)

const fillVisitors = `EVAL "for i = 1, 30000 do redis.call('SADD', 'visitors', 'v' .. i) end" 0`

// longRead exceeds the least command-time-limit.
var longRead = "ZINTERCARD 60" + strings.Repeat(" visitors", 60)

func TestALongReadStaysAReadAndKeepsItsLink(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check(fillVisitors+"; CONFIG SET command-time-limit 100ms", "$-1 +OK")
		listener, a := dial(r.t, r.Addrs[0]), r.connect()
		listener.do("SUBSCRIBE c")
		a.check("INCR n; "+longRead+"; PUBLISH c m; MULTI; INCR n; EXEC; "+longRead+"; INCR n", ":1 :30000 :1 +OK +QUEUED *1 :2 :30000 :3")
		require.Zero(r.t, r.proxy.status().Resumed)
		a.check("INCR n; MULTI; "+longRead+"; EXEC; DEL visitors; SELECT 1; EXISTS n", ":4 +OK +QUEUED *1 :30000 :1 +OK :0")
	})
}

func TestAWatchOutlastsALongRead(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check(fillVisitors, "$-1")
		a := r.connect()
		a.check("WATCH w", "+OK")
		a.check("INCR n; "+longRead+"; MULTI; INCR w; EXEC", ":1 :30000 +OK +QUEUED *1 :1")
	})
}

func TestAWatchOutlastsARefusalForMemory(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("RPUSH l a b; SET w 1; SETRANGE fill 3000000 x; CONFIG SET maxmemory 2mb", ":2 +OK :3000001 +OK")
		const full = "-" + verdict.OutOfMemory
		a := r.connect()
		a.check("WATCH w; SET other 1; MULTI; GET x; LPOP l; EXEC", "+OK "+full+" +OK +QUEUED +QUEUED *2 $-1 $1 a")

		a.check("WATCH w", "+OK")
		admin.check("DEL w", ":1")
		a.check("SET other 1; CLIENT GETNAME; DEL x; MULTI; LPOP l; EXEC", full+" $-1 :0 +OK +QUEUED *-1")
	})
}

func TestAFailoverLosesNoListThatIsDeletedNext(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		a := r.connect()
		a.check("INCR n", ":1")
		for _, elements := range []string{"10", "20000", "400000"} { // the last list is too long for the log
			admin.check(`EVAL "for i = 1, ARGV[1] do redis.call('RPUSH', 'events', i) end" 0 `+elements, "$-1")
			want := admin.do("LRANGE events 0 -1")
			r.loseReplies(a, "SET busy 1; LRANGE events 0 -1; DEL events", nothing)
			require.Equal(r.t, "+OK\r\n"+want+":1\r\n", a.read(3), elements)
		}
	})
}

func TestNoWriteBehindTheProxyDeletesADamagedValueUnread(t *testing.T) {
	scenario(t, 1, func(r *rig, _ *app) {
		r.FillCold()
		r.RotValue(0, "k1")
		r.Stop(0)
		r.Run(0) // with an empty cache
		a, refused := r.connect(), "-"+verdict.Unread+"\r\n"
		require.Regexp(r.t, "^-IOERR .*\r\n"+refused+":1\r\n$", a.do("GET k1; DEL k1; INCR n"))
		require.Regexp(r.t, "^:2\r\n-IOERR .*\r\n"+refused+":3\r\n$", a.do("INCR n; GET k1; DEL k1; INCR n"))
		require.Regexp(r.t, "^-IOERR .*\r\n\\+OK\r\n\\+QUEUED\r\n"+refused+"$", a.do("GET k1; MULTI; DEL k1; EXEC"))
		a.check("DEL k1", ":1")
	}, inproc.Spilling)
}

func TestAMemberRefusesARelayBehindALongReadUntilItResumes(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		admin.check(fillVisitors, "$-1")
		refused := "-" + verdict.LongRead + "\r\n"
		for _, address := range r.Addrs {
			a, first := beginRelay(r.t, address)
			_, second := beginRelay(r.t, address)
			require.Equal(r.t, refused+refused, a.do("DISKV.RESUME "+first+"1 "+longRead+";"+second+"1 DEL visitors"))
			require.Equal(r.t, refused+refused, a.do(second+"2 DEL visitors; PUBLISH c m"))
			a.check("DISKV.RESUME "+longRead+";"+second+"3 DEL nothing", ":30000 :0")
		}
	})
}

func TestTheGroupHoldsNoReadOfAProxyThatSendsNoReceiptForIt(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("SETRANGE document 100000 x", ":100001")
		for _, c := range []struct{ prefix, held string }{{"", "mem_held_replies:0\r"}, {"DISKV.RESUME ", "mem_held_replies:100"}} {
			a, first := beginRelay(r.t, r.Addrs[0])
			_, second := beginRelay(r.t, r.Addrs[0])
			require.Greater(r.t, len(a.do(c.prefix+first+"1 GET document;"+second+"1 DEL other")), 100_000)
			require.Contains(r.t, a.do("INFO memory"), c.held)
		}
	})
}
