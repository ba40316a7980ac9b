package draft

import (
	"encoding/binary"

	"diskv/internal/data/seq"
	"diskv/kv/internal/keyspace"
)

// Prefetcher loads the parts of large collections that a batch of commands will probably search.
// It changes no state. The zero value is ready.
type Prefetcher struct{ paths seq.Prefetcher }

// Add notes a command by the item of its key and the two arguments after the key. An absent
// argument is nil.
func (p *Prefetcher) Add(it keyspace.Item, first, second []byte) {
	entries := it.Piece.Tree()
	if entries == nil || it.IsSealed() || Small(entries.Form) || first == nil || len(first) > seq.LeafBytes {
		return
	}
	var key [ScoreBytes]byte
	start := key[:0]
	if it.Kind() == keyspace.TypeZSet {
		start = append(start, IndexPrefix...)
		if score, ok := plainScore(first); ok && second != nil && len(second) <= seq.LeafBytes { // as in ZADD
			p.paths.Add(entries, binary.BigEndian.AppendUint64(make([]byte, 0, ScoreBytes), ScoreOrder(score)))
			first = second
		}
	}
	// 0xff stands for the name, so a leaf that begins with the same hash counts as the place.
	p.paths.Add(entries, append(binary.BigEndian.AppendUint32(start, HashOf(first)), 0xff))
}

// Run loads the memory for the noted commands, and forgets them.
func (p *Prefetcher) Run() { p.paths.Run() }

// plainScore returns the whole part of a score that begins with a digit.
func plainScore(text []byte) (score float64, ok bool) {
	for _, digit := range text {
		if digit-'0' > 9 {
			break
		}
		score, ok = 10*score+float64(digit-'0'), true
	}
	return score, ok
}
