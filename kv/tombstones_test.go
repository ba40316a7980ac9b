package kv_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/keyspace"
)

const absent = "*1\r\n:0\r\n"

func withTombstones(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	m.store.RaiseLevel(release.Tombstones)
	return m
}

// churn creates and removes a neighbour of the key k so many times.
func (m *machine) churn(times int) {
	m.t.Helper()
	m.mustDo(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1]) end" 1 {k}2`, times))
}

func TestTombstonesCountFromTheirLevelOn(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.churn(1)
	early := m.watch("k")
	m.churn(1)
	require.Equal(t, null, m.exec(early, "k", "EXISTS k"), "as in release 0.2")

	m.mustDo("SET k v", "DEL k")
	late := m.watch("k")
	m.store.RaiseLevel(release.Tombstones)
	m.store = copyOf(t, m.store)
	m.churn(1)
	require.Equal(t, null, m.exec(early, "k", "EXISTS k"), "the removal of k has left no tombstone")
	require.Equal(t, absent, m.exec(late, "k", "EXISTS k"))
}

func TestForgottenTombstonesClearNoKey(t *testing.T) {
	m := withTombstones(t)
	changed := m.watch("k")
	m.mustDo("SET k v", "DEL k")
	unchanged := m.watch("k")
	for range 4 {
		m.churn(keyspace.MaxTombstones / 4)
	}
	before := m.store.Digest()
	m.store = copyOf(t, m.store)
	require.Equal(t, before, m.store.Digest())
	require.Equal(t, null, m.exec(changed, "k", "EXISTS k"))
	require.Equal(t, absent, m.exec(unchanged, "k", "EXISTS k"))
}

func TestEachWatchedKeyMeetsTheTombstonesAfterItsOwnToken(t *testing.T) {
	m := withTombstones(t)
	first := m.watch("{k}first")
	m.mustDo("SET k v", "DEL k")
	second := m.watch("k")
	m.churn(1)
	watched := []kv.Watched{{Token: []byte(second), Key: []byte("k")}, {Token: []byte(first), Key: []byte("{k}first")}}
	require.Equal(t, absent, m.doArgs(execArgs(t, watched, "EXISTS k")))
	watched = append(watched, kv.Watched{Token: []byte(first), Key: []byte("k")})
	require.Equal(t, null, m.doArgs(execArgs(t, watched, "EXISTS k")))
}

func TestUndoneRemovalLeavesNoTombstone(t *testing.T) {
	m := withTombstones(t)
	token := m.watch("k")
	m.churn(1)
	m.store.LimitWorkingMemory(1 << 20)
	require.Contains(t, m.do(`EVAL "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1]) return string.rep('x', 4e6)" 1 k`), "not executed")
	require.Equal(t, absent, m.exec(token, "k", "EXISTS k"))
}
