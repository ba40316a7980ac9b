package server_test

import (
	"testing"

	"diskv/tests/support/bubble"
)

// The replies are from Valkey 9.2.
func TestExecTakesConditions(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for _, member := range []int{g.leader(), g.follower()} {
			g.dial(member).script(`
			FLUSHALL => OK
			SET k v => OK
			ZADD z 1 a => 1
			MULTI => OK
			INCR n => QUEUED
			ZRANGE z 0 -1 WITHSCORES => QUEUED
			EXEC IFEQ k v ifne k w IFNE none v XX z NX none => [1 ["a" "1"]]
			MULTI => OK
			INCR n => QUEUED
			EXEC XX k IFEQ none v => nil
			MULTI => OK
			GET n => QUEUED
			EXEC XX k => ["1"]
			MULTI => OK
			GET n => QUEUED
			EXEC NX k => nil
			MULTI => OK
			EXEC NX k => nil
			MULTI => OK
			EXEC XX k => []

			MULTI => OK
			SELECT 1 => QUEUED
			PING => QUEUED
			GET k => QUEUED
			SELECT 0 => QUEUED
			EXEC XX k => [OK PONG nil OK]
			MULTI => OK
			CLIENT SETNAME never => QUEUED
			EXEC IFNE k v => nil
			CLIENT GETNAME => nil

			MULTI => OK
			INCR n => QUEUED
			EXEC IFNE z v => -EXECABORT Transaction discarded because of: WRONGTYPE Operation against a key holding the wrong kind of value
			MULTI => OK
			INCR n => QUEUED
			EXEC NX k IFEQ k => -EXECABORT Transaction discarded because of: invalid check condition syntax
			WATCH k => OK
			SET k v => OK
			MULTI => OK
			EXEC IFEQ z v => nil
			GET n => "1"
			COMMAND GETKEYS EXEC IFEQ NX XX NX b => ["NX" "b"]

			ACL SETUSER app reset on nopass ~n +incr +multi +exec => OK
			AUTH app any => OK
			MULTI => OK
			INCR n => QUEUED
			EXEC XX k => -EXECABORT Transaction discarded because of: NOPERM No permissions to access a key
			MULTI => OK
			INCR n => QUEUED
			EXEC IFEQ n 1 => [2]`)
		}
	})
}
