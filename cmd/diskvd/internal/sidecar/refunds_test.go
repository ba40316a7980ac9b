//go:build !e2e

package sidecar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPlainPopOutlivesThePasswordOfItsWorker(t *testing.T) {
	for pipeline, want := range map[string]string{
		"LPOP q":                         "*3 $1 a $1 b $1 c",
		"LPOP q; LLEN q; LPOP q; RPOP q": "*3 $1 a $1 b $1 c",
		"RPUSH q d; LPOP q 2":            "*4 $1 a $1 b $1 c $1 d",
		"LPOP q; RPUSH q a; LPOP q":      "*3 $1 b $1 c $1 a",
	} {
		t.Run(pipeline, func(t *testing.T) {
			scenario(t, 1, func(r *rig, admin *app) {
				admin.check("ACL SETUSER app on >old +@all ~*; RPUSH q a b c", "+OK :3")
				worker := r.connect()
				worker.check("AUTH app old; INCR n", "+OK :1")
				admin.check("ACL SETUSER app >new <old", "+OK")
				r.loseReplies(worker, pipeline, func() { require.NotEqual(r.t, want, admin.do("LRANGE q 0 -1")) })
				require.Regexp(r.t, "^(-UNKNOWNRESULT .*WRONGPASS.*\r\n)+EOF$", worker.read(5))
				time.Sleep(3 * time.Second)
				admin.check("LRANGE q 0 -1", want)

				r.connect().check("AUTH app new", "+OK")
				r.await("the revocation", func(s status) bool { return s.Settling+s.Sessions == 0 })
				admin.check("LRANGE q 0 -1", want)
			})
		})
	}
}

func TestReturnedJobsKeepTheirOrder(t *testing.T) {
	for name, rotates := range map[string]bool{"the workers leave": false, "their password is removed": true} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, func(r *rig, admin *app) {
				admin.check("ACL SETUSER app on >old +@all ~*", "+OK")
				var workers []*app
				for i := range 6 {
					worker := r.connect()
					worker.check("AUTH app old", "+OK")
					worker.send("BLPOP q 0")
					r.awaitBlocked(i + 1)
					workers = append(workers, worker)
				}
				time.Sleep(100 * time.Millisecond)
				g := r.gates[0]
				g.set(func() { g.mute = true })
				admin.check("RPUSH q 0 1 2 3 4 5 6", ":7")
				time.Sleep(100 * time.Millisecond)
				admin.check("LLEN q", ":1")
				if rotates {
					admin.check("ACL SETUSER app >new <old", "+OK")
				} else {
					for _, i := range []int{2, 0, 5, 1, 4, 3} {
						require.NoError(r.t, workers[i].conn.Close())
						time.Sleep(10 * time.Millisecond)
					}
				}
				g.cutNow()
				r.await("the refunds", func(s status) bool { return s.Refunds == 6 })
				admin.check("LRANGE q 0 -1", "*7 $1 0 $1 1 $1 2 $1 3 $1 4 $1 5 $1 6")
			})
		})
	}
}
