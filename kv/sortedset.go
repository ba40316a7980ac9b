package kv

import (
	"bytes"
	"encoding/binary"
	"iter"

	"diskv/internal/seq"
)

// sortedSet is a collection sorted by keys. Each member has a rank entry. In the hashed
// form it also has an index entry, and these fill the first half:
//
//	index entry   key: 00 00, hash u32, member    value: score
//	rank entry    key: score, member              no value
//
// A score is its big-endian [scoreOrder], which never begins with two zero bytes. A change
// stops halfway if the budget is overdrawn, so a command reads by rank before its change.
type sortedSet struct{ collection }

const (
	indexPrefix    = "\x00\x00"
	indexHead      = len(indexPrefix) + hashBytes
	smallSortedSet = 128 // members; belongs to the log format
)

// scored is a member with its score, which is never NaN.
type scored struct {
	member []byte
	score  float64
}

func compareScored(a, b scored) int {
	switch {
	case a.score < b.score:
		return -1
	case a.score > b.score:
		return 1
	}
	return bytes.Compare(a.member, b.member)
}

func (m scored) rankKey() []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, scoreBytes+len(m.member)), scoreOrder(m.score)), m.member...)
}

func indexKey(member []byte) []byte {
	return appendHashed(append(make([]byte, 0, indexHead+len(member)), indexPrefix...), member)
}

// indexEntry returns the index entry that belongs to a rank entry.
func indexEntry(rank seq.Entry) seq.Entry {
	return seq.Entry{Key: indexKey(rank.Key[scoreBytes:]), Value: rank.Key[:scoreBytes]}
}

// scoredOf decodes an entry of either kind.
func scoredOf(e seq.Entry) scored {
	if len(e.Value) > 0 {
		return scored{e.Key[indexHead:], readScore(e.Value)}
	}
	return scored{e.Key[scoreBytes:], readScore(e.Key)}
}

// firstRank returns the position of the first rank entry of a sorted set.
func firstRank(entries *seq.Seq) int {
	if entries.Form == hashedForm {
		return entries.Len() / 2
	}
	return 0
}

func (c *call) sortedSet(key []byte) sortedSet { return sortedSet{c.collection(key, TypeZSet)} }

func (z *sortedSet) hashed() bool { return z.entries.Form == hashedForm }

func (z *sortedSet) base() int { return firstRank(&z.entries) }

// len returns the number of members.
func (z *sortedSet) len() int { return z.entries.Len() - z.base() }

func (z *sortedSet) atRank(rank int) scored { return scoredOf(z.at(z.base() + rank)) }

// ranks yields the members from one rank up to, but not including, another one.
func (z *sortedSet) ranks(from, to int, reverse bool) iter.Seq[scored] {
	return func(yield func(scored) bool) {
		for _, e := range z.walk(z.base()+from, z.base()+to, reverse) {
			if !yield(scoredOf(e)) {
				return
			}
		}
	}
}

// get returns the score of a member.
func (z *sortedSet) get(member []byte) (score float64, found bool) {
	if z.hashed() {
		if _, value, found := z.search(indexKey(member)); found {
			return readScore(value), true
		}
		return 0, false
	}
	z.c.spend(workStep + workStep/2*z.len() + z.entries.Bytes()/32)
	for _, e := range z.entries.Forward(0, z.len()) {
		if bytes.Equal(e.Key[scoreBytes:], member) {
			return readScore(e.Key), true
		}
	}
	return 0, false
}

// before counts the members before a rank key.
func (z *sortedSet) before(key []byte) int {
	i, _, _ := z.search(key)
	return i - z.base()
}

// below counts the members whose scoreOrder is less than order.
func (z *sortedSet) below(order uint64) int {
	return z.before(binary.BigEndian.AppendUint64(nil, order))
}

// scoreChange adds a member, moves it to another score, or removes it.
type scoreChange struct {
	scored
	old             float64
	existed, exists bool
}

// change makes changes to distinct members.
func (z *sortedSet) change(changes []scoreChange) {
	count, size := z.len(), z.entries.Bytes()
	for _, m := range changes {
		if m.exists && !m.existed {
			count, size = count+1, size+scoreBytes+len(m.member)
		}
	}
	if !z.hashed() && (count > smallSortedSet || size > smallBytes) {
		z.buildIndex()
	}
	if !z.c.spend(workEntry * len(changes)) {
		return
	}
	edits := make([]edit, 0, 2*len(changes)+1)
	add := func(e seq.Entry, remove bool) {
		z.c.spend(workStep + len(e.Key))
		edits = append(edits, edit{e, remove})
	}
	for i := 0; i < len(changes) && z.c.going(); i++ {
		m := &changes[i]
		var rank seq.Entry
		if m.existed && (!m.exists || m.old != m.score) {
			rank.Key = scored{m.member, m.old}.rankKey()
			add(rank, true)
		}
		if m.exists {
			rank.Key = m.rankKey()
			add(rank, false)
		}
		if z.hashed() {
			add(indexEntry(rank), !m.exists)
		}
	}
	z.apply(edits)
}

// fill puts distinct members, in any order, into an empty sorted set.
func (z *sortedSet) fill(members []scored) {
	if !z.c.spend(workStep * len(members)) {
		return
	}
	changes := make([]scoreChange, len(members))
	for i, m := range members {
		changes[i] = scoreChange{scored: m, exists: true}
	}
	z.change(changes)
}

// buildIndex adds the index to a sorted set that has only rank entries.
func (z *sortedSet) buildIndex() {
	z.entries.Form = hashedForm
	z.apply(z.indexEdits(0, z.entries.Len(), false))
}

// indexEdits returns edits of the index for the rank entries between two positions.
func (z *sortedSet) indexEdits(from, to int, remove bool) []edit {
	if !z.c.spend(workEntry * (to - from)) {
		return nil
	}
	edits := make([]edit, 0, to-from)
	for _, e := range z.forward(from, to) {
		if z.c.spend(len(e.Key)) {
			edits = append(edits, edit{indexEntry(e), remove})
		}
	}
	return edits
}

// removeRanks removes a range of members. Their index entries are scattered. It removes
// each of them, filters the index, or builds a new one, whichever costs least.
func (z *sortedSet) removeRanks(from, to int) {
	if from == to || !z.hashed() {
		z.splice(from, to)
		return
	}
	n := z.len()
	kept, size := n-(to-from), z.entries.Bytes()/(2*n)
	each, filter, rebuild := (to-from)*(z.scaled(workSeek+workEdit)+size), copyWork(n, kept*size), kept*(workOrder+4*size)
	switch min(each, filter, rebuild) {
	case each:
		edits := z.indexEdits(n+from, n+to, true)
		z.splice(n+from, n+to)
		z.apply(edits)
	case filter:
		first, last := z.atRank(from), z.atRank(to-1)
		z.splice(n+from, n+to)
		z.filterIndex(n, first, last)
	default:
		z.splice(n+from, n+to)
		z.splice(0, n)
		z.buildIndex()
	}
}

// filterIndex removes the members from first to last from an index of n entries.
func (z *sortedSet) filterIndex(n int, first, last scored) {
	old := z.entries
	z.splice(0, n)
	// The remaining rank entries have about the size of the new index.
	if !z.c.spend(copyWork(n, z.entries.Bytes()) + old.Bytes()/32) {
		return
	}
	out := newPrefixBuilder(z.entries, n)
	for _, e := range old.Forward(0, n) {
		if m := scoredOf(e); compareScored(m, first) < 0 || compareScored(m, last) > 0 {
			out.add(e)
		}
	}
	z.entries = out.flush()
}
