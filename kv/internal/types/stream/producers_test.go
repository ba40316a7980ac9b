package stream_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

func producingMachine(t *testing.T) *kvtest.Machine {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.IdempotentProducers)
	return m
}

// producersOf returns the six numbers of XINFO STREAM about producers.
func producersOf(m *kvtest.Machine, key string) (numbers []int64) {
	m.T.Helper()
	pairs := kvtest.Read(m.T, []byte(m.Do("XINFO STREAM "+key))).Elems
	for i := 14; string(pairs[i].Str) != "groups"; i += 2 {
		numbers = append(numbers, pairs[i+1].Int)
	}
	return numbers
}

// The expected replies are a recording of Redis 8.8, like those of TestRepliesMatchNewerRecordings.
func TestProducersMatchTheRecording(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/producers/commands.txt")
	require.NoError(t, err)
	for _, script := range golden.ParseScripts(string(text)) {
		m := producingMachine(t)
		for _, step := range script.Steps {
			assert.Equal(t, step.Reply, golden.OneLine(m.Do(step.Line)), step.Line)
		}
		require.NoError(t, m.Store.CheckCollections())
		require.Equal(t, m.Store.Digest(), kvtest.CopyOf(t, m.Store).Digest())
	}
}

// The IDs are those in a DUMP of Redis 8.8.
func TestTheIDOfAContentIsThatOfRedis(t *testing.T) {
	for pairs, want := range map[string]string{
		"a b": "d6d908589f096a8947096f2ddd9dc09c", "c d a b": "65320e3f13a71f52e0616326fab89970", "a b a b": "242e89abe84b3bb5c44ecc0d6bacf753",
	} {
		require.Equal(t, want, fmt.Sprintf("%x", stream.ContentIID(kvtest.Args(t, pairs), func(int) bool { return true })))
	}
}

func TestAStreamForgetsMessagesAfterItsWindow(t *testing.T) {
	m := producingMachine(t)
	m.Do("XADD s 1-1 f v")
	require.Empty(t, producersOf(m, "s"), "a stream without producers has the fields of Valkey")
	m.Do("DISKV.SETTINGS stream-idmp-duration 10 stream-idmp-maxsize 3")
	first := m.Do("XADD s IDMP p i * f v")
	for i := range 50 {
		m.Do(fmt.Sprintf("XADD s MAXLEN 1 IDMP gone%d i * f v", i))
	}
	m.Sleep(9 * time.Second)
	require.Equal(t, first, m.Do("XADD s IDMP p i * f v"))
	require.Equal(t, []int64{10, 3, 51, 51, 51, 1}, producersOf(m, "s"))
	full := m.Store.Memory()

	m.Sleep(2 * time.Second)
	m.Begin()
	require.Equal(t, []int64{10, 3, 0, 0, 51, 1}, producersOf(m, "s"))
	require.NotEqual(t, first, m.Do("XADD s IDMP p i * f v"))
	for i := range 30 {
		m.Do(fmt.Sprintf("XADD s MAXLEN 1 IDMP p %d * f v", i))
	}
	require.Equal(t, []int64{10, 3, 1, 3, 82, 1}, producersOf(m, "s"))
	require.Less(t, m.Store.Memory(), full-2000, "the producers that never return have left")
	require.NoError(t, m.Store.CheckCollections())
}

func TestProducersSurviveImagesAndPayloads(t *testing.T) {
	m := producingMachine(t)
	m.Do("XGROUP CREATE s g 0 MKSTREAM")
	id := m.Do("XADD s IDMP p i * f v")
	auto := m.Do("XADD s IDMPAUTO q * f v")
	m.Do("XREADGROUP GROUP g c STREAMS s >")
	m.Do("XTRIM s MAXLEN 0")
	payload := kvtest.Read(t, []byte(m.Do("DUMP s"))).Str
	m.Store = kvtest.CopyOf(t, m.Store)
	require.Equal(t, "+OK\r\n", m.DoArgs(append(kvtest.Args(t, "RESTORE restored 0"), payload)))
	for _, key := range []string{"s", "restored"} {
		require.Equal(t, id, m.Do("XADD "+key+" IDMP p i * f v"))
		require.Equal(t, auto, m.Do("XADD "+key+" IDMPAUTO q * f v"))
		require.Equal(t, []int64{100, 100, 2, 2, 2, 2}, producersOf(m, key))
	}
	require.NoError(t, m.Store.CheckCollections())

	old := kvtest.New(t).Raised()
	require.Equal(t, "+OK\r\n", old.DoArgs(append(kvtest.Args(t, "RESTORE s 0"), payload)))
	old.Store.RaiseLevel(release.IdempotentProducers)
	require.Empty(t, producersOf(old, "s"), "level 0.2 stores no row that its release lacks")
}

func TestProducersNeedTheirLevel(t *testing.T) {
	m := kvtest.New(t).Raised()
	require.Contains(t, m.Do("XADD s IDMP p i * f v"), "Invalid stream ID")
	require.Contains(t, m.Do("XCFGSET s IDMP-MAXSIZE 5"), "feature level 0.3")
	p, refusal := kv.Prepare(kvtest.Args(t, "XADD s IDMPAUTO p * f v"))
	require.Nil(t, refusal)
	require.Equal(t, release.IdempotentProducers, p.Level)
}

func TestProducersMoveOnlyToAGroupWithTheirLevel(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 8000, 12500))
	a, b := kvtest.NewGroup(t, 1).Raised(), kvtest.NewGroup(t, 2).Raised()
	a.Store.RaiseLevel(release.IdempotentProducers)
	a.Take(c[1], c[0])
	id := a.Do("XADD foo IDMP p i * f v")
	a.Take(c[2], nil)
	b.Take(c[2], c[1])
	require.Equal(t, "+OK\r\n", a.Freeze(2, 2, 0))
	batch, _ := a.Store.Shards().Outgoing(2, 2, 0)
	chunk, err := batch.Chunk(nil, 1<<20)
	require.NoError(t, err)
	require.Contains(t, b.Apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)), kv.CodeBadChunk)
	b.Store.RaiseLevel(release.IdempotentProducers)
	b.Pull(a, 1<<20)
	require.Equal(t, id, b.Do("XADD foo IDMP p i * f v"))
}
