package sidecar

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/host"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestAMemberThatThawsDropsARoundThatItsProxyHasGivenUp(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		a, g := r.connect(), r.gates[0]
		a.check("INCR n", ":1")
		g.set(func() { g.frozen = true })
		a.send("INCR n")
		time.Sleep(1500 * time.Millisecond)
		require.NoError(r.t, a.conn.Close())
		retry := r.connect()
		retry.send("INCR n")
		time.Sleep(time.Second)
		g.set(func() { g.frozen = false })
		retry.expect(1, ":2")
		admin.check("GET n", "$1 2")
	})
}

func TestAMemberThatThawsDropsAWaitThatItsProxyHasGivenUp(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		a, g := r.connect(), r.gates[0]
		a.check("RPUSH jobs j", ":1")
		g.set(func() { g.frozen = true })
		a.send("BLMOVE jobs working LEFT LEFT 1")
		time.Sleep(1500 * time.Millisecond)
		require.NoError(r.t, a.conn.Close())
		time.Sleep(time.Second)
		g.set(func() { g.frozen = false })
		time.Sleep(time.Second)
		admin.check("LLEN jobs", ":1")
	})
}

// The kernel of a frozen member takes only the first bytes of a large round, and the end of the link would wait behind the rest.
func TestTheEndOfALinkOvertakesItsUnsentBytes(t *testing.T) {
	if !bubble.Real {
		t.Skip("it needs real sockets")
	}
	l := listen(t)
	defer l.Close()
	link, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	member, err := l.Accept()
	require.NoError(t, err)
	defer member.Close()
	for raw, n := host.SocketOf(link), 1; n > 0; {
		n, _ = raw.WriteNow(make([]byte, 1<<20))
	}
	discardUnsent(link)
	require.NoError(t, link.Close())
	require.Eventually(t, host.SocketOf(member).HungUp, 10*time.Second, time.Millisecond)
}

func TestAClientThatFullMembersRefuseHoldsUpNobody(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, _ *app) {
		worker := r.connect()
		worker.check("INCR n", ":1")
		for dial(r.t, r.Addrs[0]).do("PING") == "+PONG\r\n" {
		}
		refused := r.connect()
		refused.send("SET page cached")
		require.NoError(r.t, refused.conn.Close())
		r.await("the end of its turn", func(s status) bool { return s.Overtaken == 1 })
		worker.check("INCR n", ":2")
		require.Zero(r.t, r.proxy.status().Refused)
	}, func(o *server.Options) { o.MaxClients = 30 })
}
