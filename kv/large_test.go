package kv_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/shard"
)

// longString needs three parts in an image.
var longString = bytes.Repeat([]byte("0123456"), 170_000)

func (m *machine) setLong() {
	m.t.Helper()
	require.Equal(m.t, "+OK\r\n", m.doArgs([][]byte{[]byte("SET"), []byte("foo"), longString, []byte("EX"), []byte("100")}))
}

func (m *machine) requireLong() {
	m.t.Helper()
	require.Equal(m.t, string(resp.AppendBulk(nil, longString)), m.do("GET foo"))
	require.Equal(m.t, 1, m.store.Expires())
}

func TestImagesSplitLongStringsFromTheSecondLevelOn(t *testing.T) {
	longest := func(s *kv.Store) int {
		return len(slices.MaxFunc(records(t, s.Image()), func(a, b []byte) int { return len(a) - len(b) }))
	}
	m := newMachine(t)
	m.setLong()
	require.Greater(t, longest(m.store), len(longString), "release 0.1 must read it")
	require.Less(t, longest(m.atSecondLevel().store), len(longString)/2)

	var reader kv.ImageReader
	var items []kv.ImageItem
	all := records(t, m.store.Image())
	for _, record := range all {
		rec, err := reader.Read(record)
		require.NoError(t, err)
		items = append(items, rec.Items...)
	}
	require.Len(t, items, 1)
	require.True(t, bytes.Equal(longString, items[0].Value))

	memory := m.store.Memory()
	m.store = copyOf(t, m.store)
	require.Equal(t, memory, m.store.Memory())
	m.requireLong()
	_, err := restore(slices.Delete(all, len(all)-3, len(all)-2))
	require.ErrorIs(t, err, kv.ErrRecord, "a part is missing")
}

func TestALongStringMovesInSeveralChunks(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 12182, 12182))
	a, b := newGroup(t, 1).atSecondLevel(), newGroup(t, 2).atSecondLevel()
	a.take(c[1], c[0])
	a.setLong()
	a.take(c[2], nil)
	b.take(c[2], c[1])
	a.freeze(2, 2, 0)
	frozen, _ := a.store.Shards().Outgoing(2, 2, 0)
	for len(b.store.Migration().Incoming) > 0 {
		chunk, err := frozen.ChunkAt(release.Second, b.store.Migration().Incoming[0].Cursor, kv.MaxChunk)
		require.NoError(t, err)
		require.LessOrEqual(t, len(chunk), kv.MaxChunk)
		require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		b.store = copyOf(t, b.store)
	}
	b.requireLong()
}

func TestUnfinishedPiecesAreState(t *testing.T) {
	m, set := newMachine(t).atSecondLevel(), (&kv.Command{Args: args(t, "SET k value")}).Append(nil)
	step := func(kind origin.Kind, number uint64, seen int, body []byte) string {
		m.begin()
		return string(m.store.Apply(nil, origin.Head{Kind: kind, Origin: 7, Number: number, Seen: uint64(seen)}.Append(nil, body)))
	}
	step(origin.Register, 0, 0, nil)
	step(origin.Upload, 1, len(set), nil)
	memory, effects := m.store.Memory(), m.store.Effects()
	step(origin.Piece, 1, 0, set[:20])
	require.NotEqual(t, effects, m.store.Effects())
	m.store = copyOf(t, m.store)
	require.Equal(t, memory+20, m.store.Memory())

	step(origin.Piece, 1, 20, set[20:])
	m.store.LimitMemory(memory + 1)
	require.Equal(t, "+OK\r\n", step(origin.Whole, 1, 0, origin.Ending{Upload: 1}.Append(nil)), "its own pieces do not fill the memory")
	require.Equal(t, "$5\r\nvalue\r\n", m.do("GET k"))
}

// A member that restores an image must agree with one that has built the string in steps.
func TestLongStringsMatchAModel(t *testing.T) {
	m, random := newMachine(t), rand.New(rand.NewPCG(1, 1))
	var want []byte
	write := func(offset int, text string) {
		want = append(want, make([]byte, max(offset+len(text)-len(want), 0))...)
		copy(want[offset:], text)
	}
	for i := range 60 {
		image, work := m.store.Image(), m.store.Work()
		offset, text := random.IntN(len(want)+2000), strings.Repeat(fmt.Sprint(i), 1+random.IntN(2500))
		switch i % 3 {
		case 0:
			m.do("APPEND k " + text)
			write(len(want), text)
		case 1:
			m.do(fmt.Sprintf("SETRANGE k %d %s", offset, text))
			write(offset, text)
		default:
			m.do(fmt.Sprintf("BITFIELD k SET u16 %d 16706 SET u8 #%d 67", 8*offset, i))
			write(offset, "AB")
			write(i, "C")
		}
		other, err := restore(records(t, image))
		require.NoError(t, err)
		replay(other, m.slot-1, m.log[len(m.log)-1:])
		require.Equal(t, m.store.Effects(), other.Effects())
		require.Equal(t, m.store.Work()-work, other.Work())
		require.Equal(t, m.store.Digest(), other.Digest())
		require.Equal(t, fmt.Sprintf("$%d\r\n%s\r\n", len(want), want), m.do("GET k"))
	}
	require.Greater(t, len(want), 48<<10)
	kv.RequireInvariants(t, m.store)
	require.Contains(t, m.do("INCR k"), "not an integer")
	require.Contains(t, m.do("INCRBYFLOAT k 1"), "not a valid float")
	m.do("COPY k copy")
	m.do("SETRANGE k 40000 changed")
	require.Equal(t, ":0\r\n", m.doArgs(append(args(t, "DELIFEQ k"), want)))
	require.Equal(t, ":1\r\n", m.doArgs(append(args(t, "DELIFEQ copy"), want)))
}
