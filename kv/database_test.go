package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/kv"
	"diskv/shard"
)

func TestDatabasesHaveTheirOwnKeys(t *testing.T) {
	m := newMachine(t)
	m.expect(
		"SET k zero", "+OK", "DISKV.DB 1 SET k one EX 9", "+OK", "SET only v", "+OK",
		"DISKV.DB 1 DBSIZE", ":1", "DISKV.DB 1 KEYS *", "*1|$1|k", "DISKV.DB 1 SCAN 0", "*1|$1|k", "DISKV.DB 2 RANDOMKEY", "_",
		"MOVE k 1", ":0", "MOVE none 1", ":0", "MOVE k 0", "the same", "MOVE k 16", "DB index", "MOVE k x", "not an integer",
		"DISKV.DB 1 MOVE k 2", ":1", "DISKV.DB 1 EXISTS k", ":0", "DISKV.DB 2 TTL k", ":9",
		"COPY k k DB 2", ":0", "COPY k k DB 3", ":1", "COPY k k DB 0", "the same",
		"SWAPDB x 1", "invalid first", "SWAPDB 99 x", "invalid second", "SWAPDB 0 16", "DB index", "SWAPDB 0 0", "+OK",
		"SWAPDB 0 2", "+OK", "GET k", "one", "DISKV.DB 2 FLUSHDB", "+OK",
		`DISKV.EXEC k 0 3 EVAL "redis.call('select',3) return redis.call('get','k')" 0 2 GET k 2 SELECT 3 2 GET k`, "zero|$3|one|+OK|$4|zero",
		"DISKV.DB 1 DISKV.DB 2 GET k", "outermost", once(kv.NewSessionID(m.now, 1), 1, "k", "DISKV.DB 1 INCR k"), "outermost",
	)
	require.Equal(t, []kv.DatabaseSize{{Number: 0, Keys: 1, Expires: 1}, {Number: 3, Keys: 1}}, m.store.Databases())
	m.expect("FLUSHALL", "+OK")
	require.Empty(t, m.store.Databases())
	kv.RequireInvariants(t, m.store)
}

func TestWatchAcrossDatabases(t *testing.T) {
	for change, aborted := range map[string][]string{
		"SET here 1": nil, "FLUSHDB": nil, "SWAPDB 0 2": nil, "SWAPDB 1 1": nil,
		"DISKV.DB 1 FLUSHDB": {"here"}, "FLUSHALL": {"here"}, "DISKV.DB 1 MOVE here 0": {"here"},
		"MOVE there 1": {"there"}, "SWAPDB 0 1": {"here", "there"},
		"DISKV.EXEC k 0 3 SWAPDB 0 1 3 SWAPDB 0 1": {"here", "there"},
	} {
		m := newMachine(t)
		m.expect("DISKV.DB 1 SET here v", "+OK", "SET there v", "+OK", "DISKV.DB 1 DISKV.WATCH here there nowhere", "|0-2-1")
		m.do(change)
		m.store = copyOf(t, m.store)
		for _, key := range []string{"here", "there", "nowhere"} {
			require.Equal(t, slices.Contains(aborted, key), m.exec("0-2-1", key, "DBSIZE") == "_\r\n", "%s after %s", key, change)
		}
	}
}

func TestEventsNameTheDatabase(t *testing.T) {
	m := newMachine(t)
	do := m.listen()
	m.expect("SET k v PX 5", "+OK", "DISKV.SETTINGS notify-keyspace-events EA", "+OK")
	require.Equal(t, "move_from k, __keyevent@1__:move_to k", do("MOVE k 1"))
	require.Equal(t, "__keyevent@2__:copy_to c", do("DISKV.DB 1 COPY k c DB 2"))
	do("SWAPDB 1 7")
	m.sleep(time.Second)
	require.Equal(t, "__keyevent@2__:expired c, __keyevent@7__:expired k", do("DEL other"))
}

func TestAShardedGroupHasOneDatabase(t *testing.T) {
	m := newGroup(t, 1)
	all := configs(give(1, 0, shard.Count-1))
	m.take(all[1], all[0])
	for _, line := range []string{"DISKV.DB 1 SET k v", "MOVE k 1", "SWAPDB 0 1", "COPY k k DB 1", `EVAL "redis.call('select',1)" 0`} {
		m.expect(line, "not allowed in cluster mode")
	}
}

// One store also executes transactions that it must undo. The other one restarts from images.
func TestDatabasesSurviveUndoAndRestore(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	draw := func() (lines []string) {
		for range 6 {
			forms := []string{"SET k%d %d", "SET k%d v PX 1%d", "APPEND k%d %d", "DEL k%d k%d", "MOVE k%d %d", "COPY k%d k0 DB %d REPLACE", "SWAPDB %d %d", "SELECT %[1]d"}
			line := fmt.Sprintf(forms[chance.IntN(len(forms))], chance.IntN(3), chance.IntN(3))
			if n := chance.IntN(25); n < 2 {
				line = []string{"FLUSHDB", "FLUSHALL"}[n]
			}
			lines = append(lines, line)
		}
		return lines
	}
	a, b := newMachine(t), newMachine(t)
	for range 40 {
		image := a.store.Image()
		before := records(t, image)
		require.Contains(t, a.doArgs(execArgs(t, nil, append(draw(), `EVAL "('x'):rep(1e9)" 0`)...)), "not executed")
		b.begin()
		kept := execArgs(t, nil, draw()...)
		require.Equal(t, a.doArgs(kept), b.doArgs(kept))
		require.Equal(t, a.store.Digest(), b.store.Digest())
		require.Equal(t, before, records(t, image))
		kv.RequireInvariants(t, a.store)
		b.store = copyOf(t, b.store)
		a.sleep(4 * time.Millisecond)
		b.now = a.now
	}
}

func TestFlushAllEmptiesTheMostDatabases(t *testing.T) {
	m := newMachine(t)
	for db := range uint8(kv.MaxDatabases) {
		set := kv.Command{DB: db, Databases: kv.MaxDatabases, Args: args(t, "SET k v")}
		require.Equal(t, "+OK\r\n", m.apply(set.Append(nil)))
	}
	m.expect("FLUSHALL", "+OK")
	require.Zero(t, m.store.Keys())
}

func TestGoldenBytesOfDatabases(t *testing.T) {
	m := newMachine(t)
	m.do("SWAPDB 0 3")
	all := records(t, m.store.Image())
	require.Equal(t, [][]byte{golden.Hex("0c000000 00000000 00 0100000000000000"), golden.Hex("0c000000 00000000 03 0100000000000000")}, all[1:3])
	for _, wrong := range []string{"00 01", "40 01", "03 02"} {
		all[2] = golden.Hex("0c000000 00000000 " + wrong + "00000000000000")
		_, err := restore(all)
		require.ErrorIs(t, err, kv.ErrRecord, wrong)
	}
}

func TestFlushRemovesAllKeysAndNothingElse(t *testing.T) {
	m := newMachine(t)
	id := kv.NewSessionID(epoch, 7)
	once := "DISKV.ONCE {k}n " + id.String() + " 1 INCR {k}n"
	require.Equal(t, ":1\r\n", m.do(once))
	for i := range 1000 {
		m.do(fmt.Sprintf("SET k%d v EX %d", i, 10+i))
	}
	before := m.store.Image()
	want := records(t, before)
	require.Equal(t, "+OK\r\n", m.do("FLUSHALL"))
	require.Equal(t, ":0\r\n", m.do("DBSIZE"))
	require.Zero(t, m.store.Keys())
	require.Zero(t, m.store.Expires())
	require.Equal(t, "_\r\n", m.do("GET k7"))
	require.Equal(t, "*2\r\n$1\r\n0\r\n*0\r\n", m.do("SCAN 0"))
	require.Equal(t, want, records(t, before), "an image stays as it was")
	require.Equal(t, ":1\r\n", m.do(once), "sessions stay: the reply is that of then")
	require.Equal(t, "_\r\n", m.do("GET {k}n"))
	kv.RequireInvariants(t, m.store)
	require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
	m.sleep(time.Hour / 2)
	require.Equal(t, "+OK\r\n", m.do("SET k7 w"))
	require.Equal(t, "$1\r\nw\r\n", m.do("GET k7"), "what was to expire has nothing to do with what comes after it")
}
