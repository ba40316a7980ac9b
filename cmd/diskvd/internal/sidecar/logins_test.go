package sidecar

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestALiveLoginLearnsOfNewMembers(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all ~*; ACL SETUSER temp on nopass +@all; ACL SETUSER default resetpass >other", "+OK +OK +OK")
		r.connect().check("AUTH app secret", "+OK")
		operator := r.connect()
		for i := range 70 { // the application's login is no longer a recent one
			operator.check("AUTH temp "+strconv.Itoa(i), "+OK")
		}
		admin.check("ACL DELUSER temp", ":1")
		operator.expect(1, "EOF")
		r.Join()
		require.Eventually(r.t, func() bool {
			r.proxy.lock()
			defer r.proxy.unlock()
			return slices.Contains(r.proxy.core.Members().Addresses(), r.Addrs[1])
		}, time.Minute, 50*time.Millisecond)
		require.Contains(r.t, r.log.String(), "user=temp error=WRONGPASS")
	}, inproc.Joinable)
}

func TestAJobOutlivesThePasswordOfItsWorker(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >old +@all ~*; ACL SETUSER other on >secret +@all ~*", "+OK +OK")
		worker, idle := r.connect(), r.connect()
		worker.check("AUTH app old; INCR n", "+OK :1")
		idle.check("AUTH app old", "+OK")
		r.connect().check("AUTH other secret", "+OK")
		admin.check("ACL SETUSER app >new <old; RPUSH q job", "+OK :1")
		r.loseReplies(worker, "BRPOP q 0", func() { idle.send("GET n") })
		require.Regexp(r.t, "^-UNKNOWNRESULT .*WRONGPASS.*\r\nEOF$", worker.read(2))
		require.Regexp(r.t, "^-WRONGPASS the command was not executed.*\r\nEOF$", idle.read(2))
		r.await("the refund without a login", func(s status) bool { return s.Refunds == 1 })
		admin.check("LRANGE q 0 -1", "*1 $3 job")
		time.Sleep(time.Second)
		require.Equal(r.t, 1, r.proxy.status().Settling, "another user's login cannot revoke the pop")

		r.connect().check("AUTH app new", "+OK")
		r.await("the revocation", func(s status) bool { return s.Settling+s.Sessions == 0 })
		admin.check("LRANGE q 0 -1", "*1 $3 job")
	})
}

func TestALatePopReturnsWithoutAnyLogin(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER default resetpass >old", "+OK")
		worker := r.connect()
		worker.check("AUTH old", "+OK")
		worker.send("BRPOP q 0")
		r.await("the pop", func(s status) bool { return s.Sessions == 1 })
		require.Eventually(r.t, func() bool { return admin.number("INFO clients", "blocked_clients") == 1 }, time.Minute, 5*time.Millisecond)
		admin.check("ACL SETUSER default resetpass >new", "+OK")
		r.gates[0].cutNow() // the wait goes on at the member
		require.Regexp(r.t, "^-UNKNOWNRESULT .*WRONGPASS.*\r\nEOF$", worker.read(2))
		time.Sleep(2 * time.Second)
		admin.check("RPUSH q job", ":1")
		r.await("the refund", func(s status) bool { return s.Refunds == 1 })
		admin.check("LRANGE q 0 -1", "*1 $3 job")

		stranger, slot := dial(r.t, r.Addrs[0]), admin.number("INFO diskv", "slot_commit")
		receipt := strings.Repeat("1", 32) + ":1"
		stranger.check("DISKV.RELAY REFUND 0000"+receipt[4:]+"; DISKV.RELAY ACK "+receipt, ":0 :0")
		require.Contains(r.t, stranger.do("DISKV.REVOKE ACK "+receipt), "-NOAUTH")
		require.True(r.t, bubble.Real || slot == admin.number("INFO diskv", "slot_commit"), "a stranger writes nothing to the log")
	})
}
