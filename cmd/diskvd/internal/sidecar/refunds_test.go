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

func TestAPlainPopReturnsUnlessItsWorkerEndsTheConnection(t *testing.T) {
	const returned, taken = "*3 $1 a $1 b $1 c", "*1 $1 c"
	for name, c := range map[string]struct {
		end  func(r *rig, admin, worker *app)
		want string
	}{
		"CLIENT KILL":       {func(_ *rig, admin, _ *app) { admin.check("CLIENT KILL USER app", ":1") }, returned},
		"ACL DELUSER":       {func(_ *rig, admin, _ *app) { admin.check("ACL DELUSER app", ":1") }, returned},
		"shutdown timeout":  {func(r *rig, _, _ *app) { r.proxy.abort() }, returned},
		"the worker leaves": {func(r *rig, _, worker *app) { require.NoError(r.t, worker.conn.Close()) }, taken},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, func(r *rig, admin *app) {
				admin.check("ACL SETUSER app on >secret +@all ~*; RPUSH q a b c", "+OK :3")
				worker := r.connect()
				worker.check("AUTH app secret; INCR n", "+OK :1")
				r.loseReplies(worker, "LPOP q; LPOP q", func() {
					admin.check("LRANGE q 0 -1", taken)
					c.end(r, admin, worker)
					time.Sleep(100 * time.Millisecond)
				})
				time.Sleep(3 * time.Second)
				admin.check("LRANGE q 0 -1", c.want)
				require.NotContains(r.t, worker.read(1), "$1")
			})
		})
	}
}

func TestOnlyAChangeOfTheDataKeepsAPopExecuted(t *testing.T) {
	const returned, taken = ":2", ":1"
	for behind, want := range map[string]string{
		"PUBLISH news hello; SPUBLISH news hello":           returned,
		"SORT store; GETEX k; bitfield k GET u8 0":          returned,
		"GEORADIUS k 0 0 1 km; GEORADIUSBYMEMBER k m 1 km":  returned,
		"MULTI; PUBLISH news hello; SORT k; GET k; EXEC":    returned,
		"MULTI; SET k v; PUBLISH news hello; EXEC":          taken,
		"SET k v; PUBLISH news hello":                       taken,
		"SORT k store other":                                taken,
		"GEORADIUS k 0 0 1 km STOREDIST other":              taken,
		"GETEX k PERSIST":                                   taken,
		"BITFIELD k GET u8 0 INCRBY u8 0 1":                 taken,
		"BITFIELD k SET u8 0 1":                             taken,
		`EVAL "return redis.call('SET', KEYS[1], 'v')" 1 k`: taken,
	} {
		t.Run(behind, func(t *testing.T) {
			scenario(t, 1, func(r *rig, admin *app) {
				admin.check("RPUSH q a b", ":2")
				worker := r.connect()
				worker.check("INCR n", ":1")
				r.loseReplies(worker, "LPOP q; "+behind, func() {
					admin.check("LLEN q", taken)
					r.proxy.abort()
				})
				time.Sleep(3 * time.Second)
				admin.check("LLEN q", want)
			})
		})
	}
}

func TestTheJobsOfManyWorkersReturnToTheFront(t *testing.T) {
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
				admin.check("SORT q; LINDEX q -1", "*7 $1 0 $1 1 $1 2 $1 3 $1 4 $1 5 $1 6 $1 6")
			})
		})
	}
}
