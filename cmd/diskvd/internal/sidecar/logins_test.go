package sidecar

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/inproc"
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
		time.Sleep(time.Second)
		admin.check("LLEN q", ":0") // another user's login is of no use

		r.connect().check("AUTH app new", "+OK")
		r.await("the refund", func(s status) bool { return s.Refunds == 1 && s.Settling+s.Sessions == 0 })
		admin.check("LRANGE q 0 -1", "*1 $3 job")
	})
}
