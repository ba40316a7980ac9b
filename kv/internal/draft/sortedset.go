package draft

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// SortedSet is a collection sorted by keys. Each member has a rank entry. In the hashed
// form it also has an index entry, and these fill the first half:
//
//	index entry   key: 00 00, hash u32, member    value: score
//	rank entry    key: score, member              no value
//
// A score is its big-endian [ScoreOrder], which never begins with two zero bytes. A change
// stops halfway if the budget is overdrawn, so a command reads by rank before its change.
type SortedSet struct{ Collection }

// The layout of a sorted set.
const (
	IndexPrefix    = "\x00\x00"
	indexHead      = len(IndexPrefix) + HashBytes
	SmallSortedSet = 128 // members; belongs to the log format
)

// Scored is a member with its score, which is never NaN.
type Scored struct {
	Member []byte
	Score  float64
}

// CompareScored orders by score, and then by member.
func CompareScored(a, b Scored) int {
	switch {
	case a.Score < b.Score:
		return -1
	case a.Score > b.Score:
		return 1
	}
	return bytes.Compare(a.Member, b.Member)
}

// RankKey returns the key that sorts a member by its score.
func (m Scored) RankKey() []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, ScoreBytes+len(m.Member)), ScoreOrder(m.Score)), m.Member...)
}

// RankKeyOf is [Scored.RankKey] with pauses in a long member.
func (z *SortedSet) RankKeyOf(m Scored) []byte {
	if len(m.Member) <= work.StepBytes {
		return m.RankKey()
	}
	return z.C.Budget.Append(Scored{Score: m.Score}.RankKey(), m.Member)
}

func (z *SortedSet) indexKey(member []byte) []byte {
	key := make([]byte, 0, indexHead+min(len(member), work.StepBytes))
	return appendHashed(z.C, append(key, IndexPrefix...), member)
}

// IndexEntry returns the index entry that belongs to a rank entry.
func IndexEntry(rank seq.Entry) seq.Entry {
	key := append(make([]byte, 0, indexHead+len(rank.Key)), IndexPrefix...)
	return seq.Entry{Key: AppendHashed(key, rank.Key[ScoreBytes:]), Value: rank.Key[:ScoreBytes]}
}

// indexEntry is [IndexEntry] with pauses in a long member.
func (z *SortedSet) indexEntry(rank seq.Entry) seq.Entry {
	return seq.Entry{Key: z.indexKey(rank.Key[ScoreBytes:]), Value: rank.Key[:ScoreBytes]}
}

// ScoredOf decodes an entry of either kind.
func ScoredOf(e seq.Entry) Scored {
	if len(e.Value) > 0 {
		return Scored{e.Key[indexHead:], ReadScore(e.Value)}
	}
	return Scored{e.Key[ScoreBytes:], ReadScore(e.Key)}
}

// FirstRank returns the position of the first rank entry of a sorted set.
func FirstRank(entries *seq.Seq) int {
	if entries.Form == HashedForm {
		return entries.Len() / 2
	}
	return 0
}

// OpenSortedSet is [Open] for a sorted set.
func OpenSortedSet(c *command.Call, key []byte) SortedSet {
	return SortedSet{Open(c, key, keyspace.TypeZSet)}
}

// Hashed reports whether the set has an index by member.
func (z *SortedSet) Hashed() bool { return z.Entries.Form == HashedForm }

// Base returns the index of the entry with rank 0.
func (z *SortedSet) Base() int { return FirstRank(&z.Entries) }

// Len returns the number of members.
func (z *SortedSet) Len() int { return z.Entries.Len() - z.Base() }

// AtRank returns the member with a rank.
func (z *SortedSet) AtRank(rank int) Scored { return ScoredOf(z.At(z.Base() + rank)) }

// Ranks yields the members from one rank up to, but not including, another one.
func (z *SortedSet) Ranks(from, to int, reverse bool) iter.Seq[Scored] {
	return func(yield func(Scored) bool) {
		for _, e := range z.Walk(z.Base()+from, z.Base()+to, reverse) {
			if !yield(ScoredOf(e)) {
				return
			}
		}
	}
}

// Get returns the score of a member.
func (z *SortedSet) Get(member []byte) (score float64, found bool) {
	if z.Hashed() {
		if _, value, found := z.Search(appendHashed(z.C, append(z.C.Scratch[:0], IndexPrefix...), member)); found {
			return ReadScore(value), true
		}
		return 0, false
	}
	z.C.Spend(work.Step + z.C.Prices().Step/2*z.Len() + z.Entries.Bytes()/32)
	for _, e := range z.Entries.Forward(0, z.Len()) {
		if bytes.Equal(e.Key[ScoreBytes:], member) {
			return ReadScore(e.Key), true
		}
	}
	return 0, false
}

// Before counts the members before a rank key.
func (z *SortedSet) Before(key []byte) int {
	i, _, _ := z.Search(key)
	return i - z.Base()
}

// Below counts the members whose ScoreOrder is less than order.
func (z *SortedSet) Below(order uint64) int {
	return z.Before(binary.BigEndian.AppendUint64(nil, order))
}

// ScoreChange adds a member, moves it to another score, or removes it.
type ScoreChange struct {
	Scored
	Old             float64
	Existed, Exists bool
}

// Change makes changes to distinct members.
func (z *SortedSet) Change(changes []ScoreChange) {
	count, size := z.Len(), z.Entries.Bytes()
	for _, m := range changes {
		if m.Exists && !m.Existed {
			count, size = count+1, size+ScoreBytes+len(m.Member)
		}
	}
	if !z.Hashed() && (count > SmallSortedSet || size > smallBytes) {
		z.BuildIndex()
	}
	if !z.C.Spend(work.Entry * len(changes)) {
		return
	}
	edits := slices.Grow(make([]edit, 0, 3), 2*len(changes)+1) // one change needs no allocation
	add := func(e seq.Entry, remove bool) {
		z.C.Spend(work.Step + len(e.Key))
		edits = append(edits, edit{e, remove})
	}
	for i := 0; i < len(changes) && z.C.Going(); i++ {
		m := &changes[i]
		var rank seq.Entry
		if m.Existed && (!m.Exists || m.Old != m.Score) {
			rank.Key = z.RankKeyOf(Scored{m.Member, m.Old})
			add(rank, true)
		}
		if m.Exists {
			rank.Key = z.RankKeyOf(m.Scored)
			add(rank, false)
		}
		if z.Hashed() {
			add(z.indexEntry(rank), !m.Exists)
		}
	}
	z.apply(edits)
}

// Fill puts distinct members, in any order, into an empty sorted set.
func (z *SortedSet) Fill(members []Scored) {
	if z.WantsBatch(len(members)) {
		z.Apply(z.ScoresOf(members), AnyScore)
		return
	}
	if !z.C.Spend(work.Step * len(members)) {
		return
	}
	changes := make([]ScoreChange, len(members))
	for i, m := range members {
		changes[i] = ScoreChange{Scored: m, Exists: true}
	}
	z.Change(changes)
}

// BuildIndex adds the index to a sorted set that has only rank entries.
func (z *SortedSet) BuildIndex() {
	z.Entries.Form = HashedForm
	if MayBatch(z.C) {
		z.insertSorted(0, z.indexOf(0, z.Entries.Len()))
		return
	}
	z.apply(z.indexEdits(0, z.Entries.Len(), false))
}

// indexEdits returns edits of the index for the rank entries between two positions.
func (z *SortedSet) indexEdits(from, to int, remove bool) []edit {
	if !z.C.Spend(work.Entry * (to - from)) {
		return nil
	}
	edits := make([]edit, 0, to-from)
	for _, e := range z.Forward(from, to) {
		if z.C.Spend(len(e.Key)) {
			edits = append(edits, edit{z.indexEntry(e), remove})
		}
	}
	return edits
}

// RemoveRanks removes a range of members. Their index entries are scattered. It removes
// each of them, filters the index, or builds a new one, whichever costs least.
func (z *SortedSet) RemoveRanks(from, to int) {
	if from == to || !z.Hashed() {
		z.Splice(from, to)
		return
	}
	if MayBatch(z.C) && to-from >= manyEdits {
		z.removeManyRanks(from, to)
		return
	}
	n := z.Len()
	kept, size := n-(to-from), z.Entries.Bytes()/(2*n)
	each, filter, rebuild := (to-from)*(z.changeWork()+size), work.Copy(n, kept*size), kept*(work.Order+4*size)
	switch min(each, filter, rebuild) {
	case each:
		edits := z.indexEdits(n+from, n+to, true)
		z.Splice(n+from, n+to)
		z.apply(edits)
	case filter:
		first, last := z.AtRank(from), z.AtRank(to-1)
		z.Splice(n+from, n+to)
		z.filterIndex(n, first, last)
	default:
		z.Splice(n+from, n+to)
		z.Splice(0, n)
		z.BuildIndex()
	}
}

// filterIndex removes the members from first to last from an index of n entries.
func (z *SortedSet) filterIndex(n int, first, last Scored) {
	z.inPlace = false // old must stay whole
	old := z.Entries
	z.Splice(0, n)
	// The remaining rank entries have about the size of the new index.
	if !z.C.Spend(work.Copy(n, z.Entries.Bytes()) + old.Bytes()/32) {
		return
	}
	out := NewPrefixBuilder(z.Entries, n)
	for _, e := range old.Forward(0, n) {
		if m := ScoredOf(e); CompareScored(m, first) < 0 || CompareScored(m, last) > 0 {
			out.Add(e)
		}
	}
	z.Entries = out.Flush()
}

// ScoreBytes is the size of a score in a key.
const ScoreBytes = 8

// ScoreOrder maps scores to integers of the same order. Both zeros become one.
func ScoreOrder(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | 1<<63
}

// ReadScore returns the score whose big-endian ScoreOrder begins b.
func ReadScore(b []byte) float64 {
	order := binary.BigEndian.Uint64(b)
	if order>>63 == 0 {
		return math.Float64frombits(^order)
	}
	return math.Float64frombits(order &^ (1 << 63))
}
