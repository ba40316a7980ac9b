package search_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/tests/support/kvtest"
)

func (m *machine) beginDrop() {
	m.tb.Helper()
	m.expect("FT.DROPINDEX i DD", "DISKV.DROPPING ...")
	require.Equal(m.tb, m.store.Slot(), m.store.Stalled(), "no write may share the slot")
	kvtest.EndStall(m.store)
}

func TestADropSparesLaterWrites(t *testing.T) {
	m := indexedHashes(t, 500)
	m.expect("HSET o:invalid k word", "1", "SET o:string 1", "OK", "HSET other t a", "1", "FT.CREATE all SCHEMA t TAG", "OK",
		each(500, "redis.call('HPEXPIRE', 'o:' .. i, 1, 'FIELDS', 1, 'u')"), "nil")
	m.beginDrop()
	began := m.store.Slot()
	m.expect("FT._LIST", "[all]", each(10, "redis.call('HSET', 'o:' .. i, 't', 'b')"), "nil", "HSET o:new t b", "1")
	require.False(t, m.store.LocalReads(), "a member that lags would show keys after the reply")
	w := &world{t: t, m: m, restarted: &machine{tb: t, now: m.now}}
	for range 5 {
		w.restarted.store = kvtest.CopyOf(t, m.store)
		w.m.begin()
		w.restarted.begin()
		w.both("DBSIZE")
	}
	require.True(t, m.store.DroppingSince(began))
	m.now += time.Millisecond // the expiry of a field is no write
	m.finishSteps()
	require.False(t, m.store.DroppingSince(began))
	m.expect("DBSIZE", "14", "FT.SEARCH all @t:{b} LIMIT 0 0", "[11]", "FT.SEARCH all @t:{a} NOCONTENT", "[1 other]")
}

func TestADropGoesOnOnAFullMember(t *testing.T) {
	m := indexedHashes(t, 2000)
	m.do("DISKV.FEED seed")
	cursor, _ := m.store.Feed().Seek(m.store.Feed().End())
	m.limit = 1
	m.store.LimitWorkingMemory(64 << 10)
	m.beginDrop()
	m.finishSteps()
	m.expect("DBSIZE", "0")
	var stream []byte
	for end := m.store.Feed().End().Offset; cursor.Offset() < end; {
		stream = append(stream, cursor.Next(end)...)
	}
	require.Equal(t, 2000, bytes.Count(stream, []byte("\no:")))
	slot, _ := m.store.MassDeletion()
	require.NotZero(t, slot)
}

func TestADropFollowsItsDatabase(t *testing.T) {
	m := indexedHashes(t, 200)
	m.expect(each(100, "redis.call('COPY', 'o:' .. i, 'o:' .. i, 'DB', 1)"), "nil")
	m.beginDrop()
	m.store.LimitWorkingMemory(8 << 20)
	m.expect("SWAPDB 0 1", "OK", `EVAL "redis.call('FLUSHALL') string.rep('x', 1e8)" 0`, "OOM...")
	m.finishSteps()
	m.expect("DBSIZE", "100")
	require.Equal(t, 100, m.store.Keys())

	m = indexedHashes(t, 200)
	m.beginDrop()
	m.expect("FLUSHDB", "OK")
	require.False(t, m.store.IndexStepDue())
}

func TestADropIsAtomicInScriptsTransactionsAndAtLevelThree(t *testing.T) {
	indexedHashes(t, 200).expect(`EVAL "redis.call('FT.DROPINDEX', 'i', 'DD') return redis.call('DBSIZE')" 0`, "0")
	indexedHashes(t, 200).expect("DISKV.EXEC k 0 3 FT.DROPINDEX i DD 1 DBSIZE", "[OK 0]")
	machineAt(t, release.Indexes).expect("FT.CREATE i SCHEMA t TAG", "OK", each(200, "redis.call('HSET', i, 't', 'a')"), "nil",
		"FT.DROPINDEX i DD", "OK", "DBSIZE", "0")
}

// unfinishedWork returns an image with a paused FT.ALTER and a drop, and the place of their four records.
func unfinishedWork(tb testing.TB) (records [][]byte, at int) {
	tb.Helper()
	m := machineAt(tb, release.Fifth) // the records have the memory limit, which depends on the level's price of the script
	m.expect(each(65, "redis.call('HSET', i, 't', 'a')"), "nil", "FT.CREATE i SCHEMA t TAG", "OK",
		"FT.CREATE j SKIPINITIALSCAN SCHEMA t TAG", "OK", "HSET b t x", "1", "HSET a t x", "1")
	m.limit = m.store.Memory() + 1
	m.expect("FT.ALTER j SCHEMA ADD u TAG", "OK")
	m.beginDrop()
	records = kvtest.Records(tb, m.store.Image())
	return records, slices.IndexFunc(records, func(r []byte) bool { return r[0] == image.Index })
}

func TestUnfinishedWorkHasGoldenBytes(t *testing.T) {
	records, at := unfinishedWork(t)
	require.Equal(t, [][]byte{golden.Hex(`
		1f000000 00000000 00 01000000 6a 0400000000000000 // head, database, name, born
		01 0000 00000000 00000000                         // scan, aliases
		05000000 06000000 534348454d41 01000000 74 03000000 544147 01000000 75 03000000 544147
		03 0400000000000000 3203000400000000 01                    // version, defined, cap, paused
		01000000 7300 02000000 3134 ffffff0300000002 01 03000000 // stages, cursor, cap, SKIPINITIALSCAN, words`), golden.Hex(`
		21000000 00000000 01 05 0162 01 0161 // order: head, version, twice slot and key`), golden.Hex(`
		22000000 00000000 00 01000000 69 0800000000000000 // drop: head, database, name, slot
		00 0000 00000000 00000000                         // scan, aliases
		03000000 06000000 534348454d41 01000000 74 03000000 544147
		02 0300000000000000 ffffff0300000002 00           // version, defined, cap, paused`), golden.Hex(`
		23000000 00000000 80b2e60e00000000 // pace`),
	}, records[at:at+4])
}

func FuzzUnfinishedWork(f *testing.F) {
	records, at := unfinishedWork(f)
	f.Add(records[at], records[at+1], records[at+2], records[at+3])
	f.Fuzz(func(t *testing.T, index, order, drop, pace []byte) {
		s, err := kvtest.Restore(slices.Concat(records[:at], [][]byte{index, order, drop, pace}, records[at+4:]))
		if err != nil {
			return
		}
		m := &machine{tb: t, store: s, now: time.Hour}
		kvtest.EndStall(s)
		m.do("HSET a t y u z")
		m.finishSteps()
		require.Equal(t, s.Indexes(), kvtest.CopyOf(t, s).Indexes())
	})
}

// A loader that runs again writes the values that the keys already have.
func TestADropSparesWritesOfEqualValues(t *testing.T) {
	for _, c := range []struct {
		index, fill string
		writes      []string
	}{
		{"SCHEMA t TAG", "redis.call('HSET', i, 't', 'a', 'n', 1)", []string{"HSET 1 t a", "HMSET 2 t a", "HINCRBY 3 n 0", "HSETEX 4 FIELDS 1 t a", "RENAME 6 5", "COPY 8 7 REPLACE"}},
		{"SCHEMA t TAG", "for f = 1, 600 do redis.call('HSET', i, f, 1) end", []string{"HSET 1 1 1", "HSET 2 1 2", "HINCRBY 3 1 0"}},
		{"ON JSON SCHEMA $.n NUMERIC", `redis.call('JSON.SET', i, '$', cjson.encode({n = 1}))`,
			[]string{`JSON.SET 1 $ '{"n":1}'`, "JSON.SET 2 $.n 1", `JSON.MERGE 3 $ '{"n":1}'`, "JSON.NUMINCRBY 4 $.n 0", "JSON.MSET 5 $.n 1"}},
	} {
		m := newMachine(t)
		m.expect(each(70, c.fill), "nil", "FT.CREATE i "+c.index, "OK")
		m.beginDrop()
		m.store.Begin(m.store.Slot()+1, int64(m.now)) // no batch, and so no step
		for _, line := range c.writes {
			m.logged(line)
		}
		m.finishSteps()
		require.Equal(t, len(c.writes), m.store.Keys(), "%v leave %s", c.writes, m.do("KEYS *"))
	}
}
