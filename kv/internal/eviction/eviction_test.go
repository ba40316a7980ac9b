package eviction

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// cache is a member that has an excess while it holds more than a number of keys.
type cache struct {
	command.Env
	evictor  Evictor
	space    keyspace.Space
	settings command.Settings
	indexes  search.Set
	maxKeys  int
}

// newCache returns a cache at slot 10, whose keys were written at slot 1 and second 1.
func newCache(policy command.Policy, keys ...string) *cache {
	m := &cache{space: keyspace.NewSpace(), settings: command.Settings{Policy: policy}}
	m.space.Budget = &work.Budget{Left: math.MaxInt32}
	m.space.Slot = 1
	for _, key := range keys {
		m.put(key, 0)
	}
	m.space.Slot = 10
	return m
}

func (m *cache) IndexSet() *search.Set                   { return &m.indexes }
func (m *cache) Excess() int64                           { return int64(m.space.Keys - m.maxKeys) }
func (m *cache) Evict(db *keyspace.Database, key []byte) { m.space.Remove(db, shard.Of(key), key) }

func (m *cache) put(key string, expiry int64) {
	it := keyspace.NewItem(keyspace.TypeString, []byte(key), []byte("v"), expiry)
	m.space.Put(&m.space.DBs[0], shard.Of(it.Key()), it)
	m.item(key).SetAccess(1000, keyspace.NewFrequency)
}

func (m *cache) item(key string) keyspace.Item {
	it, _ := m.space.DBs[0].Get(shard.Of([]byte(key)), []byte(key))
	return it
}

func (m *cache) call(args string) *command.Call {
	return &command.Call{
		Env: m, DBs: &m.space.DBs, DB: &m.space.DBs[0], Settings: &m.settings,
		Budget: m.space.Budget, Args: bytes.Fields([]byte(args)), Now: 60_000,
	}
}

func (m *cache) evict(args string) string {
	c := m.call("DISKV.EVICT " + args)
	evictChosen(c)
	return string(c.Out)
}

// proposal returns the command that frees one key.
func (m *cache) proposal(t *testing.T) string {
	t.Helper()
	encoded, _ := m.evictor.Propose(&m.space, &m.settings, 1, 60_000)
	cmd, err := request.DecodeCommand(encoded)
	require.NoError(t, err)
	return string(bytes.Join(cmd.Args, []byte(" ")))
}

func TestAnEvictionSparesChangedKeysAndStopsAtTheHeadroom(t *testing.T) {
	m := newCache(command.AllKeysRandom, "a", "b", "c")
	m.maxKeys = 2
	m.put("a", 0)
	require.Equal(t, ":0\r\n", m.evict("9 0 a"))
	require.Equal(t, ":1\r\n", m.evict("9 0 b 0 c"))
	require.Equal(t, 2, m.space.Keys)
}

func TestAVolatilePolicyTakesOnlyKeysWithAnExpiry(t *testing.T) {
	m := newCache(command.VolatileTTL, "lasting")
	m.put("late", 200_000)
	m.put("soon", 100_000)
	require.Equal(t, "DISKV.EVICT 10 0 soon", m.proposal(t))
	require.Equal(t, ":1\r\n", m.evict("10 0 lasting 0 soon"))
}

func TestTheReadsOfAnotherMemberProtectAKey(t *testing.T) {
	const allKeysLRU = command.VolatileTTL + 1
	for read, victim := range map[string]string{"a": "b", "b": "a"} {
		leader, follower := newCache(allKeysLRU, "a", "b"), newCache(allKeysLRU, "a", "b")
		follower.evictor.TakeSamples(true, allKeysLRU)
		it := follower.item(read)
		follower.evictor.Access(follower.call("GET"), &follower.settings, it, it, 0)
		AddSamples(&leader.space, &leader.settings, follower.evictor.TakeSamples(true, allKeysLRU), 60_000)
		require.Equal(t, "DISKV.EVICT 10 0 "+victim, leader.proposal(t))
	}
}
