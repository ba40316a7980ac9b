package kv_test

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
	"diskv/tests/support/coldtest"
	"diskv/tests/support/kvtest"
)

const valuesOnDisk = "DISKV.SETTINGS values-on-disk yes"

// tightConfig makes a store spill all that it may, and cache nothing.
func tightConfig(disk cold.Disk) cold.Config {
	return cold.Config{Disk: disk, Memory: 2, MinData: 1, FileBytes: 16 << 10}
}

// diskMachine is a machine with the setting values-on-disk.
type diskMachine struct {
	*kvtest.Machine
	disk *coldtest.Disk
}

func withDisk(m *kvtest.Machine) diskMachine {
	d := diskMachine{m, new(coldtest.Disk)}
	m.Store.RaiseLevel(release.Current)
	m.Store.Values().Attach(tightConfig(d.disk))
	m.Expect(valuesOnDisk, "OK")
	return d
}

// coldKeys returns a machine whose keys k0, k1 and so on have their values on disk.
func coldKeys(t *testing.T, n int) diskMachine {
	t.Helper()
	m := withDisk(kvtest.New(t))
	m.fill("k", n)
	m.spill()
	return m
}

func valueNumber(i int) string { return fmt.Sprintf("value%04d", i) + strings.Repeat(".", 991) }

func (m diskMachine) fill(prefix string, n int) {
	for i := range n {
		m.Expect(fmt.Sprintf("SET %s%d %s", prefix, i, valueNumber(i)), "OK")
	}
}

func (m diskMachine) spill() cold.Result { return cold.SpillNow(m.Store.Values()) }
func (m diskMachine) stats() cold.Stats  { return m.Store.Values().Stats() }

// reads returns the number of reads from the disk during some work.
func (m diskMachine) reads(work func()) int64 {
	before := m.disk.Reads.Load()
	work()
	return m.disk.Reads.Load() - before
}

// restart replaces the store by its own snapshot.
func (m diskMachine) restart() { m.Store = restarted(m.T, m.Store, tightConfig(m.disk)) }

func restarted(t *testing.T, s *kv.Store, c cold.Config) *kv.Store {
	t.Helper()
	next, err := restoreOn(c, withStubs(t, s))
	require.NoError(t, err)
	require.Equal(t, s.Digest(), next.Digest())
	require.Equal(t, s.Values().Spared(), next.Values().Spared())
	s.DropKeys()
	return next
}

func withStubs(tb testing.TB, s *kv.Store) [][]byte {
	tb.Helper()
	image := s.Image()
	image.KeepStubs()
	return records(tb, image)
}

func restoreOn(c cold.Config, all [][]byte) (*kv.Store, error) {
	return kv.RestoreOn(c, func() (record []byte, _ error) {
		if len(all) == 0 {
			return nil, io.EOF
		}
		record, all = all[0], all[1:]
		return record, nil
	})
}

func finishSpill(s cold.Spill) {
	for !s.Adopt() {
		s.Work()
	}
}

func TestCommandsOnKeysReadNoColdValue(t *testing.T) {
	m := coldKeys(t, 12)
	lines := []string{
		"TTL k0", "TYPE k0", "EXISTS k0", "TOUCH k0", "EXPIRE k0 100", "PERSIST k0", "PEXPIRE k0 1", "SCAN 0 TYPE string", "KEYS *", "RANDOMKEY",
		"MEMORY USAGE k1", "OBJECT IDLETIME k1", "DISKV.WATCH k1", "SET k1 v NX", "SETNX k1 v", "SET k1 v KEEPTTL", "MSET k2 v k3 v", "DEL k4", "UNLINK k5",
		"SWAPDB 0 1", "FLUSHALL",
	}
	for _, line := range lines {
		m.Sleep(time.Second)
		encoded := new(kv.Command{Args: args(t, line)}).Append(nil)
		require.Empty(t, m.Store.Values().Needs(nil, encoded, 1<<20), line)
		require.Zero(t, m.reads(func() { require.NotRegexp(t, "^-", m.Do(line)) }), line)
	}
}

func TestNeedsNamesTheColdKeysOfACommand(t *testing.T) {
	m := coldKeys(t, 4)
	m.Expect("FT.CREATE i SCHEMA f TAG", "OK", "HSET h f x g "+valueNumber(9), "2")
	m.spill()
	needs := func(a [][]byte, limit int) (keys []string) {
		for _, f := range m.Store.Values().Needs(nil, new(kv.Command{Args: a}).Append(nil), limit) {
			keys = append(keys, string(f.Key))
		}
		return keys
	}
	require.Equal(t, []string{"k1", "k2"}, needs(args(t, "MGET k1 absent k1 k2"), 1<<20))
	require.Equal(t, []string{"k1"}, needs(args(t, "MGET k1 k2"), 1))
	require.Equal(t, []string{"k1"}, needs(args(t, "SET k1 v GET"), 1<<20))
	require.Equal(t, []string{"k3"}, needs(args(t, "EVAL return 1 k3 k2"), 1<<20))
	require.Equal(t, []string{"h"}, needs(args(t, "DEL k1 h"), 1<<20), "the index needs the old value")
	require.Equal(t, []string{"k2"}, needs(kv.TransactionArgs(nil, nil, [][][]byte{args(t, "TTL k1"), args(t, "APPEND k2 x")}), 1<<20))
}

func TestHotValuesOutlastAPassOverColdOnes(t *testing.T) {
	m := coldKeys(t, 300)
	m.Store.Values().LimitMemory(64 << 10)
	m.Expect("GET k0", "value0000", "GET k0", "value0000")
	for i := 1; i < 300; i++ {
		require.EqualValues(t, 1, m.reads(func() { m.Expect(fmt.Sprint("GET k", i), valueNumber(i)) }))
		if i%10 == 0 {
			require.Zero(t, m.reads(func() { m.Expect("GETEX k0 EX 100", "value0000") }))
		}
		require.Less(t, m.stats().HeapBytes, int64(64<<10))
	}
	require.EqualValues(t, 300_000, m.stats().ColdBytes, "neither a read nor a new expiry takes a value out of its file")
}

func TestUnspilledValuesGiveWayToReads(t *testing.T) {
	m := coldKeys(t, 200)
	m.Store.Values().LimitMemory(100 << 10)
	m.fill("new", 30)
	require.Equal(t, cold.Calm, m.Store.Values().Pressure())
	for i := range 200 {
		m.Do(fmt.Sprint("GET k", i))
	}
	require.Equal(t, cold.Due, m.Store.Values().Pressure())
}

func TestSpillLeavesKeysThatHaveChanged(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.fill("k", 3)
	s := m.Store.Values().Spill()
	s.Work()
	m.Expect("SET k0 "+valueNumber(7), "OK", "DEL k1", "1")
	finishSpill(s)
	m.Expect("GET k0", "value0007", "EXISTS k1", "0", "GET k2", "value0002")
	require.EqualValues(t, 1000, m.stats().ColdBytes)
}

func TestFileStaysWhileAStubHasMovedAway(t *testing.T) {
	m := coldKeys(t, 10)
	m.Expect("DEL k1 k2 k3 k4 k5 k6 k7 k8 k9", "9")
	s := m.Store.Values().Spill()
	s.Work()
	m.Expect("SWAPDB 0 1", "OK") // the copy of k0 finds no key
	finishSpill(s)
	require.EqualValues(t, 10_000, m.stats().FileBytes)
	m.restart()
	m.Expect("SWAPDB 0 1", "OK", "GET k0", "value0000")
	require.EqualValues(t, 10_000, m.spill().Released)
	require.EqualValues(t, 1000, m.stats().FileBytes)
}

func TestCleaningBoundsGarbageAndCopies(t *testing.T) {
	m := coldKeys(t, 400)
	for i := range 1200 {
		m.Expect(fmt.Sprintf("SET k%d %s", i*i*31%397, valueNumber(i)), "OK")
		if i%40 == 39 {
			m.spill()
			require.Less(t, m.stats().FileBytes, int64(400_000*1.45))
		}
	}
	require.Less(t, m.stats().Cleaned, 2*m.stats().Spilled)
	m.Expect("FLUSHALL", "OK")
	m.spill()
	require.Zero(t, m.disk.Uses.Load())
	require.Equal(t, cold.Calm, m.Store.Values().Pressure())
}

func TestFailedSpillLosesNothing(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.fill("k", 3)
	m.disk.WriteErr = errors.New("no space")
	require.ErrorIs(t, m.spill().Err, m.disk.WriteErr)
	require.Equal(t, cold.Full, m.Store.Values().Pressure())
	m.Expect("GET k2", "value0002")
	_, err := restoreOn(tightConfig(m.disk), records(t, m.Store.Image()))
	require.ErrorIs(t, err, m.disk.WriteErr)
	require.NotErrorIs(t, err, kv.ErrRecord)
}

func TestSmallDataNeverSpills(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.Store.Values().Attach(cold.Config{Disk: m.disk, Memory: 1 << 30, FileBytes: 1000})
	m.fill("k", 100)
	require.Nil(t, m.Store.Values().Spill())
}

func TestRoomLimitsOnlyTheResidentPart(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.Store.LimitMemory(10_000)
	n := 0
	for m.Do(fmt.Sprintf("SET k%d %s", n, valueNumber(n))) == "+OK\r\n" {
		n++
	}
	require.Equal(t, 121, n, "a key counts 40 bytes, its name, a stub, and a 64th of its value")
	m.spill()
	m.Expect("SET more v", "OOM command not allowed", "DISKV.SETTINGS values-on-disk no", "values-on-disk must stay on")

	m.Store.LimitMemory(1 << 20)
	m.Expect("SET more v", "OK", "DISKV.SETTINGS maxmemory 100000", "OK", "SET more v", "OOM command not allowed")
	m.Expect("DISKV.SETTINGS values-on-disk no", "OK")
	for m.Store.Values().Pressure() != cold.Calm {
		m.spill()
	}
	require.False(t, m.Store.Values().Active())
	require.Zero(t, m.disk.Uses.Load())
	require.Equal(t, records(t, m.Store.Image()), withStubs(t, m.Store))
	m.Expect("GET k120", "value0120")
}

func TestEvictionOfColdKeysEndsAtTheRoom(t *testing.T) {
	m := coldKeys(t, 200)
	m.Expect("DISKV.SETTINGS maxmemory-policy allkeys-lru", "OK")
	m.Store.LimitMemory(10_000)
	require.Zero(t, m.reads(func() { m.Apply(m.Store.Eviction(1, m.Now)) }))
	require.InDelta(t, 110, m.Store.Keys(), 10)
}

func TestColdValuesBoundTheirCommands(t *testing.T) {
	m := coldKeys(t, 300)
	m.Expect("DISKV.SETTINGS command-time-limit 5", "OK")
	m.Expect(`EVAL "for i = 0, 299 do redis.call('strlen', 'k' .. i % 20) end return 1" 0`, ":1")
	m.Expect(`EVAL "for i = 0, 299 do redis.call('strlen', 'k' .. i) end" 0`, "command-time-limit")
	kvtest.EndStall(m.Store)
	m.Expect("DISKV.SETTINGS command-time-limit 5000", "OK")

	keys := ""
	for i := range 30 {
		m.Expect(fmt.Sprintf(`EVAL "for i = 1, 1000 do redis.call('sadd', KEYS[1], ('m'):rep(30) .. i) end return 1" 1 s%d`, i), ":1")
		keys += fmt.Sprint(" s", i)
	}
	m.spill()
	m.Store.LimitWorkingMemory(400 << 10)
	for _, line := range []string{"SINTERSTORE to" + keys, `EVAL "for _, k in ipairs(KEYS) do redis.call('sadd', k, 'new') end" 30` + keys} {
		require.Less(t, m.reads(func() { m.Expect(line, "working memory") }), int64(15))
	}
}

func TestDamagedValueNeverBecomesAReply(t *testing.T) {
	m, peer := coldKeys(t, 3), coldKeys(t, 3)
	values := m.Store.Values()
	m.disk.Damage([]byte("value0001"))
	for _, line := range []string{"GET k1", "MGET k0 k1", `EVAL_RO "return pcall(redis.call, 'get', 'k1')" 0`} {
		require.Regexp(t, `^-IOERR the value of key "k1" is damaged .* SET or DEL the key`, m.Do(line))
	}
	require.NoError(t, values.Failure())
	require.ErrorIs(t, m.Store.Image().Records(func([]byte) error { return nil }), cold.ErrChecksum)
	file, err := m.Store.Image().RDB(kv.RDBOptions{})
	require.NoError(t, err)
	_, err = file.WriteTo(io.Discard)
	require.ErrorIs(t, err, cold.ErrChecksum)

	require.Equal(t, cold.Due, values.Pressure())
	damaged := m.spill().Damaged
	require.Len(t, damaged, 1, "cleaning copies no damage")
	require.Equal(t, cold.Calm, values.Pressure())
	require.ErrorIs(t, damaged[0].Repair([]byte(valueNumber(2))), cold.ErrChecksum)
	sound := peer.Store.Values().Find(damaged[0].Name)
	sound.Run()
	require.NoError(t, damaged[0].Repair(sound.Value))
	require.True(t, m.spill().ReleasedDamaged)
	require.Equal(t, peer.Store.Digest(), m.Store.Digest())

	peer.Expect("SET k1 "+valueNumber(1), "OK")
	require.Nil(t, peer.Store.Values().Find(damaged[0].Name), "a checksum alone is no proof")
}

func TestLoggedStepWithoutItsValueRuinsTheState(t *testing.T) {
	steps := []string{"HSET h f y", "DEL h", "DEL j", "PEXPIRE h 1", "FT.CREATE other SCHEMA g TEXT", "FT.ALTER ij SCHEMA ADD $.g AS g TAG", "FT.ALTER i SCHEMA ADD g TAG"}
	for _, line := range steps {
		m := withDisk(kvtest.New(t))
		m.Expect("FT.CREATE i SCHEMA f TAG", "OK", "FT.CREATE ij ON JSON SCHEMA $.f AS f TAG", "OK")
		m.Expect("HSET h f x g "+valueNumber(1), "2", fmt.Sprintf(`JSON.SET j $ '{"f":"x","g":"%s"}'`, valueNumber(2)), "OK")
		m.spill()
		m.disk.Damage([]byte("value0001"))
		m.disk.Damage([]byte("value0002"))
		m.Expect("FT.SEARCH i *", "IOERR", "FT.AGGREGATE ij * LOAD *", "IOERR")
		_, err := restoreOn(tightConfig(m.disk), withStubs(t, m.Store))
		require.ErrorIs(t, err, cold.ErrChecksum, "the indexes are built anew")

		m.Do(line)
		m.Sleep(time.Second)
		m.Store.LimitMemory(0)
		m.Begin()
		require.ErrorIs(t, m.Store.Values().Failure(), cold.ErrChecksum, line)
		image := m.Store.Image()
		image.KeepStubs()
		require.Error(t, image.Records(func([]byte) error { return nil }), "no snapshot has that state")
	}
}

func TestRestoreOfABackupSpillsAsItGoes(t *testing.T) {
	m := coldKeys(t, 100)
	m.Expect("EXPIRE k5 100", "1")
	s, err := restoreOn(tightConfig(new(coldtest.Disk)), records(t, m.Store.Image()))
	require.NoError(t, err)
	require.EqualValues(t, 100_000, s.Values().Stats().ColdBytes)
	require.Equal(t, m.Store.Digest(), s.Digest())
	kv.RequireInvariants(t, s)

	left := records(t, m.Store.Image())
	source := record.Source{Next: func() ([]byte, error) {
		next := left[0]
		left = left[1:]
		return next, nil
	}}
	_, err = kv.RestoreFrom(tightConfig(new(coldtest.Disk)), source, kv.RestoreBounds{NoFiles: true})
	require.ErrorContains(t, err, "need new value files")
}

func TestRepairOmitsAKeyFromItsIndexToo(t *testing.T) {
	m := withDisk(kvtest.New(t))
	m.Expect("FT.CREATE i SCHEMA f TAG", "OK", "HSET a f x g "+valueNumber(1), "2", "HSET b f x g "+valueNumber(2), "2")
	m.spill()
	image, c := m.Store.Image(), tightConfig(m.disk)
	image.KeepStubs()
	image.IncludePostings()
	c.Omit = func(f *cold.Fetch) bool { return string(f.Key) == "a" }
	var err error
	m.Store, err = restoreOn(c, records(t, image))
	require.NoError(t, err)
	m.Expect("DBSIZE", ":1", "FT.SEARCH i @f:{x}", "value0002")
	require.Equal(t, 1, m.Store.Indexes()[0].Docs)
}

func TestShardsOnTheirWaySpill(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	from, to := withDisk(kvtest.NewGroup(t, 1)), withDisk(kvtest.NewGroup(t, 2))
	from.Take(c[1], c[0])
	to.Take(c[1], c[0])
	from.fill("{t}", 10)
	from.spill()
	for i := range 8 {
		from.Expect("RPUSH {t}5list "+valueNumber(i), ":")
	}
	want := from.Store.Image().DataDigest()
	from.Take(c[2], c[1])
	to.Take(c[2], c[1])
	from.Freeze(2, 2, 0)
	from.spill()
	require.Equal(t, from.stats().Spillable, from.stats().ColdBytes)
	from.restart()
	for len(to.Store.Migration().Incoming) > 0 {
		batch, _ := from.Store.Shards().Outgoing(2, 2, 0)
		limit := 3000
		if len(to.Store.Migration().Incoming[0].Cursor) < 8 { // among the empty shards
			limit = 51_000
		}
		chunk, err := batch.Chunk(to.Store.Migration().Incoming[0].Cursor, limit)
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n", to.Apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		to.spill()
		require.Equal(t, cold.Calm, to.Store.Values().Pressure())
		to.restart()
	}
	require.Equal(t, want, to.Store.Image().DataDigest())
	from.Apply(kv.MigrationFormat.AppendRelease(nil, 2, 2))
	from.spill()
	require.Zero(t, from.stats().Spillable)
	require.Zero(t, from.disk.Uses.Load())
}

func TestStagedCopySpills(t *testing.T) {
	f, c := newFollower(t), tightConfig(new(coldtest.Disk))
	f.store.RaiseLevel(release.Current)
	f.store.Values().Attach(c)
	f.do(valuesOnDisk)
	f.store.LimitMemory(5000)
	f.beginCopy()
	for i := range 30 {
		f.load(fmt.Sprintf("RPUSH l%d %s", i%15, valueNumber(i)))
		cold.SpillNow(f.store.Values())
	}
	f.store = restarted(t, f.store, c)
	f.load("SET last " + valueNumber(0))
	s := f.store.Values().Spill()
	s.Work()
	f.must(upstream.Step{Kind: upstream.Switch})
	finishSpill(s)
	kv.RequireInvariants(t, f.store)
	require.Contains(t, f.do("LINDEX l3 1"), "value0018")
	require.Len(t, f.store.Values().Needs(nil, f.next(upstream.Step{Kind: upstream.Apply}, "LPOP l4"), 1<<20), 1)
}

// goldenStubs returns a snapshot with one stub.
func goldenStubs(t *testing.T) (all [][]byte, _ *coldtest.Disk) {
	t.Helper()
	m := withDisk(kvtest.New(t))
	m.Expect("RPUSH k "+valueNumber(0)+" "+valueNumber(1), "2")
	m.spill()
	return withStubs(t, m.Store), m.disk
}

func TestGoldenStubs(t *testing.T) {
	all, disk := goldenStubs(t)
	require.Equal(t, golden.Hex(`24000000 01000000 // kind, count
		01000000 2a759ab5bee8755823f212eb17f3d836 d807000000000000 // number, id, size`), all[1])
	require.Equal(t, golden.Hex(`02000000 01000000 // kind, count
		0200000000000000 0000000000000000 43 01000000 6b // changed, expiry, type, key
		15000000 01000000 00000000 d8070000 c2f74687 086b32aa 01 // file, offset, length, sum, digest, large`), all[3])
	_, err := restore(all)
	require.ErrorContains(t, err, "use the whole data directory, or a backup")
	_, err = restoreOn(tightConfig(disk), append(all[:1:1], all[2:]...))
	require.ErrorIs(t, err, kv.ErrRecord, "a stub without its file")
}

func FuzzStubs(f *testing.F) {
	all, disk := goldenStubs(&testing.T{})
	f.Add(all[1], all[3])
	f.Fuzz(func(t *testing.T, files, keys []byte) {
		s, err := restoreOn(tightConfig(disk), [][]byte{all[0], files, all[2], keys, all[4]})
		if err != nil {
			return
		}
		again, err := restoreOn(tightConfig(disk), withStubs(t, s))
		require.NoError(t, err)
		require.Equal(t, s.Memory(), again.Memory())
	})
}

// The receiver of a stream takes GONE for the loss of the shards, and goes on without them.
func TestUnreadableShardsAreNotGone(t *testing.T) {
	for name, harm := range map[string]func(diskMachine){
		"damaged value": func(m diskMachine) { m.disk.Damage([]byte("value0000")) },
		"dropped state": func(m diskMachine) { m.Store.DropKeys() },
	} {
		c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
		from := withDisk(kvtest.NewGroup(t, 1))
		from.Take(c[1], c[0])
		from.fill("{t}", 10)
		from.spill()
		from.Take(c[2], c[1])
		from.Freeze(2, 2, 0)
		harm(from)
		batch, found := from.Store.Shards().Outgoing(2, 2, 0)
		require.True(t, found, name)
		_, err := batch.Chunk(nil, kv.MaxChunk)
		require.Contains(t, migrate.ChunkRefusal(1, err), "IOERR this member cannot read the shards now", name)
		_, err = batch.Chunk([]byte("other"), kv.MaxChunk)
		require.Equal(t, migrate.Gone(1), migrate.ChunkRefusal(1, err), name)
	}
}

func TestDefragmentBringsCachedValuesCloseToTheHeapOfNewOnes(t *testing.T) {
	const keys = 3000
	m := withDisk(kvtest.New(t))
	m.fill("k", keys)
	m.spill()
	m.Store.Values().LimitMemory(1 << 30)
	for i := range keys {
		m.Expect(fmt.Sprint("GETRANGE k", i, " 0 4"), "value")
	}
	for i := range keys {
		if i%10 != 0 {
			m.Expect(fmt.Sprint("DEL k", i), "1")
		}
	}
	gaps := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapInuse - stats.HeapAlloc
	}
	before := gaps()
	for step := range m.Store.Defragment(func(int64) bool { return true }) {
		step(func() bool { return true })
	}
	require.Less(t, gaps(), before-keys*1000/3)
	require.Zero(t, m.reads(func() {
		for i := 0; i < keys; i += 10 {
			m.Expect(fmt.Sprint("GET k", i), valueNumber(i))
		}
	}))
}
