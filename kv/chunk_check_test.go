package kv

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

// transfer moves the key k from group 1 to group 2.
type transfer struct {
	from *Outgoing
	to   *Store
}

func newTransfer(t *testing.T, level release.Level, v *Collection) *transfer {
	t.Helper()
	id := shard.Of([]byte("k"))
	first := shard.Config{Num: 1, Groups: []shard.Group{{ID: 1, Servers: []string{"a:1"}}, {ID: 2, Servers: []string{"b:1"}}}}
	for i := range first.Owner {
		first.Owner[i] = 1
	}
	second := first
	second.Num, second.Owner[id] = 2, 2
	a, b := NewSharded(1), NewSharded(2)
	b.RaiseLevel(level)
	for _, s := range []*Store{a, b} {
		s.Begin(1, 1)
		require.Equal(t, "+OK\r\n", string(s.Apply(nil, MigrationFormat.AppendTakeConfig(nil, &first, &shard.Config{}))))
		if s == a {
			s.space.Replace(&s.space.DBs[0], id, keyspace.NewCollection(v.Kind, []byte("k"), v.Entries, 0))
		}
		require.Equal(t, "+OK\r\n", string(s.Apply(nil, MigrationFormat.AppendTakeConfig(nil, &second, nil))))
	}
	require.Equal(t, "+OK\r\n", string(a.Apply(nil, MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<30))))
	out, _ := a.Shards().Outgoing(2, 2, 0)
	return &transfer{from: out, to: b}
}

// run installs chunks of a size until the end or a refusal, which must change nothing. It returns
// the last reply, and the first error of the leader's checker.
func (x *transfer) run(t *testing.T, limit int) (reply string, objection error) {
	t.Helper()
	for reply = "+OK\r\n"; reply == "+OK\r\n" && len(x.to.Migration().Incoming) > 0; {
		cursor, memory := x.to.Migration().Incoming[0].Cursor, x.to.Memory()
		chunk, err := x.from.Chunk(cursor, limit)
		require.NoError(t, err)
		if objection == nil {
			objection = x.to.Shards().CheckChunk(chunk)
		}
		if reply = string(x.to.Apply(nil, MigrationFormat.AppendInstall(nil, 2, 1, chunk))); reply != "+OK\r\n" {
			require.Equal(t, cursor, x.to.Migration().Incoming[0].Cursor)
			require.Equal(t, memory, x.to.Memory())
		}
	}
	return reply, objection
}

func TestChunksWithBrokenCollectionsAreRefused(t *testing.T) {
	name := func(s string) seq.Entry { return seq.Entry{Key: []byte(s)} }
	hashed := func(s string) seq.Entry { return seq.Entry{Key: draft.AppendHashed(nil, []byte(s))} }
	rank := func(member string, score float64) seq.Entry {
		return seq.Entry{Key: draft.Scored{Member: []byte(member), Score: score}.RankKey()}
	}
	entry := stream.Entry{ID: stream.ID{Millis: 1}, Fields: stream.NewFields([][]byte{{'f'}, {'v'}})}.Row()
	for i, v := range []*Collection{
		collectionFrom(TypeList, draft.HashedForm, name("a")),
		collectionFrom(TypeList, 0, name("a"), seq.Entry{Value: []byte("v")}),
		collectionFrom(TypeHash, 7, name("a")),
		collectionFrom(TypeHash, draft.SmallForm, name("a"), name("b"), name("a")),
		collectionFrom(TypeHash, draft.HashedForm, name("f")),
		collectionFrom(TypeSet, draft.HashedForm, hashed("a"), hashed("a")),
		collectionFrom(TypeSet, draft.SmallForm, name("10"), name("9")),
		collectionFrom(TypeZSet, draft.SmallForm, name("short")),
		collectionFrom(TypeZSet, draft.SmallForm, rank("a", 1), rank("b", math.NaN())),
		collectionFrom(TypeZSet, draft.SmallForm, rank("a", 1), rank("a", 2)),
		collectionFrom(TypeZSet, draft.HashedForm, rank("a", 1)),
		collectionFrom(TypeZSet, draft.HashedForm, draft.IndexEntry(rank("a", 1))),
		collectionFrom(TypeZSet, draft.HashedForm, name(draft.IndexPrefix), draft.IndexEntry(rank("a", 1)), rank("a", 1)),
		collectionFrom(TypeZSet, draft.HashedForm, draft.IndexEntry(rank("a", 1)), rank("a", 2)),
		collectionFrom(TypeStream, 0, entry),
		collectionFrom(TypeStream, 0, entry, stream.Head{Added: 1}.Row()),
	} {
		for _, limit := range []int{0, MaxChunk} { // each entry in a chunk of its own, or all in one
			x := newTransfer(t, release.Second, v)
			reply, objection := x.run(t, limit)
			require.ErrorContains(t, objection, fmt.Sprintf(`%v "k": `, v.Kind), "value %d", i)
			require.Equal(t, fmt.Sprintf("-%s config 2, group 1: %v\r\n", CodeBadChunk, objection), reply)
			require.Zero(t, x.to.Keys())
		}
		reply, objection := newTransfer(t, release.First, v).run(t, 0)
		require.Equal(t, "+OK\r\n", reply, "a log of release 0.1 replays as it ran")
		require.Error(t, objection, "but no leader proposes it")
	}
}

func TestAPartMustContinueItsCollection(t *testing.T) {
	entries := []seq.Entry{{Key: []byte("1")}, {Key: []byte("2")}}
	x := newTransfer(t, release.Second, collectionFrom(TypeSet, draft.SmallForm, entries...))
	chunk, err := x.from.Chunk(nil, 0)
	require.NoError(t, err)
	require.NoError(t, x.to.Shards().CheckChunk(chunk))
	require.Equal(t, "+OK\r\n", string(x.to.Apply(nil, MigrationFormat.AppendInstall(nil, 2, 1, chunk))))
	x.from = newTransfer(t, release.Second, collectionFrom(TypeList, 0, entries...)).from
	reply, objection := x.run(t, 0)
	require.ErrorIs(t, objection, sharding.ErrPartDiffers)
	require.Contains(t, reply, sharding.ErrPartDiffers.Error())
}

// A collection arrives if and only if it is valid, and commands can then read it.
func FuzzCollectionInChunks(f *testing.F) {
	rank := seq.Entry{Key: draft.Scored{Member: []byte("a"), Score: 1}.RankKey()}
	f.Add(uint8(TypeZSet), uint8(draft.HashedForm), rank.Append(draft.IndexEntry(rank).Append(nil)), 0)
	f.Add(uint8(TypeStream), uint8(0), stream.Head{}.Row().Append(nil), 100)
	f.Fuzz(func(t *testing.T, kind, form uint8, b []byte, limit int) {
		entries, ok := seq.Decode(b, 100)
		if !ok || len(entries) == 0 || Type(kind) == TypeString || Type(kind).String() == "" {
			return
		}
		v := collectionFrom(Type(kind), form, entries...)
		x := newTransfer(t, release.Second, v)
		reply, objection := x.run(t, limit)
		require.Equal(t, v.Check() == nil, reply == "+OK\r\n")
		require.Equal(t, v.Check() == nil, objection == nil)
		for _, line := range []string{"DUMP k", "HGETALL k", "SMEMBERS k", "ZRANGE k 0 -1 WITHSCORES", "ZPOPMIN k", "XINFO STREAM k FULL"} {
			var cmd Command
			for word := range strings.FieldsSeq(line) {
				cmd.Args = append(cmd.Args, []byte(word))
			}
			require.NotEmpty(t, x.to.Apply(nil, cmd.Append(nil)))
		}
	})
}

func collectionFrom(kind Type, form uint8, entries ...seq.Entry) *Collection {
	return &Collection{Kind: kind, Entries: (&seq.Seq{Form: form}).Splice(0, 0, entries...)}
}
