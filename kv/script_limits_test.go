package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramsAboveOneMiB(t *testing.T) {
	text := strings.Repeat("x", 9<<20)
	source := []byte("return #'" + text + "'")
	library := []byte("#!lua name=l\nredis.register_function('f', function() return #'" + text[:3<<20] + "' end)")

	first := newMachine(t)
	require.Contains(t, first.doArgs(append(args(t, "FUNCTION LOAD"), library)), "at most 1048576")

	m := secondMachine(t)
	require.Contains(t, m.doArgs(append(args(t, "FUNCTION LOAD"), library)), "$1")
	require.Contains(t, m.doArgs(append(args(t, "SCRIPT LOAD"), source)), "$40")
	dump := read(t, []byte(m.do("FUNCTION DUMP"))).Str
	require.Contains(t, m.doArgs(append(args(t, "FUNCTION RESTORE"), dump, []byte("FLUSH"))), "OK")
	m.store = copyOf(t, m.store)
	m.expect("EVALSHA "+sha(string(source))+" 0", fmt.Sprint(":", 9<<20), "FCALL f 0", fmt.Sprint(":", 3<<20))

	require.Contains(t, sharingGroup(t, 1).doArgs(append(args(t, "SCRIPT LOAD"), source)), "too large to copy to all groups")
}

func TestCommandsOfAScriptGetTheRoomOfItsGarbage(t *testing.T) {
	m := secondMachine(t)
	m.expect("SETRANGE k 999999 x", ":1000000")
	m.store.LimitWorkingMemory(4 << 20)
	m.expect(
		`EVAL "local s=('x'):rep(3.5e6) s=nil local _=1 ..1 return #redis.call('get','k')" 0`, ":1000000",
		`EVAL "local s=('x'):rep(3.5e6) return #redis.call('get','k')" 0`, "-OOM not executed",
		`EVAL "for i=1,20 do redis.call('get','k') end return 1" 0`, ":1",
	)
}
