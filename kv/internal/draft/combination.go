package draft

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// A union, an intersection or a difference by look-ups costs a search for each member and operand, and most
// searches miss the processor's cache. But all large sets and sorted sets keep their members in the order of
// their hashes. So a [Combination] of large operands is a merge of cursors.

// Operation selects the members of a combination.
type Operation uint8

// The operations.
const (
	Union        Operation = iota
	Intersection           // its first operand should be the smallest
	Difference             // the first operand without the others
)

// Operand is a sorted set, or a set whose members have the score 1.
type Operand struct {
	Collection
	Weight float64
	Counts bool // every score is taken for 1
}

// OperandBytes is the memory for an operand and its place in a merge.
const OperandBytes = 320

// Set returns an operand that is a set.
func (o *Operand) Set() *Dictionary { return &Dictionary{o.Collection} }

// SortedSet returns an operand that is a sorted set.
func (o *Operand) SortedSet() *SortedSet { return &SortedSet{o.Collection} }

// Members returns the number of members.
func (o *Operand) Members() int { return o.elements() }

// Weigh returns a score times the weight. The conversion forbids a fused addition, whose
// result would depend on the processor.
func (o *Operand) Weigh(score float64) float64 {
	if o.Counts {
		return o.Weight
	}
	return float64(score * o.Weight)
}

// ZeroForNaN returns 0 for NaN, as Redis does when it combines scores, and otherwise f.
func ZeroForNaN(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// Combination combines sets and sorted sets in bulk. Large ones of both types have their
// members in the order of the hashes, so a merge needs no memory for them.
type Combination struct {
	C         *command.Call
	Operation Operation
	Operands  []Operand
	// Aggregate combines the scores of a member in the order of the operands. The second
	// score may be NaN. If Aggregate is nil, the first score counts.
	Aggregate func(total, score float64) float64

	hashed []seq.Seq // the entries of each operand in the hashed form
}

// Large reports whether the combination is faster than a search for each member.
func (b *Combination) Large() bool {
	if !MayBatch(b.C) || !b.C.Going() {
		return false
	}
	read, members := b.Operands[:1], 0
	if b.Operation == Union {
		read = b.Operands
	}
	for i := range read {
		members += read[i].Members()
		if members > SmallSortedSet || read[i].Entries.Bytes() > smallBytes {
			return true
		}
	}
	return false
}

// source is a cursor in the hashed names of an operand.
type source struct {
	seq.Cursor
	*Operand
	number int    // of the operand
	head   int    // bytes of a key before the hash
	hash   uint32 // of the present name, while the source is in a queue
}

func (s *source) hashedName() []byte { return s.Cursor.Key[s.head:] }

func (s *source) score() float64 {
	if s.head == 0 {
		return s.Weight
	}
	return s.Weigh(ReadScore(s.Value))
}

// seek is [seq.Cursor.Seek] for the key of an index entry.
func (s *source) seek(indexKey []byte) bool { return s.Seek(indexKey[len(IndexPrefix)-s.head:]) }

// sources returns a source for each operand, or nil if the command must stop.
func (b *Combination) sources() []source {
	if b.hashed == nil {
		b.hashed = make([]seq.Seq, len(b.Operands))
		for i := 0; i < len(b.Operands) && b.C.Going(); i++ {
			b.hashed[i] = b.Operands[i].hashedEntries()
		}
	}
	if !b.C.Going() {
		return nil
	}
	sources := make([]source, len(b.Operands))
	for i := range b.Operands {
		if !b.C.Spend(work.Entry) {
			return nil
		}
		o := &b.Operands[i]
		sources[i] = source{Cursor: b.hashed[i].Cursor(0, o.Members()), Operand: o, number: i}
		if o.Kind == keyspace.TypeZSet {
			sources[i].head = len(IndexPrefix)
		}
	}
	return sources
}

// hashedEntries returns a sequence that begins with the members in the hashed form.
func (o *Operand) hashedEntries() seq.Seq {
	if o.Entries.Form == HashedForm || o.Len() == 0 {
		return o.Entries
	}
	hashed := Collection{C: o.C}
	if o.Kind == keyspace.TypeZSet {
		hashed.insertSorted(0, o.SortedSet().indexOf(0, o.Len()))
		return hashed.Entries
	}
	names := NewNames(o.C)
	for _, e := range o.Each(0, o.Len()) {
		names.Add(e.Key, nil)
	}
	hashed.insertSorted(0, names.batch)
	return hashed.Entries
}

// hashedNames yields the members of the result in the order of their hashed names.
func (b *Combination) hashedNames() iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		switch sources := b.sources(); {
		case sources == nil:
		case b.Operation == Union:
			b.unite(sources, yield)
		case b.Operation == Intersection:
			b.intersect(&sources[0], sources[1:], yield)
		default:
			b.subtract(&sources[0], sources[1:], yield)
		}
	}
}

func (b *Combination) aggregate(total, score float64) float64 {
	if b.Aggregate == nil {
		return total
	}
	return b.Aggregate(total, score)
}

func (b *Combination) unite(sources []source, yield func([]byte, float64) bool) {
	q := newQueue(b.C, sources)
	queueWork := q.work()
	for len(q) > 0 {
		name, hash, total := q[0].hashedName(), q[0].hash, 0.0
		for first := true; first || len(q) > 0 && q[0].hash == hash && bytes.Equal(q[0].hashedName(), name); first = false {
			if !b.C.Spend(queueWork + nextWork(q[0].Cursor.Key, q[0].Value)) {
				return
			}
			if score := ZeroForNaN(q[0].score()); first {
				total = score
			} else {
				total = b.aggregate(total, score)
			}
			q[0].Next()
			q.fix()
		}
		if !yield(name, total) {
			return
		}
	}
}

// probeWork returns the work to look for one of n names, which come in order, in the source.
func (s *source) probeWork(n int) int {
	return min(work.Next*(2+s.Members()/max(n, 1)), s.SeekWork()/2)
}

func (b *Combination) intersect(first *source, others []source, yield func([]byte, float64) bool) {
	costs, key := make([]int, len(others)), []byte(IndexPrefix)
	for i := range others {
		costs[i] = others[i].probeWork(first.Members())
	}
	times := 1
	if b.C.Has(release.DearerIntersections) {
		times = 2
	}
members:
	for ; first.Valid() && b.C.Spend(times*nextWork(first.Cursor.Key, first.Value)); first.Next() {
		key = b.C.Budget.Append(key[:len(IndexPrefix)], first.hashedName())
		total := ZeroForNaN(first.score())
		for i := range others {
			if !b.C.Spend(costs[i]+len(key)/16) || !others[i].seek(key) {
				continue members
			}
			total = b.aggregate(total, others[i].score())
		}
		if !yield(first.hashedName(), total) {
			return
		}
	}
}

// subtract moves only the other sources that lag behind the first, so many small ones cost no
// more than their members.
func (b *Combination) subtract(first *source, others []source, yield func([]byte, float64) bool) {
	n, q, key := first.Members(), newQueue(b.C, others), []byte(IndexPrefix)
	queueWork := q.work()
	for _, o := range q {
		b.C.Spend(min(n, o.Members()) * (o.probeWork(n) + queueWork))
	}
	for ; first.Valid() && b.C.Spend(2*nextWork(first.Cursor.Key, first.Value)); first.Next() {
		name := first.hashedName()
		for len(q) > 0 && bytes.Compare(q[0].hashedName(), name) < 0 {
			if !b.C.Budget.Pass(work.Entry + len(name)/16) {
				return
			}
			key = b.C.Budget.Append(key[:len(IndexPrefix)], name)
			q[0].seek(key)
			q.fix()
		}
		inOthers := len(q) > 0 && bytes.Equal(q[0].hashedName(), name)
		if !inOthers && !yield(name, ZeroForNaN(first.score())) {
			return
		}
	}
}

// queue is a binary heap of valid sources, by their hashed names and then by their numbers.
type queue []*source

func newQueue(c *command.Call, sources []source) queue {
	q := make(queue, 0, len(sources))
	for i := range sources {
		if s := &sources[i]; s.Valid() {
			s.hash = binary.BigEndian.Uint32(s.hashedName())
			q = append(q, s)
		}
	}
	for i := len(q)/2 - 1; i >= 0 && c.Budget.Pass(work.Entry); i-- {
		q.sink(i)
	}
	return q
}

// work returns the work of one fix.
func (q queue) work() int { return work.Next * bits.Len(uint(len(q))) }

// fix restores the order after the first source has moved.
func (q *queue) fix() {
	if all := *q; all[0].Valid() {
		all[0].hash = binary.BigEndian.Uint32(all[0].hashedName())
	} else {
		all[0], *q = all[len(all)-1], all[:len(all)-1]
	}
	q.sink(0)
}

func (q queue) sink(i int) {
	for k := 2*i + 1; k < len(q); i, k = k, 2*k+1 {
		if k+1 < len(q) && q[k+1].before(q[k]) {
			k++
		}
		if !q[k].before(q[i]) {
			return
		}
		q[i], q[k] = q[k], q[i]
	}
}

func (s *source) before(other *source) bool {
	if s.hash != other.hash {
		return s.hash < other.hash
	}
	order := bytes.Compare(s.hashedName(), other.hashedName())
	return order < 0 || order == 0 && s.number < other.number
}
