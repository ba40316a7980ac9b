package draft

import (
	"encoding/binary"
	"iter"
	"math"

	"diskv/internal/data/seq"
	"diskv/kv/internal/keyspace"
)

// Count returns the number of members, up to a limit; 0 means no limit.
func (b *Combination) Count(limit int64) (n int) {
	for range b.hashedNames() {
		n++
		if int64(n) == limit {
			break
		}
	}
	return n
}

// Set returns the result as a replacement for a key.
func (b *Combination) Set(key []byte) Dictionary {
	d := Dictionary{Replacement(b.C, key, keyspace.TypeSet)}
	d.Entries.Form = HashedForm
	out := d.Insert(0)
	for name := range b.hashedNames() {
		out.Add(name, nil)
	}
	out.Finish()
	d.settle()
	return d
}

// Members returns the number of members, and yields them in the order that a stored result
// would have. It merges twice for a large result, instead of keeping it in memory.
func (b *Combination) Members() (n int, members iter.Seq[[]byte]) {
	var few []seq.Entry
	size := 0
	for name := range b.hashedNames() {
		n++
		if n <= smallSet {
			few = append(few, seq.Entry{Key: name[HashBytes:]})
			size += few[n-1].Size()
		}
	}
	return n, func(yield func([]byte) bool) {
		if d := (Dictionary{Replacement(b.C, nil, keyspace.TypeSet)}); d.fitsSmall(n, size) {
			d.Fill(few)
			d.All()(func(member, _ []byte) bool { return yield(member) })
			return
		}
		b.hashedNames()(func(name []byte, _ float64) bool { return yield(name[HashBytes:]) })
	}
}

// appendRankKey appends the key of the rank entry for a hashed name.
func (b *Combination) appendRankKey(dst, hashedName []byte, score float64) []byte {
	return b.C.Budget.Append(binary.BigEndian.AppendUint64(dst, ScoreOrder(score)), hashedName[HashBytes:])
}

// SortedSet returns the result as a replacement for a key. The merge has the order of the index,
// so only the ranks need a sort.
func (b *Combination) SortedSet(key []byte) SortedSet {
	z := SortedSet{Replacement(b.C, key, keyspace.TypeZSet)}
	z.Entries.Form = HashedForm
	index, ranks := z.Insert(0), NewBatch(b.C)
	indexKey, rankKey := []byte(IndexPrefix), []byte(nil)
	for name, score := range b.hashedNames() {
		indexKey = b.C.Budget.Append(indexKey[:len(IndexPrefix)], name)
		rankKey = b.appendRankKey(rankKey[:0], name, score)
		index.Add(indexKey, rankKey[:ScoreBytes])
		ranks.Add(rankKey, nil)
	}
	index.Finish()
	z.insertSorted(z.Entries.Len(), ranks)
	z.settle()
	return z
}

// negativeZero is the value of a rank entry in a batch whose score is -0, which the key
// cannot show.
var negativeZero = []byte{'-'}

// Ranks returns the number of members, and yields them in the order of their scores.
func (b *Combination) Ranks() (n int, members iter.Seq[Scored]) {
	ranks, key := NewBatch(b.C), []byte(nil)
	for name, score := range b.hashedNames() {
		key = b.appendRankKey(key[:0], name, score)
		if score == 0 && math.Signbit(score) {
			ranks.Add(key, negativeZero)
		} else {
			ranks.Add(key, nil)
		}
	}
	return ranks.Len(), func(yield func(Scored) bool) {
		for e := range ranks.Sorted() {
			m := ScoredOf(seq.Entry{Key: e.Key})
			if len(e.Value) > 0 {
				m.Score = math.Copysign(0, -1)
			}
			if !yield(m) {
				return
			}
		}
	}
}
