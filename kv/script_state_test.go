package kv_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
)

// secondMachine returns a machine at feature level 0.2.
func secondMachine(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(release.Second)
	return m
}

// tagged returns a machine with n keys in one shard.
func tagged(t *testing.T, n int) *machine {
	t.Helper()
	m := secondMachine(t)
	m.expect(fmt.Sprint(`EVAL "for i=1,ARGV[1] do redis.call('set','{a}'..i,1) end" 0 `, n), "_")
	return m
}

// page returns the next cursor and the keys of one SCAN. how is SCAN, EVAL or EVAL_RO.
func (m *machine) page(how, cursor string, count int) (next string, keys []string) {
	m.t.Helper()
	line := fmt.Sprint("SCAN ", cursor, " COUNT ", count)
	if how != "SCAN" {
		line = fmt.Sprint(how, ` "return redis.call('scan',ARGV[1]+0,'count',ARGV[2])" 0 `, cursor, " ", count)
	}
	v := read(m.t, []byte(m.do(line)))
	for _, e := range v.Elems[1].Elems {
		keys = append(keys, string(e.Str))
	}
	require.LessOrEqual(m.t, len(v.Elems[0].Str), 14)
	return string(v.Elems[0].Str), keys
}

func TestScansInScriptsHonourCount(t *testing.T) {
	m := tagged(t, 300)
	for cursor, pages := "0", 1; ; pages++ {
		m.store = copyOf(t, m.store) // the cursors are part of the state
		var keys []string
		cursor, keys = m.page("EVAL", cursor, 30)
		require.Len(t, keys, 30)
		if pages%2 == 0 {
			m.expect("DEL "+keys[29], ":1")
		}
		if cursor == "0" {
			require.Equal(t, 10, pages)
			break
		}
	}
	cursor, first := m.page("EVAL", "0", 5)
	_, second := m.page("SCAN", cursor, 5)
	require.Less(t, first[4], second[0], "a query continues the scan of a script")

	m = tagged(t, 10_001)
	m.expect(`EVAL "for i=1,10001 do redis.call('sadd','s','m'..i) end return redis.call('sscan','s',0,'count',1e6)[1]" 0`, "$1|0")
	cursor, all := m.page("EVAL", "0", 1e6)
	require.Equal(t, "0", cursor)
	require.Len(t, all, 10_002)
}

func TestAFastScanLeavesASlowOneItsCursor(t *testing.T) {
	const fast = ` "local c='0' repeat c=redis.call('scan',c,'count',1)[1] until c=='0'" 0`
	m := tagged(t, 6000)
	for slow, other := range map[string]string{"SCAN": "EVAL_RO", "EVAL": "EVAL"} {
		cursor, first := m.page(slow, "0", 3)
		m.expect(other+fast, "_")
		_, second := m.page(slow, cursor, 3)
		require.Less(t, first[2], second[0], slow)
	}
}

func TestARefusedScriptLeavesNoCursor(t *testing.T) {
	m := tagged(t, 10)
	m.page("EVAL", "0", 1)
	idle := copyOf(t, m.store)
	m.store.LimitWorkingMemory(1 << 20)
	m.expect(`EVAL "redis.call('scan',redis.call('scan',0,'count',1)[1],'count',1) return ('x'):rep(2e6)" 0`, "-OOM not executed")
	idle.Begin(m.slot, m.now)
	require.Equal(t, idle.Digest(), m.store.Digest())
}

func TestTimeGrowsFromScriptToScript(t *testing.T) {
	const source = ` "local t,u=redis.call('time'),redis.call('time') assert(t[2]==u[2]) return string.format('%d%06d',t[1],t[2])" 0`
	m := secondMachine(t)
	now := func(command string) int64 {
		micros, err := strconv.ParseInt(string(read(t, []byte(m.do(command+source))).Str), 10, 64)
		require.NoError(t, err)
		return micros
	}
	start := now("EVAL")
	require.Equal(t, m.now/1000, start)
	require.Equal(t, start+1, now("EVAL"))
	m.store = copyOf(t, m.store)
	require.Equal(t, start+2, now("EVAL"))
	require.Equal(t, []int64{start + 3, start + 4}, []int64{now("EVAL_RO"), now("EVAL_RO")})
	m.sleep(time.Millisecond)
	require.Equal(t, start+1000, now("EVAL"))
	m.store.SetWallOffset(-int64(time.Second))
	require.Equal(t, start+1001, now("EVAL"), "the next leader's clock is behind")
	m.store.SetWallOffset(-int64(time.Hour))
	require.Equal(t, start+1000-time.Hour.Microseconds(), now("EVAL"), "a wrong clock was corrected")
}

func TestTheStateOfScriptsInAnImage(t *testing.T) {
	m := tagged(t, 3)
	m.expect(`EVAL "redis.call('time') redis.call('scan',redis.call('scan',0,'count',1)[1],'count',1)" 0`, "_")
	all := records(t, m.store.Image())
	at := 0
	for all[at][0] != 22 {
		at++
	}
	require.Equal(t, golden.Hex(`
		16000000 02000000 // scripting
		00401e18240a0600  // time
		873cd82ff2550000 00000000 04000000 7b617d32 // used
		877cb959cf450000 01000000 04000000 7b617d33 // awaited`), all[at])
	described, err := new(kv.ImageReader).Read(all[at])
	require.NoError(t, err)
	require.Equal(t, "scripting", described.Kind)
	all[at][21] = 0 // the name of a query's cursor
	_, err = restore(all)
	require.ErrorIs(t, err, kv.ErrRecord)
}
