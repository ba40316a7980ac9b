package draft

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// Scores is a batch of members with their new scores.
type Scores struct {
	batch *Batch // of index entries; one without a score removes its member

	// scratch memory
	key   []byte
	score [ScoreBytes]byte
}

// NewScores returns an empty batch for a sorted set.
func NewScores(c *command.Call) *Scores { return &Scores{batch: NewBatch(c)} }

// ScoresOf returns a batch with the members.
func (z *SortedSet) ScoresOf(members []Scored) *Scores {
	scores := NewScores(z.C)
	for i := 0; i < len(members) && z.C.Going(); i++ {
		scores.Add(members[i])
	}
	return scores
}

// Add adds a copy of a member. It returns false if the command must stop.
func (s *Scores) Add(m Scored) bool {
	binary.BigEndian.PutUint64(s.score[:], ScoreOrder(m.Score))
	return s.add(m.Member, s.score[:])
}

func (s *Scores) add(member, score []byte) bool {
	s.key = appendHashed(s.batch.c, append(s.key[:0], IndexPrefix...), member)
	return s.batch.Add(s.key, score)
}

// WantsBatch reports whether changes to n members belong into a batch. A long argument
// needs one too, because only a batch pauses while it looks for repeats.
func (z *SortedSet) WantsBatch(n int) bool {
	long := func(arg []byte) bool { return len(arg) > work.StepBytes }
	return MayBatch(z.C) && (n > SmallSortedSet || z.Hashed() && n >= manyEdits || slices.ContainsFunc(z.C.Args, long))
}

// removeMark is the value of an edit that removes a rank entry.
var removeMark = []byte{0}

// Apply makes the changes of a batch. allow decides whether a member gets a new score. A
// repeated member sees its earlier change. Apply counts the additions, and the moves to
// another score.
func (z *SortedSet) Apply(scores *Scores, allow func(exists bool, old, score float64) bool) (added, moved int) {
	c, small, changed := z.C, !z.Hashed(), z.Changed
	if small {
		z.BuildIndex()
		z.Changed = changed
	}
	ranks, key := NewBatch(c), []byte(nil)
	editRank := func(index seq.Entry, score, mark []byte) {
		key = c.Budget.Append(append(key[:0], score...), index.Key[indexHead:])
		ranks.Add(key, mark)
	}
	z.merge(scores.batch, func(edit seq.Entry, old []byte, found bool) ([]byte, seq.Action) {
		switch {
		case bytes.Equal(edit.Value, old):
			return nil, seq.Keep
		case len(edit.Value) == 0:
			editRank(edit, old, removeMark)
			return nil, seq.Remove
		case !found && allow(false, 0, ReadScore(edit.Value)):
			added++
		case found && allow(true, ReadScore(old), ReadScore(edit.Value)):
			editRank(edit, old, removeMark)
			moved++
		default:
			return nil, seq.Keep
		}
		checkSize(c, edit.Size())
		editRank(edit, edit.Value, nil)
		return edit.Value, seq.Put
	})
	z.mergeRanks(ranks, added, moved)
	if small {
		z.settle()
	}
	return added, moved
}

// RemoveAll removes members, and returns the number of those that existed.
func (z *SortedSet) RemoveAll(members [][]byte) int {
	before, removals := z.Len(), NewScores(z.C)
	for i := 0; i < len(members) && z.C.Going(); i++ {
		removals.add(members[i], nil)
	}
	z.Apply(removals, AnyScore)
	return before - z.Len()
}

// mergeRanks applies the edits of the ranks after those of the index. The first members of a
// set need no merge.
func (z *SortedSet) mergeRanks(ranks *Batch, added, moved int) {
	if moved == 0 && added == ranks.Len() && added == z.Entries.Len() {
		z.insertSorted(added, ranks)
		return
	}
	z.merge(ranks, func(edit seq.Entry, _ []byte, _ bool) ([]byte, seq.Action) {
		if len(edit.Value) > 0 {
			return nil, seq.Remove
		}
		return nil, seq.Put
	})
}

// AnyScore allows every change of [SortedSet.Apply].
func AnyScore(bool, float64, float64) bool { return true }

// settle removes the index if the members fit into the small form.
func (z *SortedSet) settle() {
	if z.Len() > SmallSortedSet || !z.C.Going() {
		return
	}
	if ranks := z.Entries.Splice(0, z.Base()); ranks.Bytes() <= smallBytes {
		z.Entries, z.Entries.Form = ranks, SmallForm
	}
}

// indexOf returns a batch of the index entries for the rank entries between two positions.
func (z *SortedSet) indexOf(from, to int) *Batch {
	index := NewScores(z.C)
	for _, e := range z.Each(from, to) {
		index.add(e.Key[ScoreBytes:], e.Key[:ScoreBytes])
	}
	return index.batch
}

// removeManyRanks is RemoveRanks in bulk. The numbers of members decide between the three ways,
// and so belong to the log format.
func (z *SortedSet) removeManyRanks(from, to int) {
	n, gone := z.Len(), to-from
	kept := n - gone
	sorted := func(members int) int { return members * (work.Next + 2*work.Gather + work.Rank(members)) }
	each, filter, rebuild := sorted(gone)+z.mergeWork(gone)/2, 2*n*work.Next+kept*work.Gather, sorted(kept)
	switch min(each, filter, rebuild) {
	case rebuild:
		z.Splice(n+from, n+to)
		z.Splice(0, n)
		z.BuildIndex()
	case each:
		index := z.indexOf(n+from, n+to)
		z.Splice(n+from, n+to)
		z.merge(index, removeKey)
	default:
		first, last := z.AtRank(from), z.AtRank(to-1)
		z.Splice(n+from, n+to)
		z.Filter(0, n, func(e seq.Entry) bool {
			m := ScoredOf(e)
			return CompareScored(m, first) < 0 || CompareScored(m, last) > 0
		})
	}
}
