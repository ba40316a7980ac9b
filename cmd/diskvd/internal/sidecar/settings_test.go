package sidecar

import (
	"testing"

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
