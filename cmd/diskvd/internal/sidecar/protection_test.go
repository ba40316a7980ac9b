package sidecar

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAStateThatIsRefusedOrOverLeavesTheProtection(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >p ~* +@all -monitor -client|tracking -select; ACL SETUSER first on >p +select", "+OK +OK")
		for _, before := range []string{
			"AUTH app p; CLIENT TRACKING ON",
			"AUTH app p; MONITOR",
			"AUTH app p; SUBSCRIBE __redis__:invalidate",
			"AUTH app p; MULTI; MONITOR; EXEC",
			"HELLO 3; CLIENT TRACKING ON; CLIENT TRACKING OFF",
			"HELLO 3; CLIENT TRACKING ON; RESET",
			"SUBSCRIBE __redis__:invalidate; UNSUBSCRIBE",
			"MULTI; SUBSCRIBE c; HELLO 3; AUTH app p; DISCARD",
			"SELECT 0; AUTH app p",
		} {
			a := r.connect()
			a.do(before)
			r.loseReplies(a, "BLPOP q 0", func() { admin.check("RPUSH q job", ":1") })
			require.Equal(r.t, "*2\r\n$1\r\nq\r\n$3\r\njob\r\n", a.read(1), before)
		}

		a := r.connect()
		a.check("AUTH first p; SELECT 2; AUTH app p; INCR n", "+OK +OK +OK :1")
		r.loseReplies(a, "INCR n", nothing)
		a.expect(1, ":2")
		a.check("INCR n; ACL WHOAMI", ":3 $3 app")
	})
}

func TestBlockedCommandsStallNoWrite(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 1 << 20})
		for range 8 {
			worker := r.connect()
			_ = worker.conn.SetWriteDeadline(time.Now().Add(time.Minute))
			worker.send("BLPOP " + strings.Repeat(strings.Repeat("q", 1000)+" ", 300) + "0")
			time.Sleep(200 * time.Millisecond)
		}
		start := time.Now()
		r.connect().check("SET k "+strings.Repeat("x", 200_000), "+OK")
		require.Less(t, time.Since(start), 2*time.Second)
		require.Regexp(t, "--max-buffers.*its blocked command", r.log.String())
	})
}

func TestAClientWithoutALoginIsRefusedAsAtAMember(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		large := strings.Repeat("x", 300_000)
		r.connect().check("SET k "+large, "+OK")
		admin.check("ACL SETUSER default resetpass >secret", "+OK")
		r.connect().check("AUTH secret; SET k "+large, "+OK +OK")
		for _, pipeline := range []string{"MULTI; INCR n; EXEC", "MSET a 1 b 2 c 3 d 4; INCR n", "MULTI; INCR n; EXEC"} {
			require.Equal(r.t, dial(r.t, r.Addrs[0]).do(pipeline), r.connect().do(pipeline))
		}

		a := r.connect()
		_, _ = io.WriteString(a.conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\n"+large)
		a.expect(2, "-ERR Protocol error: unauthenticated bulk length EOF")
	})
}

func TestAStoppingProxyEndsAWait(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, _ *app) {
		a := r.connect()
		a.check("PING", "+PONG")
		a.send("WAIT 5 0")
		time.Sleep(time.Second)
		r.stop()
		a.expect(1, "EOF")
		require.NoError(r.t, <-r.ended)
		require.NotContains(r.t, r.log.String(), "--shutdown-timeout")
	})
}
