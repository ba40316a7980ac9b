package sidecar

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACallerOfCeleryGetsAMissedResult(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		const a, b = "celery-task-meta-a", "celery-task-meta-b"
		admin.check("ACL SETUSER app on >secret +@all ~* &*; SELECT 2; SET other v", "+OK +OK +OK")
		early, late := r.connect(), r.connect()
		early.check("AUTH app secret; SELECT 2", "+OK +OK")
		early.send("SUBSCRIBE other celery-task-meta-unfinished " + a)
		require.Contains(r.t, early.read(3), a)
		late.do("HELLO 3 AUTH app secret; SELECT 2")
		admin.check("ACL SETUSER default resetpass >other", "+OK")
		r.loseReplies(late, "SUBSCRIBE "+b, func() {
			admin.do("SET " + a + " 1; SET " + b + " 2; PUBLISH " + a + " 1")
		})
		early.expect(1, "*3 $7 message $18 "+a+" $1 1")
		late.expect(2, ">3 $9 subscribe $18 "+b+" :1 >3 $7 message $18 "+b+" $1 2")
		early.check("PING", "*2 $4 pong $0")
	})
}
