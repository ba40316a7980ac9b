package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

// as gives the user u new rules, and executes further commands in its name.
func (m *machine) as(rules string) *machine {
	m.t.Helper()
	m.user = kv.Member
	require.Contains(m.t, m.do("DISKV.ACL SETUSER u reset "+rules), "*2\r\n")
	m.user = "u"
	return m
}

func TestStoreChecksTheUserOfACommand(t *testing.T) {
	for _, c := range []struct{ rules, command, reply string }{
		{"+@all %W~k", "SET k v", "+OK"},
		{"+@all %W~k", "SET k v GET", "NOPERM"},
		{"+@all %W~k", "STRLEN k", ":0"},
		{"+@all %R~k", "DISKV.DB 1 DEL k", "NOPERM"},
		{"+@all %R~k", "BITFIELD k GET u8 0", "*1"},
		{"+@all %R~k", "BITFIELD k GET u8 0 SET u8 0 1", "NOPERM"},
		{"+@write ~a", "DISKV.EVICT 1 0 b", "NOPERM"},
		{"+@all -@read ~*", "GET k", "the 'get' command"},
		{"+object -object|freq ~*", "OBJECT FREQ k", "the 'object|freq' command"},
		{"+sort %R~*", "SORT k BY w*", "*0"},
		{"+sort %R~*", "SORT k STORE d", "NOPERM"},
		{"+sort ~k ~w* (+get ~*)", "SORT k GET w*", "insufficient ACL permissions"},
		{"+mget ~a (+mget ~b)", "MGET b", "*1"},
		{"+mget ~a (+mget ~b)", "MGET a b", "one of the keys"},
		{"+@all ~{t}a ~{t}z", "DISKV.RANGE {t}a {t}z", "one of the keys"},
		{"+@all %R~*", "DISKV.RANGE {t}a {t}z", "*"},
		{"+@all ~a", "DISKV.EXEC a 0 2 INCR a 2 INCR b", "*2\r\n:1\r\n-NOPERM"},
		{"+@all &a", "DISKV.EXEC a 0 3 SPUBLISH a m 3 PUBLISH b m", "*2\r\n:0\r\n-NOPERM"},
		{"+@all ~a", `EVAL "return redis.call('incr','b')" 0`, "can't access at least one of the keys"},
		{"+eval_ro ~*", `EVAL_RO "return redis.call('get','b')" 0`, "can't run this command"},
		{"+eval +get ~a", `EVAL "local may=redis.acl_check_cmd return {may('get','a'),may('get','b'),may('get')}" 0`, "*3\r\n:1\r\n_\r\n:1"},
	} {
		m := newMachine(t).as(c.rules)
		m.store = copyOf(t, m.store)
		require.Contains(t, m.do(c.command), c.reply, "%s: %s", c.rules, c.command)
	}
}

func TestRepeatedWriteKeepsItsReplyAfterARevocation(t *testing.T) {
	m, once := newMachine(t).as("+@all ~*"), "DISKV.ONCE k "+kv.NewSessionID(epoch, 1).String()
	require.Equal(t, ":1\r\n", m.do(once+" 1 INCR k"))
	m.do("DISKV.ACL DELUSER u")
	require.Equal(t, ":1\r\n", m.do(once+" 1 INCR k"))
	require.Contains(t, m.do(once+" 2 INCR k"), "-NOPERM")
}

func TestSlowPatternOfAUserEndsWithTheBudget(t *testing.T) {
	m := newMachine(t).as("+@all ~*[" + strings.Repeat("b", 30<<10) + "]")
	require.Contains(t, m.do("INCR "+strings.Repeat("a", 30<<10)+"b"), "work budget")
	require.Zero(t, m.store.Keys())
}

func TestNewUserPassesNoRightsToADeletedOneOfItsName(t *testing.T) {
	m := newMachine(t).atSecondLevel().as("+@all ~*")
	set := kv.Command{User: "u", UserBorn: kv.BirthOf(m.store.Users().Get("u")), Args: args(t, "SET k v")}
	require.Equal(t, "+OK\r\n", m.apply(set.Append(nil)))
	m.do("DISKV.ACL DELUSER u")
	require.Contains(t, m.as("+@all ~*").apply(set.Append(nil)), "-NOPERM")
}

func TestStoreChecksTheDatabasesOfAUser(t *testing.T) {
	m := newMachine(t)
	require.Contains(t, m.do("DISKV.ACL SETUSER u db=1"), "Syntax error")
	require.Equal(t, "-ERR syntax error\r\n", m.do("DISKV.ACL LOAD u"))
	m.atSecondLevel()
	require.Contains(t, m.do(`DISKV.ACL LOAD "u +@all ~* db=1 (db=2 +get ~*)" "v on"`), "*2\r\n")
	require.Contains(t, m.do(`DISKV.ACL LOAD "v on" "w wrong"`), "Syntax error")
	m.user, m.store = "u", copyOf(t, m.store)
	for line, reply := range map[string]string{
		"SET k v":             "-NOPERM No permissions to access database",
		"DISKV.DB 1 SET k v":  "+OK",
		"DISKV.DB 2 GET k":    "_",
		"DISKV.DB 1 MOVE k 2": "-NOPERM",
		"DISKV.DB 1 FLUSHALL": "-NOPERM",
		"DISKV.EXEC k 0 2 INCR n 2 SELECT 1 2 INCR n":                   "no permission\r\n+OK\r\n:1",
		`EVAL "redis.call('select',1) return redis.call('incr','m')" 0`: ":1",
		`EVAL "return redis.call('incr','m')" 0`:                        "ACL failure in script: No permissions to access database",
	} {
		require.Contains(t, m.do(line), reply, line)
	}
}

func TestStepOfMigrateNeedsItsDatabase(t *testing.T) {
	m := newMachine(t)
	m.atSecondLevel()
	m.as("+migrate ~* db=1")
	for db, reply := range []string{"-NOPERM No permissions to access database\r\n", ":0\r\n"} {
		m.begin()
		step := kv.Command{User: "u", Purpose: kv.ForMigrate, DB: uint8(db), MaxValue: 1 << 20, Args: args(t, "DEL k")}
		require.Equal(t, reply, m.apply(step.Append(nil)))
	}
}
