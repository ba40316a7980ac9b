package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

const createDocumentIndex = "FT.CREATE i PREFIX 1 doc SCHEMA n NUMERIC"

// coldDocuments returns a machine with cold hashes doc1{1}, doc2{2} and so on, of which several share a shard.
func coldDocuments(t *testing.T, n int) diskMachine {
	t.Helper()
	m := withDisk(kvtest.New(t))
	m.eachDocument(n, "redis.call('hset', key, 'n', i, 'f', ('v'):rep(200))")
	m.spill()
	return m
}

func (m diskMachine) eachDocument(n int, statement string) {
	m.Expect(fmt.Sprintf(`EVAL "for i = 1, %d do local key = 'doc' .. i .. '{' .. i %% 50 .. '}' %s end return 1" 0`, n, statement), ":1")
}

// applyAhead runs a slot as a replica does, and requires that it misses no value. It returns the number of values that it has read ahead.
func (m diskMachine) applyAhead(lines ...string) int {
	const limit = 4 << 20
	values := m.Store.Values()
	values.Pressure() // empties the cache
	needs := values.UpkeepNeeds(m.Now, len(lines), limit)
	require.True(m.T, values.HasUpkeep() || len(needs) == 0)
	var commands [][]byte
	for i, line := range lines {
		commands = append(commands, new(kv.Command{Args: args(m.T, line), User: kv.Member}).Append(nil))
		needs = values.Needs(needs, commands[i], limit)
	}
	for _, f := range needs {
		f.Run()
		values.Supply(f)
	}
	require.Zero(m.T, m.reads(func() {
		m.Store.LimitMemory(0)
		m.Begin()
		for _, command := range commands {
			require.NotRegexp(m.T, "^-", string(m.Store.Apply(nil, command)))
		}
	}), lines)
	for _, f := range needs {
		values.Release(f)
	}
	return len(needs)
}

// finishSteps is applyAhead for the slots up to the end of a scan or a drop.
func (m diskMachine) finishSteps() (read int) {
	require.True(m.T, m.Store.IndexStepDue())
	for m.Store.IndexStepDue() {
		m.Sleep(20 * time.Millisecond)
		read += m.applyAhead()
	}
	return read
}

func TestStepsOfAnIndexNameTheirColdDocuments(t *testing.T) {
	const documents = 1200
	m := coldDocuments(t, documents)
	for _, line := range []string{createDocumentIndex, "FT.ALTER i SCHEMA ADD g TAG", "FT.DROPINDEX i DD"} {
		require.False(t, m.Store.Values().UpkeepDeletes([]byte("doc1{1}")))
		read := m.applyAhead(line)
		require.Equal(t, line == "FT.DROPINDEX i DD", m.Store.Values().UpkeepDeletes([]byte("doc1{1}")))
		require.False(t, m.Store.Values().UpkeepDeletes([]byte("other")))
		read += m.finishSteps()
		require.Less(t, read, 2*documents, line)
	}
	require.Zero(t, m.Store.Keys())
}

func TestExpiryNamesItsColdDocuments(t *testing.T) {
	const documents = 600
	m := coldDocuments(t, documents)
	m.eachDocument(documents, "redis.call('pexpire', key, 1000 + i * 7 % 30)")
	m.applyAhead(createDocumentIndex)
	require.Zero(t, m.applyAhead())
	m.Sleep(time.Minute)
	require.Equal(t, 514, m.applyAhead("DEL other"))
	require.Equal(t, documents-514, m.applyAhead())
	require.Zero(t, m.Store.Keys())
}

func TestEvictionNamesItsColdDocuments(t *testing.T) {
	m := coldDocuments(t, 3)
	m.fill("k", 1)
	m.spill()
	m.Expect(createDocumentIndex, "OK", "DISKV.SETTINGS maxmemory-policy allkeys-lru maxmemory 1", "OK")
	require.Equal(t, 2, m.applyAhead("DISKV.EVICT 1000 0 doc1{1} 0 k0 0 doc3{3}"))
	require.Equal(t, 1, m.Store.Keys())
}

func TestFirstStepOfAScanNamesFewValues(t *testing.T) {
	m := coldDocuments(t, 3)
	needs := func(a [][]byte) int { return len(m.Store.Values().Needs(nil, new(kv.Command{Args: a}).Append(nil), 1)) }
	for _, line := range []string{"FT.CREATE", "FT.CREATE i", "FT.ALTER", "FT.ALTER i SCHEMA ADD g TAG", "FT.CREATE i PREFIX 0 SKIPINITIALSCAN SCHEMA n TAG", "DISKV.EVICT"} {
		require.Zero(t, needs(args(t, line)), line)
		require.Zero(t, needs(kv.TransactionArgs(nil, nil, [][][]byte{args(t, line)})), line)
		m.Begin()
	}
	create := args(t, createDocumentIndex)
	require.Equal(t, 1, needs(kv.TransactionArgs(nil, nil, [][][]byte{create, create, args(t, "HLEN doc1{1}")})))
	walks := 0
	for range 100 {
		walks += needs(create)
	}
	require.Less(t, walks, 10, "a pipeline must not delay the heartbeats")

	m.Begin()
	m.Store.Values().Needs(nil, new(kv.Command{Args: create}).Append(nil), 1)[0].File.MarkDamaged(cold.ErrChecksum)
	for range 100 {
		require.Equal(t, 1, needs(create), "the leader must find each command that needs a lost value")
	}
}
