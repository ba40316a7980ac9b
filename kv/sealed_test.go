package kv_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/coldtest"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/mix"
)

func jobNumber(i int) string { return fmt.Sprintf("job%05d", i) + strings.Repeat(".", 90) }

func (m diskMachine) push(from, to int) {
	for i := from; i < to; i++ {
		m.Expect("LPUSH q "+jobNumber(i), ":")
	}
}

// sealedQueue returns a machine whose list q has some jobs of 100 bytes, in blocks of two on disk. RPOP takes job 0.
func sealedQueue(t *testing.T, jobs int) diskMachine {
	t.Helper()
	m := withDisk(kvtest.New(t))
	m.Expect("DISKV.SETTINGS list-spill-bytes 4kb", "OK")
	m.push(0, jobs)
	m.spill()
	return m
}

func (m diskMachine) needs(line string) []*cold.Fetch {
	return m.Store.Values().Needs(nil, new(kv.Command{Args: args(m.T, line)}).Append(nil), 1<<30)
}

func TestABacklogExceedsTheMemoryAndDrainsInOrder(t *testing.T) {
	m := sealedQueue(t, 0)
	m.Store.LimitMemory(40_000)
	m.push(0, 2000)
	m.spill()
	require.Greater(t, m.stats().ColdBytes, int64(195_000))
	described := m.Store.DescribeKey(0, []byte("q"))
	require.Equal(t, []int64{2000, m.stats().ColdBytes}, []int64{described.Length, described.Disk})
	require.Zero(t, m.reads(func() {
		m.Expect("LLEN q", "2000", "RENAME q r", "OK", "RENAME r q", "OK", "EXPIRE q 999", "1", "RPUSH q last", "2001", "RPOP q", "last")
	}))
	m.restart()
	for i := range 2000 {
		m.Expect("RPOP q", jobNumber(i))
	}
	m.spill()
	require.Zero(t, m.disk.Uses.Load())
}

func TestSealingNeedsBothSettings(t *testing.T) {
	for _, settings := range []string{"values-on-disk yes", "list-spill-bytes 4kb", "values-on-disk yes list-spill-bytes 1mb"} {
		m := diskMachine{Machine: kvtest.New(t)}
		m.Store.RaiseLevel(release.Current)
		m.Expect("DISKV.SETTINGS "+settings, "OK")
		m.push(0, 100)
		m.Expect("LREM q 0 "+jobNumber(50), "1")
	}
}

func TestAListOfTakenJobsStaysPlain(t *testing.T) {
	m := sealedQueue(t, 200)
	for i := range 200 {
		m.Expect("BLMOVE q taken RIGHT LEFT 0", jobNumber(i))
	}
	m.Expect("LTRIM taken 0 9999", "OK", "LREM taken 1 "+jobNumber(100), "1")
}

func TestTrimsUnsealAListOnceSealingIsOff(t *testing.T) {
	for _, off := range []string{"list-spill-bytes 0", "values-on-disk no"} {
		m := sealedQueue(t, 0)
		m.Expect("DISKV.SETTINGS list-spill-bytes 256kb", "OK")
		for range 50 {
			m.Expect("RPUSH q "+strings.Repeat(jobNumber(0)+" ", 300), ":")
		}
		m.spill()
		m.Expect("DISKV.SETTINGS "+off, "OK", "RPUSH q last", "15001")
		m.Store.LimitMemory(1)
		require.Zero(t, m.reads(func() { m.Expect("LTRIM q 0 -1", "OK") }), "the memory is full")
		m.Store.LimitMemory(0)
		m.Expect("LTRIM q 0 -1", "OK", "LPOS q last", "ERR not executed", "LTRIM q 0 -1", "OK", "LPOS q last", "15000")
		kv.RequireSpillable(t, m.Store)
	}
}

func TestTrimsRelieveAFullGroup(t *testing.T) {
	m := diskMachine{Machine: kvtest.New(t)}
	m.Store.RaiseLevel(release.Current)
	m.push(0, 12_000)
	m.Store.LimitMemory(m.Store.Memory() - 100_000)
	m.Expect("DISKV.SETTINGS values-on-disk yes list-spill-bytes 64kb", "OK", "SET k v", "OOM")
	m.Expect("LTRIM q 0 -1", "OK")
	require.InDelta(t, 16*4096, m.stats().Spillable, 4096, "one command seals a bounded part")
	m.Expect("LTRIM q 0 -1", "OK", "SET k v", "OK", "LLEN q", "12000")
}

func TestASealedListRefusesWhatNeedsItsMiddle(t *testing.T) {
	m := sealedQueue(t, 100)
	before := m.Store.Image().DataDigest()
	for _, line := range []string{"LREM q 1 x", "LINSERT q BEFORE x y", "LSET q 0 x", "LPOS q x", "SORT q ALPHA", "SORT q STORE r", "COPY q r", "DUMP q"} {
		name, _, _ := strings.Cut(line, " ")
		refusal := "ERR not executed: " + name + " needs the whole list"
		m.Expect(line, refusal)
		require.Contains(t, m.DoArgs(kv.TransactionArgs(nil, nil, [][][]byte{args(t, "RPOP q 30"), args(t, line)})), refusal)
		m.Expect(`EVAL "redis.call('rpop', 'q') return redis.pcall(unpack(ARGV))" 0 `+line, refusal)
	}
	require.Equal(t, before, m.Store.Image().DataDigest())
	m.Expect("GET q", "WRONGTYPE", "SUNION q", "WRONGTYPE", "OBJECT ENCODING q", "quicklist")
	m.Expect("LTRIM q 0 4", "OK", "LREM q 1 "+jobNumber(99), "1")
}

func TestEachCommandMeetsASealedListWithoutAPanic(t *testing.T) {
	m := sealedQueue(t, 0)
	source := mix.Source{Random: rand.New(rand.NewPCG(1, 110))}
	for range 3000 {
		a := source.Draw()
		resolved, refusal := kv.Commands().Resolve(a)
		if refusal != "" {
			continue
		}
		for _, key := range resolved.Spec.Keys(a) {
			m.DoArgs([][]byte{[]byte("DEL"), key})
			m.DoArgs(append([][]byte{[]byte("RPUSH"), key}, args(t, strings.Repeat(jobNumber(0)+" ", 50))...))
		}
		m.DoArgs(a)
	}
	require.NoError(t, m.Store.CheckCollections())
}

func TestOnlyPopsNeedTheBlocksNearTheEnds(t *testing.T) {
	m := sealedQueue(t, 100)
	for _, line := range []string{"RPOP q", "BLPOP q 0", "LMOVE q r LEFT LEFT", "LTRIM q 1 -1", "EVAL x 1 q"} {
		require.NotEmpty(t, m.needs(line), line)
		require.Zero(t, m.Store.Values().Rewrites(new(kv.Command{Args: args(t, line)}).Append(nil)), "a low disk does not pace it")
	}
	for _, line := range []string{"LPUSH q x", "RPUSHX q x", "LMOVE r q LEFT LEFT", "LLEN q", "DEL q", "RENAME q r"} {
		require.Empty(t, m.needs(line), line)
	}
}

// Such a read cannot be sent back, so a leader must be able to refuse it for a lost block.
func TestAReadThatStaysInTheLogNeedsBlocks(t *testing.T) {
	m := sealedQueue(t, 100)
	needs := func(cmd kv.Command) []*cold.Fetch { return m.Store.Values().Needs(nil, cmd.Append(nil), 1<<30) }
	transaction := func(first, second string) kv.Command {
		return kv.Command{Args: kv.TransactionArgs(nil, nil, [][][]byte{args(t, first), args(t, second)})}
	}
	for _, read := range []string{"LINDEX q 50", "LRANGE q 0 -1"} {
		require.NotEmpty(t, needs(transaction(read, "INCR n")), read)
		require.NotEmpty(t, needs(kv.Command{Args: args(t, read), Session: kv.NewSessionID(1, 1), Seq: 1}), read)
		require.Empty(t, needs(transaction(read, "GET n")), read)
		require.Empty(t, m.needs(read), read)
	}
	require.Empty(t, needs(transaction("LLEN q", "LPUSH q x")))
}

func TestADamagedBlockReturnsFromAPeer(t *testing.T) {
	const jobs, damagedJob = 24_000, 12_000 // it is near no end
	m, peer := sealedQueue(t, 0), sealedQueue(t, 0)
	for _, member := range []diskMachine{m, peer} {
		member.Expect("DISKV.SETTINGS list-spill-bytes 64kb", "OK")
		member.push(0, jobs)
		member.spill()
	}
	isDamaged := func(f *cold.Fetch) bool {
		f.Run()
		return f.Err != nil
	}
	m.disk.Damage([]byte(jobNumber(damagedJob)))
	require.False(t, slices.ContainsFunc(m.needs("RPOP q"), isDamaged))
	m.Expect(fmt.Sprint("LINDEX q ", -damagedJob-1), "IOERR")
	require.ErrorIs(t, m.Store.Image().Records(func([]byte) error { return nil }), cold.ErrChecksum)
	file, err := m.Store.Image().RDB(kv.RDBOptions{})
	require.NoError(t, err)
	_, err = file.WriteTo(io.Discard)
	require.ErrorIs(t, err, cold.ErrChecksum)

	damaged := m.spill().Damaged
	require.Len(t, damaged, 1)
	require.True(t, slices.ContainsFunc(m.needs("RPOP q"), isDamaged), "a leader refuses the pops")
	require.Empty(t, m.needs("LPUSH q x"))
	name := damaged[0].Name
	require.NotNil(t, peer.Store.Values().Renamed()([]cold.Name{name})[0])
	sound := peer.Store.Values().Find(name)
	sound.Run()
	require.NoError(t, damaged[0].Repair(sound.Value))
	require.True(t, m.spill().ReleasedDamaged)
	require.Equal(t, peer.Store.Digest(), m.Store.Digest())
}

func TestARepairLeavesOutOnlyTheLostBlock(t *testing.T) {
	m := sealedQueue(t, 100)
	lost := m.needs("RPOP q")[3].Ref
	config := tightConfig(m.disk)
	config.Omit = func(f *cold.Fetch) bool { return f.Ref == lost }
	s, err := restoreOn(config, withStubs(t, m.Store))
	require.NoError(t, err)
	require.EqualValues(t, 98, s.DescribeKey(0, []byte("q")).Length)

	config.Omit = func(*cold.Fetch) bool { return true }
	m.Store, err = restoreOn(config, withStubs(t, m.Store))
	require.NoError(t, err)
	m.Expect("LPOS q "+jobNumber(99), "0")
	require.NoError(t, m.Store.CheckCollections())
}

func TestARestoreSpillsEachBlockAsItArrives(t *testing.T) {
	m := sealedQueue(t, 2000)
	all, disk := records(t, m.Store.Image()), new(coldtest.Disk)
	var filesBeforeTheEnd int64
	s, err := kv.RestoreOn(tightConfig(disk), func() (record []byte, _ error) {
		if len(all) == 0 {
			return nil, io.EOF
		}
		if len(all) == 2 {
			filesBeforeTheEnd = disk.Uses.Load()
		}
		record, all = all[0], all[1:]
		return record, nil
	})
	require.NoError(t, err)
	require.Positive(t, filesBeforeTheEnd)
	require.Equal(t, m.stats().ColdBytes, s.Values().Stats().ColdBytes)
	require.Equal(t, m.Store.Digest(), s.Digest())
}

func TestASpillLeavesABlockThatHasTakenThePlaceOfAnother(t *testing.T) {
	m := sealedQueue(t, 0)
	m.push(0, 100)
	s := m.Store.Values().Spill()
	s.Work()
	m.Expect("DEL q", "1")
	m.push(100, 200)
	finishSpill(s)
	for i := range 100 {
		m.Expect("RPOP q", jobNumber(100+i))
	}
}

func TestAListStaysReadableWhileATrimWaitsForABlock(t *testing.T) {
	m := sealedQueue(t, 3000)
	values := m.Store.Values()
	waits := 0
	values.OnMiss(func(fetches []*cold.Fetch, _ bool) error {
		waits++
		require.NoError(t, m.Store.CheckCollections())
		fetches[0].Run()
		values.Supply(fetches[0])
		return nil
	})
	for range 20 {
		m.Expect("RPUSH q a b", ":", "LTRIM q 0 -6", "OK")
	}
	require.Positive(t, waits)
}

func TestBlocksReturnIntoMemoryWithoutValuesOnDisk(t *testing.T) {
	m := sealedQueue(t, 100)
	m.Expect("DISKV.SETTINGS values-on-disk no", "OK")
	m.spill()
	require.Zero(t, m.disk.Uses.Load())
	m.Expect("LINDEX q 49", jobNumber(50))
}

func TestALoggedReadThatNeedsABlockIsSentBack(t *testing.T) {
	m := sealedQueue(t, 100)
	replies := applyInOneSlot(m.Machine, countedPipeline(t, 1<<20, "LINDEX q 0", "LINDEX q 50", "DEL q"))
	require.Contains(t, replies[0], jobNumber(99))
	require.Equal(t, []string{kv.SentBack, kv.SentBack}, replies[1:])
}

func TestABacklogMovesAsAPlainList(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	from, to := withDisk(kvtest.NewGroup(t, 1)), withDisk(kvtest.NewGroup(t, 2))
	from.Take(c[1], c[0])
	to.Take(c[1], c[0])
	from.Expect("DISKV.SETTINGS list-spill-bytes 4kb", "OK")
	from.push(0, 1000)
	want := from.Store.Image().DataDigest()
	for _, size := range from.Store.Shards().Sizes() {
		require.Equal(t, size.Whole, size.Resident, "the receiver needs the memory for all of it")
	}
	from.Take(c[2], c[1])
	to.Take(c[2], c[1])
	from.Freeze(2, 2, 0)
	from.spill()
	from.restart()
	require.Positive(t, from.stats().ColdBytes)
	to.Pull(from.Machine, 20_000)
	require.Equal(t, want, to.Store.Image().DataDigest())
	to.Expect("LPOS q "+jobNumber(0), "999")
}

func TestAMergedBacklogEndsTheReplicationStream(t *testing.T) {
	m := newMachine(t)
	m.store.RaiseLevel(release.Current)
	m.do("DISKV.SETTINGS values-on-disk yes list-spill-bytes 4kb")
	feed := m.startFeed()
	m.do("RPUSH q " + strings.Repeat(jobNumber(0)+" ", 100))
	m.do("RENAME q r")
	m.do("LPOP r 30")
	require.Contains(t, string(feed.bytes()), "LPOP")
	require.Equal(t, ":0\r\n", m.do("DISKV.MERGE q r"))
	require.Nil(t, m.store.Feed())
}

// goldenBlocks returns a snapshot whose list has one block on disk, and one in memory.
func goldenBlocks(t *testing.T) (all [][]byte, _ *coldtest.Disk) {
	t.Helper()
	m := sealedQueue(t, 0)
	long := strings.Repeat("e", 1022)
	m.Expect("DISKV.SETTINGS list-spill-bytes 1", "OK", "RPUSH q "+long+" "+strings.Repeat("a", 250)+" tail"+long, "3")
	m.spill()
	m.Expect("RPUSH q "+long, "4")
	return withStubs(t, m.Store), m.disk
}

func TestGoldenBlocks(t *testing.T) {
	all, disk := goldenBlocks(t)
	keys := strings.NewReplacer(strings.Repeat("e", 1022), "\xee").Replace(string(all[3]))
	require.Equal(t, golden.Hex(`02000000 01000000 // kind, count
		0500000000000000 0000000000000000 03 01000000 71 // changed, expiry, type, key
		3e0c0000 01 00 // length, form, place
		fe07 00 ee // an element; ee stands for 1,022 bytes
		14 08 01000000 fd000000 47fd5207 0400000000000000 01000000 00000000 // elements, length, sum, slot; file, offset
		14 8508 01000000 05040000 a54af182 0500000000000000 8208 00 7461696c ee // the same; its element
		fe07 00 ee // an element`), []byte(keys))
	_, err := restoreOn(tightConfig(disk), append(all[:1:1], all[2:]...))
	require.ErrorIs(t, err, kv.ErrRecord, "a block without its file")
}

func FuzzBlocks(f *testing.F) {
	all, disk := goldenBlocks(&testing.T{})
	f.Add(all[3])
	f.Fuzz(func(t *testing.T, keys []byte) {
		var reader kv.ImageReader
		reader.UseDisk(disk)
		image := [][]byte{all[0], all[1], all[2], keys, all[4]}
		for _, record := range image {
			_, _ = reader.Read(record) // it must not panic
		}
		s, err := restoreOn(tightConfig(disk), image)
		if err != nil {
			return
		}
		again, err := restoreOn(tightConfig(disk), withStubs(t, s))
		require.NoError(t, err)
		require.Equal(t, s.Memory(), again.Memory())
	})
}
