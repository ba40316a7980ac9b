package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

// cache returns a machine with 300 keys of each kind: kept has no expiry, often and recent
// were read, soon expires first.
func cache(t *testing.T, policy string) *machine {
	t.Helper()
	m := newMachine(t)
	if strings.HasSuffix(policy, "-lrm") {
		m.store.RaiseLevel(release.Redis8Values)
	}
	require.Equal(t, "+OK\r\n", m.do("DISKV.SETTINGS maxmemory-policy "+policy))
	each := func(format string) {
		for i := range 300 {
			m.do(fmt.Sprintf(format, i))
		}
		m.sleep(2 * time.Second)
	}
	each("SET recent%d v EX 2000")
	each("SET kept%d v")
	each("SET often%d v EX 2000")
	each("GET often%d")
	each("SET soon%d v EX 1000")
	each("GET recent%d")
	return m
}

func TestLeaderEvictsByPolicy(t *testing.T) {
	for policy, want := range map[string]string{
		"noeviction": "", "allkeys-lru": "kept", "volatile-lru": "often", "allkeys-lfu": "kept", "volatile-lfu": "soon",
		"allkeys-lrm": "recent", "volatile-lrm": "recent",
		"volatile-ttl": "soon", "volatile-random": "often recent soon", "allkeys-random": "kept often recent soon",
	} {
		m := cache(t, policy)
		limit := m.store.Memory()
		m.store.LimitMemory(limit)
		for m.store.Eviction(limit, m.now) != nil {
			require.NotEqual(t, ":0\r\n", m.apply(m.store.Eviction(limit, m.now)))
		}
		var evicted []string
		for kind := range strings.FieldsSeq("kept often recent soon") {
			if !strings.HasPrefix(m.do("KEYS "+kind+"*"), "*300") {
				evicted = append(evicted, kind)
			}
		}
		require.Equal(t, want, strings.Join(evicted, " "), policy)
		require.Greater(t, m.store.Memory(), limit*95/100)
	}
}

func TestEvictionSparesAKeyThatChangedMeanwhile(t *testing.T) {
	for _, change := range []string{"PERSIST k", "EXPIRE k 50", "DISKV.SETTINGS maxmemory-policy noeviction"} {
		m := newMachine(t)
		m.do("DISKV.SETTINGS maxmemory-policy volatile-lru")
		m.do("SET k v EX 100")
		m.store.LimitMemory(1)
		command := m.store.Eviction(1, m.now)
		m.do(change)
		require.Equal(t, ":0\r\n", m.apply(command))
	}
}

// The restored member has seen no read.
func TestMembersEvictTheSameKeysAtTheLimit(t *testing.T) {
	for _, policy := range []string{"allkeys-lfu", "allkeys-random", "volatile-lru"} {
		m := cache(t, policy)
		other, slot, limit := copyOf(t, m.store), m.slot, m.store.Memory()
		m.store.LimitMemory(limit)
		other.LimitMemory(limit)
		for i := range 500 {
			require.Equal(t, "+OK\r\n", m.do(fmt.Sprintf("DISKV.DB %d SET {new}%d v EX 100", i%3, i)))
			require.Less(t, m.store.Memory(), limit+200)
		}
		replay(other, slot, m.log[slot:])
		require.Equal(t, m.store.Digest(), other.Digest())
	}
}

func TestVolatilePolicyRefusesWritesWithoutVictims(t *testing.T) {
	m := cache(t, "volatile-ttl")
	m.store.LimitMemory(1)
	require.Contains(t, m.do("SET k v"), "-OOM")
	require.Equal(t, ":300\r\n", m.do("DBSIZE"))
}

func TestFrequencySurvivesWritesAndDecays(t *testing.T) {
	m := newMachine(t)
	m.do("DISKV.SETTINGS maxmemory-policy allkeys-lfu")
	m.do("SET k v")
	require.Equal(t, ":5\r\n", m.do("OBJECT FREQ k"))
	for range 1000 {
		m.do("SET k v")
	}
	n := read(t, []byte(m.do("OBJECT FREQ k"))).Int
	require.InDelta(t, 19, n, 7)
	m.sleep(3 * time.Minute)
	require.Equal(t, fmt.Sprintf(":%d\r\n", n-3), m.do("OBJECT FREQ k"))
}

func TestWriteAcrossTheLimitEvictsBeforeTheNextRead(t *testing.T) {
	m := newMachine(t)
	m.expect("DISKV.SETTINGS maxmemory-policy volatile-random", "+OK", "SET k v EX 100", "+OK")
	m.store.LimitMemory(m.store.Memory() + 1000)
	m.expect("SETRANGE large 1999 v", ":2000", "EXISTS k", ":0")
}

// Uncounted work would let a batch of such writes delay the heartbeats.
func TestEvictionCountsTheSearchForRareVictims(t *testing.T) {
	m := newMachine(t)
	m.expect("DISKV.SETTINGS maxmemory-policy volatile-lru", "+OK", "SET k v EX 100", "+OK")
	m.store.LimitMemory(1)
	before := m.store.Work()
	m.do("SET j v")
	require.Greater(t, m.store.Work()-before, int64(200_000))
}

func TestEvictionOfAHashTakesItsDatedFields(t *testing.T) {
	afterEviction := func(write string) *machine {
		m := newMachine(t).atSecondLevel()
		m.expect("DISKV.SETTINGS maxmemory-policy volatile-lru", "+OK", write, ":1", "HSET h c 3", ":1")
		m.store.LimitMemory(1)
		require.Nil(t, m.store.Eviction(1, m.now), "only the expiry of the key makes it volatile")
		m.expect("DISKV.SETTINGS maxmemory-policy allkeys-lru", "+OK")
		require.Equal(t, ":1\r\n", m.apply(m.store.Eviction(1, m.now)))
		m.store.LimitMemory(0)
		return m
	}
	m := afterEviction("HSETEX h EX 10 FIELDS 2 a 1 b 2")
	require.Equal(t, afterEviction("HSET h a 1").store.Memory(), m.store.Memory())
	require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
	m.expect("DBSIZE", ":0", "HSET h a new", ":1")
	m.sleep(time.Minute)
	m.expect("HSET h b new", ":1", "HLEN h", ":2")
}

// evictDownTo applies the leader's evictions until it proposes none.
func (m *machine) evictDownTo(limit int64) {
	m.store.LimitMemory(limit)
	for command := m.store.Eviction(limit, m.now); command != nil; command = m.store.Eviction(limit, m.now) {
		require.NotEqual(m.t, ":0\r\n", m.apply(command))
	}
}

func TestKeysInUseStayWhereverTheyLie(t *testing.T) {
	for _, c := range []struct{ page, session string }{
		{"SET page:%d v", "session:%d"}, {"DISKV.DB 1 SET page:%d v", "session:%d"},
		{"SET page:%d v", "{shop}:session:%d"}, {"SET {shop}:page:%d v", "{shop}:session:%d"},
	} {
		m := newMachine(t)
		m.store.RaiseLevel(release.LoggedVictims)
		m.do("DISKV.SETTINGS maxmemory-policy allkeys-lru")
		sessions := ""
		for i := range 500 {
			sessions += " " + fmt.Sprintf(c.session, i)
			m.do("SET " + fmt.Sprintf(c.session, i) + " v")
		}
		var limit int64
		for i := range 12_000 { // all within one second
			m.do(fmt.Sprintf(c.page, i))
			if i == 5000 {
				limit = m.store.Memory()
			}
			if i >= 5000 && i%250 == 0 {
				m.do("MGET" + sessions)
				m.evictDownTo(limit)
			}
		}
		require.Equal(t, ":500\r\n", m.do("EXISTS"+sessions), c)
		require.Greater(t, m.store.Counts().Evicted, int64(6000))
	}
}

func TestCacheRefusesOnlyAtItsHardLimit(t *testing.T) {
	m := cache(t, "volatile-lru")
	m.store.RaiseLevel(release.LoggedVictims)
	used := m.store.Memory()
	m.store.LimitMemory(8 << 20)
	m.expect(fmt.Sprint("DISKV.SETTINGS maxmemory ", used/10), "+OK", "SETRANGE a 7000000 v", ":7000001", "SETRANGE b 3000000 v", ":3000001", "SETRANGE c 999999 v", ":1000000")
	require.Zero(t, m.store.Counts().Evicted, "the log names every victim")
	require.Contains(t, m.do("SET d v"), "-OOM")
	m.expect("DEL a b c", ":3", "SET d v", "+OK")
	for m.store.CanEvict() {
		m.apply(m.store.Eviction(used/10, m.now))
	}
	require.Contains(t, m.do("SET e v"), "-OOM", "maxmemory holds when the victims run out")
}

func TestTheNewestKeyOutlastsOlderOnesThatWereRead(t *testing.T) {
	m := newMachine(t)
	m.store.RaiseLevel(release.LoggedVictims)
	m.do("DISKV.SETTINGS maxmemory-policy allkeys-lru")
	for i := range 100 { // all within one second
		m.do(fmt.Sprintf("SET old%d v", i))
		m.do(fmt.Sprintf("GET old%d", i))
	}
	m.do("SET new v")
	m.evictDownTo(m.store.Memory())
	require.Positive(t, m.store.Counts().Evicted)
	require.Equal(t, ":1\r\n", m.do("EXISTS new"))
}
