package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

// These tests run the work of docs/dev/unpaid-work.md on a full member.

const unpaidKeys = 3000

func fillWith(m *kvtest.Machine, body string) {
	m.Expect(fmt.Sprintf(`EVAL "for i = 1, %d do local k = '{a}' .. i %s end return 1" 1 {a}`, unpaidKeys, body), ":1")
}

// makeFull also sets the lowest command-time-limit.
func makeFull(m *kvtest.Machine) {
	m.Expect("DISKV.SETTINGS command-time-limit 1 notify-keyspace-events KEA", "+OK")
	m.Store.LimitMemory(1)
}

// drain runs slots until done. Each must be short, and none may add memory.
func drain(m *kvtest.Machine, slot func(), done func() bool) {
	m.T.Helper()
	for turn := 0; !done(); turn++ {
		require.Less(m.T, turn, unpaidKeys, "no progress")
		work, memory := m.Store.Work(), m.Store.Memory()
		m.Store.LimitMemory(1)
		kvtest.EndStall(m.Store)
		slot()
		require.Less(m.T, m.Store.Work()-work, int64(64<<20))
		require.LessOrEqual(m.T, m.Store.Memory(), memory)
	}
}

func currentMachine(t *testing.T) *kvtest.Machine {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	m.Expect("FT.CREATE i SCHEMA t TAG", "+OK")
	return m
}

func TestExpiryOnAFullMember(t *testing.T) {
	for name, body := range map[string]string{
		"strings":        "redis.call('SET', k, 1, 'PX', 5)",
		"documents":      "redis.call('HSET', k, 't', i) redis.call('PEXPIRE', k, 5)",
		"fields":         "redis.call('HSETEX', '{a}', 'PX', 5 + i, 'FIELDS', 1, k, 1)",
		"indexed fields": "redis.call('HSET', k, 'u', 1) redis.call('HSETEX', k, 'PX', 5, 'FIELDS', 1, 't', i)",
	} {
		t.Run(name, func(t *testing.T) {
			m := currentMachine(t)
			fillWith(m, body)
			makeFull(m)
			m.Sleep(2 * time.Second)
			before := m.Store.Memory()
			drain(m, m.Begin, func() bool {
				at, ok := m.Store.NextExpiry()
				return !ok || at > m.Now
			})
			require.Less(t, m.Store.Memory(), before)
		})
	}
}

func TestSessionsExpireOnAFullMember(t *testing.T) {
	m := currentMachine(t)
	for i := range 1000 {
		m.Do(once(kv.NewSessionID(m.Now, uint64(i+1)), 1, "k", "INCR k"))
	}
	require.Equal(t, 1000, m.Store.Sessions())
	makeFull(m)
	m.Sleep(2 * kv.SessionLifetime)
	drain(m, m.Begin, func() bool { return m.Store.Sessions() == 0 })
}

func TestEvictionOnAFullMember(t *testing.T) {
	for name, body := range map[string]string{
		"strings":   "redis.call('SET', k, 1)",
		"long keys": "if i < 50 then redis.call('SET', k .. ('x'):rep(60000), 1) end",
		"documents": "redis.call('HSET', k, 't', i)",
	} {
		t.Run(name, func(t *testing.T) {
			m := currentMachine(t)
			fillWith(m, body)
			m.Expect("DISKV.SETTINGS maxmemory-policy allkeys-lru", "+OK")
			makeFull(m)
			evict := func() { require.Regexp(t, "^:", m.Apply(m.Store.Eviction(1, m.Now))) }
			drain(m, evict, func() bool { return m.Store.Keys() == 0 })
		})
	}
}

func TestShardsMoveBetweenFullMembers(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 0, shard.Count-1))
	from, to := kvtest.NewGroup(t, 1), kvtest.NewGroup(t, 2)
	from.Store.RaiseLevel(release.Current)
	to.Store.RaiseLevel(release.Current)
	from.Take(c[1], c[0])
	fillWith(from, "redis.call('HSETEX', k, 'EX', 1000, 'FIELDS', 1, 't', ('x'):rep(1000))")
	makeFull(from)
	makeFull(to)
	before := from.Store.Memory()
	require.Equal(t, stepDone, from.Take(c[2], nil))
	require.Equal(t, stepDone, to.Take(c[2], c[1]))
	require.Equal(t, stepDone, from.Freeze(2, 2, 0))
	require.Less(t, from.Store.Memory(), before+256<<10)

	const limit, chunkBytes = 1 << 20, 64 << 10
	to.Store.LimitMemory(limit)
	outgoing, _ := from.Store.Shards().Outgoing(2, 2, 0)
	reply := stepDone
	for reply == stepDone {
		chunk, err := outgoing.Chunk(to.Store.Migration().Incoming[0].Cursor, chunkBytes)
		require.NoError(t, err)
		reply = to.Apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk))
	}
	require.Regexp(t, "^-OOM", reply)
	require.Less(t, to.Store.Memory(), int64(limit+limit/4+2*chunkBytes))
	to.Store.LimitMemory(0)
	to.Pull(from, chunkBytes)
	require.Equal(t, unpaidKeys, to.Store.Keys())
}

func TestTheLevelRisesOnAFullMember(t *testing.T) {
	m := kvtest.New(t).Raised()
	fillWith(m, "redis.call('SET', k, 1)")
	m.Expect(`FUNCTION LOAD "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 7 end, flags={'no-writes'}}"`, "l")
	makeFull(m)
	before := m.Store.Memory()
	m.Store.RaiseLevel(release.Current)
	m.Expect("FCALL f 0", ":7", "DEL {a}1", ":1")
	require.Less(t, m.Store.Memory(), before+4<<10)
}

func TestTheIndexesOfACopyStayWithinTheLimit(t *testing.T) {
	const limit, create = 2 << 20, "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC L2"
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprint("HSET k", i, " v ", strings.Repeat("a", 4*4096)))
	}
	copying := func() *follower {
		f := newFollower(t)
		f.store.RaiseLevel(release.Current)
		f.store.LimitMemory(limit)
		f.beginCopy()
		return f
	}
	f := copying()
	f.load(create)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Load}, keys...)), upstream.NoMemory)

	f = copying()
	f.load(append(keys, create)...)
	f.restart()
	f.store.LimitMemory(limit)
	f.must(upstream.Step{Kind: upstream.Switch})
	require.Less(t, f.store.Memory(), int64(limit+64<<10))
	require.True(t, f.store.Indexes()[0].Paused)
	f.store.LimitMemory(2 * limit)
	f.stream("DEL k0")
	require.Equal(t, 99, f.store.Indexes()[0].Docs)
}

// withFullPeer returns two groups of a cluster.
func withFullPeer(t *testing.T) (m, full *machine) {
	t.Helper()
	m, full = sharingGroup(t, 1), sharingGroup(t, 2)
	m.store.RaiseLevel(release.Current)
	full.store.RaiseLevel(release.Current)
	full.store.LimitMemory(1)
	return m, full
}

func TestProgramsReachAFullMember(t *testing.T) {
	m, full := withFullPeer(t)
	m.expect("FUNCTION LOAD "+libraryOf("l", "f", 7), "$1|l")
	merge, err := full.store.MergeCommand(m.store.ProgramsAfter(0).Encoded)
	require.NoError(t, err)
	require.Equal(t, stepDone, full.apply(merge))
	full.store.LimitMemory(0)
	full.expect("FCALL f 0", ":7")
}

func TestSettingsReachAFullMember(t *testing.T) {
	m, full := withFullPeer(t)
	m.expect("DISKV.ACL SETUSER new on", ":1", "DISKV.SETTINGS maxmemory-policy allkeys-lru", "+OK")
	full.learnSetup(m)
	require.NotNil(t, full.store.Users().Named("new"))
	require.Equal(t, "allkeys-lru", full.store.Policy())
}
