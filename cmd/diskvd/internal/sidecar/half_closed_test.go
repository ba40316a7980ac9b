package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAHalfClosedClientRunsUpToItsFirstWait(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		for _, tt := range [][2]string{
			{"RPUSH q a; BLPOP q 0; WAIT 1 0; INCR n", ":1 *2 $1 q $1 a :[12] :1 EOF"},
			{"INCR n; BLPOP q 0; INCR n", ":2 EOF"},
			{"INCR n; XREAD BLOCK 0 STREAMS s $; INCR n", ":3 EOF"},
			{"INCR n; WAIT 5 0; INCR n", ":4 EOF"},
			{"INCR n; WAIT 5 100; INCR n", ":5 EOF"},
			{"RPUSH q a; BLPOP q 0;" + strings.Repeat("SET k "+strings.Repeat("v", 1000)+";", 300) + "INCR n", ":1 *2 $1 q $1 a (+OK ){300}:6 EOF"},
		} {
			a := r.connect()
			commands := a.send(tt[0])
			closeWrite(a.conn)
			want := strings.NewReplacer("*", `\*`, "$", `\$`, "+", `\+`).Replace(tt[1])
			require.Regexp(r.t, "^"+want+"$", strings.ReplaceAll(a.read(commands+1), "\r\n", " "))
		}
		admin.check("RPUSH q b", ":1")
		time.Sleep(2 * time.Second)
		admin.check("LRANGE q 0 -1", "*1 $1 b")
	})
}

func TestAWorkerThatDiesBehindItsPopLosesNoJob(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("RPUSH q a b", ":2")
		worker := r.connect()
		worker.check("INCR n", ":1")
		worker.send("BLPOP q 0; INCR n")
		require.NoError(r.t, worker.conn.Close())
		r.await("the refund", func(s status) bool { return s.Refunds == 1 && s.Sessions == 0 })
		admin.check("LRANGE q 0 -1; GET n", "*2 $1 a $1 b $1 1")
	})
}
