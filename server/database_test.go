package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestDatabasesAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { forwarding(o); o.Databases = 20 })
		for member := range 3 {
			c := g.dial(member)
			require.Equal(t, []string{"OK", "OK", "OK", "nil", "OK"}, c.pipeline("FLUSHALL", "SET k zero", "SELECT 19", "GET k", "SET k last"))
			c.script(`
			SELECT 20 => -ERR DB index is out of range
			DISKV.DB 20 GET k => -ERR DB index is out of range
			DISKV.DB 0 GET k => "zero"
			WATCH k => OK
			SELECT 1 => OK
			SET k one => OK
			MULTI => OK
			GET k => QUEUED
			SELECT 19 => QUEUED
			SELECT 20 => QUEUED
			SET k v WRONG => QUEUED
			GET k => QUEUED
			EXEC => ["one" OK -ERR DB index is out of range -ERR syntax error "last"]
			GET k => "last"

			WATCH k => OK
			SELECT 1 => OK
			WATCH k => OK
			DEL k => 1
			MULTI => OK
			SELECT 2 => QUEUED
			EXEC => nil`)
			require.Contains(t, c.text("CLIENT INFO"), " db=1 ")
			once := "DISKV.ONCE n " + c.text("DISKV.SESSION") + " 1 INCR n"
			require.Equal(t, []string{"1", "1", `"1"`, "RESET", `["zero" nil]`}, c.pipeline(once, once, "GET n", "RESET", "MGET k n"))
		}
		require.Contains(t, g.dial(g.leader()).text("INFO keyspace"), "db1:keys=1,expires=0,avg_ttl=0,keys_with_volatile_items=0\r\ndb19:keys=1,")
	})
}

func TestExpiredKeysAreCounted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("SET deleted v EX 1000", "DEL deleted", "SET k v PX 1")
		require.Eventually(t, func() bool { return c.do("EXISTS k") == "0" }, time.Minute, time.Millisecond)
		require.EqualValues(t, 1, number(t, c.text("INFO stats"), "expired_keys"))
		c.do("CONFIG RESETSTAT")
		require.Zero(t, number(t, c.text("INFO stats"), "expired_keys"))
	})
}
