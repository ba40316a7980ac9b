//go:build !e2e

package sidecar

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStoppingProxyDeliversTheJobsThatCannotReturn(t *testing.T) {
	for command, want := range map[string]string{
		"BLMOVE q busy LEFT LEFT 0":                      "$1 a EOF",
		"BRPOPLPUSH q busy 0":                            "$1 a EOF",
		"XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >": "*1 *2 $1 s *1 *2 $3 1-1 *2 $1 f $1 a EOF",
	} {
		t.Run(command, func(t *testing.T) {
			scenario(t, 1, func(r *rig, admin *app) {
				admin.check("RPUSH q a; XADD s 1-1 f a; XGROUP CREATE s g 0", ":1 $3 1-1 +OK")
				worker, idle := r.connect(), r.connect()
				idle.send("BLMOVE empty busy LEFT LEFT 0")
				r.awaitBlocked(1)
				worker.check("INCR n", ":1")
				r.loseReplies(worker, command+"; "+command, func() {
					r.stop()
					time.Sleep(100 * time.Millisecond)
				})
				worker.expect(2, want)
				idle.expect(1, "EOF")
				require.NoError(r.t, <-r.ended)
				require.NotContains(r.t, r.log.String(), "--shutdown-timeout")
				admin.check("RPUSH empty b; LLEN empty", ":1 :1")
			})
		})
	}
}

func TestAStoppingProxyLetsAWorkerRecordItsLastJob(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("RPUSH q a b", ":2")
		worker, pooled := r.connect(), r.connect()
		pooled.check("PING", "+PONG")
		worker.check("BRPOP q 1", "*2 $1 q $1 b")
		r.stop()
		time.Sleep(100 * time.Millisecond)
		pooled.check("HSET unacked tag b", ":1")
		worker.send("BRPOP q 1")
		worker.expect(1, "EOF")
		pooled.expect(1, "EOF")
		require.NoError(r.t, <-r.ended)
		require.NotContains(r.t, r.log.String(), "--shutdown-timeout")
		admin.check("LRANGE q 0 -1", "*1 $1 a")
	})
}

func TestAStoppingProxyWaitsForABusyWorkerToRead(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("RPUSH q a b c", ":3")
		worker := r.connect()
		worker.check("PING", "+PONG")
		worker.send("LPOP q; LPOP q")
		time.Sleep(100 * time.Millisecond)
		r.stop()
		for range 6 {
			time.Sleep(linger / 2)
			worker.send("LPOP q") // fails on a closed socket, and a library would then drop its replies
		}
		worker.expect(3, "$1 a $1 b EOF")
		require.NoError(r.t, <-r.ended)
		require.NotContains(r.t, r.log.String(), "--shutdown-timeout")
		admin.check("LLEN q", ":1")
	})
}
