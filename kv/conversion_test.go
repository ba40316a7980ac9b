package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

var (
	halving      = configs(give(1, 0, shard.Count-1), give(2, shard.Count/2, shard.Count-1))
	convertFirst = kv.MigrationFormat.AppendConvert(nil, halving[1], []string{"m:1"})
)

// convertible returns a plain group at feature level 0.2, after some commands.
func convertible(t *testing.T, lines ...string) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(release.Second)
	for _, line := range lines {
		require.NotEqual(t, byte('-'), m.do(line)[0], line)
	}
	return m
}

func TestConvertedGroupKeepsItsStateAndGivesShards(t *testing.T) {
	m := convertible(t, "DISKV.SETTINGS standalone-replies no", "SET foo 1 EX 100", "SET bar 2", loadLibrary,
		"DISKV.DB 3 SET gone 1", "DISKV.DB 3 DEL gone", "SWAPDB 0 5", "SWAPDB 0 5") // history that a sharded image cannot have
	token := strings.Fields(m.do("DISKV.WATCH bar"))[1]
	require.Equal(t, "+OK\r\n", m.apply(convertFirst))
	kv.RequireInvariants(t, m.store)
	require.Equal(t, "$1\r\n1\r\n", m.do("GET foo"))
	require.Contains(t, m.do("MGET foo bar"), "CROSSSLOT")
	require.Contains(t, m.do("DISKV.DB 3 SET gone 1"), "SELECT is not allowed")
	require.Equal(t, "_\r\n", m.do("DISKV.EXEC bar 1 "+token+" bar 2 GET bar"), "the history of the watch is gone")
	require.True(t, m.store.SharesPrograms())
	require.NotZero(t, m.store.ProgramsVersion(), "other groups get the library")

	restored := copyOf(t, m.store)
	require.Equal(t, []string{"m:1"}, restored.Shardmasters())
	require.Equal(t, m.store.Digest(), restored.Digest())
	require.Equal(t, m.store.Bytes(), restored.Bytes())

	m.store = restored
	second := newGroup(t, 2)
	second.store.RaiseLevel(release.Second)
	require.Equal(t, "+OK\r\n", m.take(halving[2], nil))
	require.Equal(t, "+OK\r\n", second.take(halving[2], halving[1]))
	second.pull(m, 1000)
	require.Equal(t, "+OK\r\n", m.apply(convertFirst), "a late repetition")
	require.Contains(t, m.apply(kv.MigrationFormat.AppendConvert(nil, halving[1], []string{"other:1"})), "already", "a concurrent conversion")
	require.Equal(t, "+OK\r\n", m.apply(kv.MigrationFormat.AppendShardmasters(nil, []string{"m:2"})))
	require.Equal(t, []string{"m:2"}, m.store.Shardmasters())
	require.Equal(t, "-WRONGSHARD 12182 2\r\n", m.do("GET foo"))
	require.Equal(t, "$1\r\n1\r\n", second.do("GET foo"))

	m.store.Shards().Relocate(shard.Relocation{Lineage: 7})
	require.False(t, copyOf(t, m.store).Converted(), "a restored copy has other shardmasters")
}

func TestConversionEndsTheWaitsThatAClusterRefuses(t *testing.T) {
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Second)
	fitting, crossed, elsewhere := l.enter("BLPOP foo 0"), l.enter("BLPOP foo bar 0"), l.enter("DISKV.DB 3 BLPOP foo 0")
	l.settle()
	require.Equal(t, []string{"blocked", "blocked"}, []string{crossed.state, elsewhere.state})
	require.Equal(t, "+OK\r\n", l.apply(convertFirst))
	l.Step()
	fromOldLeader := l.resume(l.prepare("BLPOP bar foo 0"), 1)
	l.settle()
	require.Contains(t, crossed.state, "CROSSSLOT")
	require.Contains(t, fromOldLeader.state, "CROSSSLOT")
	require.Contains(t, elsewhere.state, "SELECT is not allowed")
	l.settle("RPUSH foo job")
	require.Equal(t, "foo job", fitting.state)
}

func TestRefusedConversionChangesNothing(t *testing.T) {
	sharded := newGroup(t, 1)
	sharded.store.RaiseLevel(release.Second)
	other := convertible(t)
	other.apply(kv.MigrationFormat.AppendConvert(nil, configs(give(2, 0, shard.Count-1))[1], []string{"m:1"}))
	large := strings.Repeat(" ", 4<<20)
	for _, tc := range []struct {
		m       *machine
		command []byte
		want    string
	}{
		{newMachine(t), convertFirst, "unknown kind"},
		{convertible(t, "DISKV.DB 15 SET k v"), convertFirst, "database 15 holds keys (1)"},
		{convertible(t, "DISKV.FOLLOW source:1"), convertFirst, "REPLICAOF NO ONE"},
		{sharded, convertFirst, "group 1 of a sharded cluster already"},
		{sharded, kv.MigrationFormat.AppendShardmasters(nil, []string{"m:1"}), "from --shardmasters"},
		{other, convertFirst, "group 2 of a sharded cluster already"},
		{withProgram(t, "SCRIPT", "LOAD", "return 1"+large), convertFirst, "too large to copy"},
		{withProgram(t, "FUNCTION", "LOAD", string(args(t, loadLibrary)[2])+large), convertFirst, "too large to copy"},
		{convertible(t), kv.MigrationFormat.AppendConvert(nil, halving[2], []string{"m:1"}), "malformed"},
		{convertible(t), kv.MigrationFormat.AppendConvert(nil, configs(give(1, 0, 5))[1], []string{"m:1"}), "malformed"},
		{convertible(t), kv.MigrationFormat.AppendConvert(nil, halving[1], nil), "malformed"},
	} {
		before := records(t, tc.m.store.Image())
		require.Contains(t, tc.m.apply(tc.command), tc.want)
		require.Equal(t, before[1:], records(t, tc.m.store.Image())[1:], tc.want)
	}
}

func withProgram(t *testing.T, words ...string) *machine {
	t.Helper()
	m := convertible(t)
	require.Equal(t, byte('$'), m.doArgs([][]byte{[]byte(words[0]), []byte(words[1]), []byte(words[2])})[0])
	return m
}

func TestConversionFormats(t *testing.T) {
	const config = `35000000 01 00 0000 0100000000000000
		01000000 0100000000000000 01000000 07000000 686f7374313a31
		01000000 0040 0100000000000000`
	const shardmasters = " 01000000 03000000 6d3a31"
	require.Equal(t, golden.Hex("81 0a 0000 "+config+shardmasters), convertFirst)
	require.Equal(t, golden.Hex("81 0c 0000"+shardmasters), kv.MigrationFormat.AppendShardmasters(nil, []string{"m:1"}))
	m := convertible(t)
	m.apply(convertFirst)
	all := records(t, m.store.Image())
	require.Equal(t, golden.Hex("05 000000 01000000 0100000000000000 0000 00 "+config+shardmasters), all[len(all)-2])

	setup := convertible(t, "DISKV.SETTINGS maxmemory 7 standalone-replies no").store.Setup()
	require.Equal(t, golden.Hex("01000000 09000000 6d61786d656d6f7279 01000000 37"), setup[len(kv.New().Users().Append(nil)):])
}

func TestMisfits(t *testing.T) {
	m := convertible(t, "SET a 1", "MSET {t}a 1 {t}b 2", "MGET a a", "SORT {t}l BY {t}w*", "SORT l BY nosort", `EVAL "return redis.call('GET', '{a}x')" 1 a`)
	require.Empty(t, m.store.ClusterCheck().Misfits())
	for _, line := range []string{
		"MGET a a b", "MGET c d", "DEL a b", "DISKV.DB 2 GET a", "DISKV.EXEC a 0 2 GET a 2 GET b",
		`EVAL "return redis.call('GET', 'b')" 1 a`, `EVAL_RO "return redis.call('GET', 'b')" 0`, `EVAL "#!lua flags=no-cluster\nreturn 1" 0`,
		"SORT_RO l BY w*", "MOVE none 1", "COPY none {none}2 DB 1", "SWAPDB 4 5",
		"MGET", "RENAME a", // refused anyway
	} {
		m.do(line)
	}
	ws := kv.NewWaiters(1 << 20)
	l := &waitingLeader{machine: m, Waiters: ws}
	l.Follow(m.store, true)
	l.enter("BRPOP high low 0")
	l.enter("BLPOP {q}high {q}low 0")
	l.enter("DISKV.DB 3 BLPOP jobs 0")
	shown := func() (lines []string) {
		for _, misfit := range m.store.ClusterCheck().Misfits() {
			lines = append(lines, fmt.Sprint(misfit.Command, " ", misfit.Calls, " ", strings.Fields(misfit.Reason)[0], " ", misfit.Example))
		}
		return lines
	}
	require.Equal(t, []string{
		"brpop 1 keys [high low]", "copy 1 database [1]", "del 1 keys [a b]", "eval 1 script [#!lua flags=no-cluster\nreturn 1]", "eval 1 script [a b]",
		"eval_ro 1 script [b]", "exec 1 keys [a b]", "mget 2 keys [a b]", "move 1 database [1]", "select 2 database [3]",
		"sort_ro 1 pattern [w]", "swapdb 1 database [4]",
	}, shown())

	require.Zero(t, m.store.ClusterCheck().Cover(time.Second))
	require.Equal(t, time.Second, m.store.ClusterCheck().Cover(2*time.Second))
	m.store.ResetCounts()
	require.Zero(t, m.store.ClusterCheck().Cover(3*time.Second))
	m.do("MGET a b")
	m.sleep(time.Hour)
	m.do("MGET c d")
	require.Equal(t, []string{"mget 2 keys [c d]"}, shown())
	require.Equal(t, m.now/int64(time.Millisecond), m.store.ClusterCheck().Misfits()[0].Last, "a read has its own time")
}

func TestGroupWithoutShardsCopiesASetup(t *testing.T) {
	source := convertible(t, "DISKV.ACL SETUSER app on nopass +get", "DISKV.ACL SETUSER both on +get",
		"DISKV.SETTINGS maxmemory 1000000000 maxmemory-policy allkeys-lru")
	heir := newGroup(t, 2)
	command, err := heir.store.SetupCommand(source.store.Setup())
	require.NoError(t, err)
	require.Nil(t, command, "release 0.1 could not apply it")

	heir.store.RaiseLevel(release.Second)
	heir.do("DISKV.ACL SETUSER both off")
	heir.do("DISKV.SETTINGS maxmemory 2000000000")
	command, err = heir.store.SetupCommand(source.store.Setup())
	require.NoError(t, err)
	require.Equal(t, "+OK\r\n", heir.apply(command))
	require.True(t, heir.store.Users().Named("app").Accepts(""))
	require.False(t, heir.store.Users().Named("both").Accepts(""))
	require.Equal(t, "allkeys-lru", heir.store.Policy())
	require.EqualValues(t, 2000000000, heir.store.MemoryCap())
	require.Equal(t, heir.store.Digest(), copyOf(t, heir.store).Digest())
	again, err := heir.store.SetupCommand(source.store.Setup())
	require.NoError(t, err)
	require.Nil(t, again)

	require.Equal(t, "+OK\r\n", heir.take(configs(give(2, 0, shard.Count-1))[1], nil))
	heir.do("DISKV.ACL DELUSER app")
	require.Equal(t, "+OK\r\n", heir.apply(command))
	require.Nil(t, heir.store.Users().Named("app"), "a late copy revives no user")
}

func FuzzConversionAndSetup(f *testing.F) {
	f.Add(convertFirst[4:])
	f.Add(convertible(&testing.T{}, "DISKV.ACL SETUSER app on +get", "DISKV.SETTINGS maxmemory 7").store.Setup())
	f.Fuzz(func(t *testing.T, b []byte) {
		plain := convertible(t, "SET k v")
		plain.apply(append(convertFirst[:4:4], b...))
		heir := newGroup(t, 2)
		heir.store.RaiseLevel(release.Second)
		if command, _ := heir.store.SetupCommand(b); command != nil {
			require.Equal(t, "+OK\r\n", heir.apply(command))
			again, _ := heir.store.SetupCommand(b)
			require.Nil(t, again, "the mover would wait for ever")
		}
		for _, m := range []*machine{plain, heir} {
			require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
		}
	})
}

func TestShortPathLeavesOtherShardsAlone(t *testing.T) {
	m := convertible(t, "DISKV.SETTINGS standalone-replies no", "SET bar 2")
	m.apply(convertFirst)
	m.take(halving[2], nil)
	second := newGroup(t, 2)
	second.store.RaiseLevel(release.Second)
	second.take(halving[2], halving[1])
	second.pull(m, 1000)
	require.Contains(t, m.do("GET foo"), kv.CodeWrongShard)
	for _, line := range []string{"GET bar", "GET foo", "GET bar"} {
		reply, _, _ := m.store.QueryOrBegin(nil, m.now, (&kv.Command{Args: words(line)}).Append(nil))
		require.Equal(t, m.do(line), string(reply))
	}
}
