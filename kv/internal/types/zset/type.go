// Package zset is the type sorted set. Its entries are a [draft.SortedSet]: the members in the order of their
// scores, and before them, in a large one, an index by member. As in Redis, a position on the earth is a
// score, so the GEO commands are here.
package zset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"slices"
	"strconv"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return slices.Concat(sortedSetCommands, geoCommands) }

var (
	_ value.InParts  = Type{}
	_ value.Digester = Type{}
)

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	if p.Entries.Form > draft.HashedForm {
		return p.UnknownForm()
	}
	if err := p.CheckEntries(value.Ascending, func(e seq.Entry) error { return checkEntry(p.Entries, e) }); err != nil {
		return err
	}
	if p.Entries.Form == draft.SmallForm {
		return p.CheckDistinct(draft.ScoreBytes)
	}
	// Each rank entry has an index entry of its own, so equal numbers leave none over.
	if ranks, _, _ := p.Entries.Search([]byte("\x00\x01")); p.Last && 2*ranks != p.Entries.Len() {
		return errors.New("the index of members disagrees with the ranks")
	}
	return nil
}

func checkEntry(entries *seq.Seq, e seq.Entry) error {
	indexed := entries.Form == draft.HashedForm
	switch {
	case indexed && bytes.HasPrefix(e.Key, []byte(draft.IndexPrefix)):
		return nil // its rank entry will check it
	case len(e.Value) > 0:
		return value.ErrHasValue
	case len(e.Key) < draft.ScoreBytes || math.IsNaN(draft.ReadScore(e.Key)) || draft.ScoreOrder(draft.ReadScore(e.Key)) != binary.BigEndian.Uint64(e.Key):
		return errors.New("has an invalid score")
	case indexed:
		want := draft.IndexEntry(e)
		if _, score, _ := entries.Search(want.Key); !bytes.Equal(score, want.Value) {
			return errors.New("disagrees with the index of members")
		}
	}
	return nil
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	z := draft.SortedSet{Collection: draft.Of(c, it)}
	return rdb.KindZSet, func(w *rdb.Writer) {
		w.Count(z.Len())
		for m := range z.Ranks(0, z.Len(), true) { // Redis inserts fastest in this order
			w.String(m.Member)
			w.Score(m.Score)
		}
	}
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeZSet), v, expiry, func(to *draft.Collection) bool {
		z, members := draft.SortedSet{Collection: *to}, make([]draft.Scored, len(v.Strings))
		for i := range members {
			members[i] = draft.Scored{Member: v.Strings[i], Score: v.Scores[i]}
		}
		z.Fill(members)
		*to = z.Collection
		return true
	})
}

// Builder implements [value.InParts].
func (Type) Builder(c *command.Call, key []byte) value.Builder {
	return &builder{set: draft.SortedSet{Collection: draft.Replacement(c, key, keyspace.TypeZSet)}, scores: draft.NewScores(c)}
}

type builder struct {
	set     draft.SortedSet
	scores  *draft.Scores
	members int
}

func (b *builder) Add(part rdb.Value) string {
	b.members += len(part.Strings)
	return value.AddStrings(b.set.C, part, func(i int) { b.scores.Add(draft.Scored{Member: part.Strings[i], Score: part.Scores[i]}) })
}

func (b *builder) Finish(rdb.Value) (draft.Collection, bool) {
	b.set.Apply(b.scores, draft.AnyScore)
	return b.set.Collection, b.set.Len() == b.members
}

// Diff implements [value.Type].
func (Type) Diff(c *effect.Change) bool {
	e := value.NewEdit(c, "ZADD", &scoredMembers{value.EntriesOf(c.Old)}, &scoredMembers{c.Next.Entries()})
	if !e.Compare() {
		return false
	}
	e.Remove("ZREM")
	return true
}

// scoredMembers implements [value.Named]. It reads a large sorted set by its index.
type scoredMembers struct{ entries seq.Seq }

func (m *scoredMembers) Entries() *seq.Seq { return &m.entries }

func (m *scoredMembers) End() int {
	if draft.Small(m.entries.Form) {
		return m.entries.Len()
	}
	return draft.FirstRank(&m.entries)
}

func (m *scoredMembers) Element(e seq.Entry) value.Element {
	if draft.Small(m.entries.Form) {
		return value.Element{Name: e.Key[draft.ScoreBytes:], Value: e.Key[:draft.ScoreBytes]}
	}
	return value.Element{Name: draft.ScoredOf(e).Member, Value: e.Value}
}

// Derived reports a rank entry, which has no value.
func (*scoredMembers) Derived(d seq.Difference) bool { return len(d.Old)+len(d.New) == 0 }

func (*scoredMembers) Put(b effect.Batch, e value.Element) effect.Batch {
	b.Add(scoreText(draft.ReadScore(e.Value)), e.Name)
	return b
}

// scoreText returns the shortest text of a score.
func scoreText(score float64) []byte {
	switch {
	case math.IsInf(score, 1):
		return []byte("inf")
	case math.IsInf(score, -1):
		return []byte("-inf")
	case score == math.Trunc(score) && math.Abs(score) < 1e17:
		return strconv.AppendFloat(nil, score, 'f', -1, 64)
	}
	return strconv.AppendFloat(nil, score, 'g', -1, 64)
}

// Elements implements [value.Type].
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return value.Words(entries, draft.FirstRank(entries), func(e seq.Entry) [][]byte {
		m := draft.ScoredOf(e)
		return [][]byte{resp.AppendDoubleText(nil, m.Score), m.Member}
	})
}

// Digest implements [value.Digester]. It leaves out the index.
func (Type) Digest(entries *seq.Seq, inOrder, _ func([]byte)) {
	for _, e := range entries.Forward(draft.FirstRank(entries), entries.Len()) {
		inOrder(e.Append(nil))
	}
}

// Encoding implements [value.Type].
func (Type) Encoding(it keyspace.Item, by value.EncodingRules) string {
	entries := it.Entries()
	if compact(entries, entries.Len()-draft.FirstRank(&entries), by) {
		return "listpack"
	}
	return "skiplist"
}

// compact is the [value.Compact] of sorted sets.
func compact(entries seq.Seq, n int, by value.EncodingRules) bool {
	return value.AllCompact(entries, n, by.ZsetEntries, func(e seq.Entry) bool { return int64(len(draft.ScoredOf(e).Member)) <= by.ZsetValue })
}
