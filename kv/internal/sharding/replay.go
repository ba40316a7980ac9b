package sharding

import (
	"container/heap"

	"diskv/internal/release"
	"diskv/shard"
)

// chooseSmallest is [State.choose] below [release.NeighbouringShards].
func (s *State) chooseSmallest(l *leaving, target int64) []shard.ID {
	candidates := make(smallestFirst, 0, l.waiting.len())
	for id := range l.waiting.all {
		candidates = append(candidates, candidate{id: id, bytes: s.bytesOf(id)})
	}
	heap.Init(&candidates)
	var chosen []shard.ID
	for total := int64(0); len(candidates) > 0; {
		c := heap.Pop(&candidates).(candidate)
		total += c.bytes
		if total > target && len(chosen) > 0 {
			break
		}
		chosen = append(chosen, c.id)
	}
	return chosen
}

type candidate struct {
	bytes int64
	id    shard.ID
}

// smallestFirst is a heap by size, and then by number. A batch takes a few of thousands of shards, and sorting them
// all would stall every member for a millisecond.
type smallestFirst []candidate

func (h *smallestFirst) Len() int { return len(*h) }

func (h *smallestFirst) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]
	return a.bytes < b.bytes || a.bytes == b.bytes && a.id < b.id
}

func (h *smallestFirst) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

func (h *smallestFirst) Push(c any) { *h = append(*h, c.(candidate)) }

func (h *smallestFirst) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	*h = (*h)[:last]
	return c
}

// Chunk is [Outgoing.ChunkAt] in the form of feature level 0.1, which old logs have.
func (o *Outgoing) Chunk(cursor []byte, limit int) ([]byte, error) {
	return o.ChunkAt(release.Initial, cursor, limit)
}
