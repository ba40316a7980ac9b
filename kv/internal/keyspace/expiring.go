package keyspace

import (
	"cmp"
	"container/heap"
	"iter"

	"diskv/internal/ordered"
	"diskv/shard"
)

// Expiring yields the first n keys whose deadline is at or before now, with their databases, in the order of their removal.
func (s *Space) Expiring(now int64, n int) iter.Seq2[uint8, Item] {
	return func(yield func(uint8, Item) bool) {
		heads := s.expiringHeads(now, n)
		heap.Init(&heads)
		for left := n; left > 0 && len(heads) > 0; left-- {
			head := &heads[0]
			if !yield(head.db, head.Item) {
				return
			}
			next, ok := s.DBs[head.db].Shards[head.shard].Deadlines.after(head.Deadline)
			if ok && next.At <= now {
				head.Deadline = next
				heap.Fix(&heads, 0)
			} else {
				heap.Pop(&heads)
			}
		}
	}
}

// expiringHeads returns the first expired key of up to n shards of each database.
func (s *Space) expiringHeads(now int64, n int) (heads expiryHeap) {
	for i := range s.DBs {
		db, left := &s.DBs[i], n
		if db.Expires == 0 {
			continue
		}
		ordered.Of(db.Deadlines).Ascend(func(d ShardDeadline) bool {
			if first, ok := db.Shards[d.Shard].Deadlines.Min(); ok && first.At <= now {
				heads = append(heads, expiryHead{first, db.Number, d.Shard})
			}
			left--
			return left > 0 && d.At <= now
		})
	}
	return heads
}

// after returns the deadline of the next key.
func (d *Deadlines) after(previous Deadline) (next Deadline, ok bool) {
	d.AscendGreaterOrEqual(previous, func(each Deadline) bool {
		next = each
		ok = deadlineLess(previous, each)
		return !ok
	})
	return next, ok
}

// expiryHead is the next key of one shard.
type expiryHead struct {
	Deadline
	db    uint8
	shard shard.ID
}

// expiryHeap implements [heap.Interface]. Pop returns nothing.
type expiryHeap []expiryHead

func (h *expiryHeap) Len() int      { return len(*h) }
func (h *expiryHeap) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *expiryHeap) Push(x any)    { *h = append(*h, x.(expiryHead)) }

func (h *expiryHeap) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}

func (h *expiryHeap) Less(i, j int) bool {
	a, b := &(*h)[i], &(*h)[j]
	return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.db, b.db), cmp.Compare(a.shard, b.shard)) < 0
}
