package sharding

import (
	"iter"

	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Size is the memory that some shards take in a group, or that a group has free for shards. Values on disk relieve only the
// memory of the members, and not maxmemory. So there are two numbers, in bytes.
type Size struct {
	Whole    int64
	Resident int64 // with values on disk
	Heap     int64 // with values in memory, what they really take: see [State.Heap]; 0: not known
	OfDisk   bool  // in an offer of free memory: the disks take less than the memory, so Whole is their bound
}

// Lacking returns the bytes by which the size exceeds some free memory, or 0 if it fits. Empty shards always fit.
func (s Size) Lacking(free Size) int64 {
	return max(s.Whole-max(free.Whole, 0), s.Resident-max(free.Resident, 0), s.LackingHeap(free))
}

// LackingHeap is [Size.Lacking] for the heap alone.
func (s Size) LackingHeap(free Size) int64 {
	if free.Heap == 0 {
		return 0
	}
	return max(s.Heap-free.Heap, 0)
}

func sizeOf(d *keyspace.ShardData) Size {
	if d == nil {
		return Size{}
	}
	return sizeWith(d, int64(d.Deadlines.Len()))
}

// sizeWith returns the size of a shard with a number of deadlines.
func sizeWith(d *keyspace.ShardData, deadlines int64) Size {
	whole := d.Bytes + (keyspace.ItemMemory-keyspace.EntryOverhead)*int64(d.Items.Len()) + keyspace.DeadlineMemory*deadlines
	return Size{Whole: whole, Resident: whole - d.Spillable.SparedByKeys()} // blocks arrive as plain elements
}

// Sizes yields the served shards that have keys.
func (s *State) Sizes() iter.Seq2[shard.ID, Size] {
	return func(yield func(shard.ID, Size) bool) {
		for id := range shard.ID(shard.Count) {
			if d := s.dataOf(id); d != nil && !yield(id, sizeOf(d)) {
				return
			}
		}
	}
}

const (
	// leastWeighed is the size in bytes below which the excess of a shard is within the error of any measurement.
	leastWeighed = 1 << 20
	// weighedShare is the divisor of a batch's size for its smallest shard that is worth an estimate. It bounds their number.
	weighedShare = 16
)

// Heap estimates the heap that a served shard takes in a receiver that has its values in memory. It is at least the whole size.
func (s *State) Heap(id shard.ID) int64 {
	d := s.dataOf(id)
	whole := sizeOf(d).Whole
	if whole < leastWeighed {
		return whole
	}
	return whole + d.ExcessHeap()
}

// Elements returns the number of keys of a served shard, and estimates the entries of its collections from its first keys.
func (s *State) Elements(id shard.ID, sample int) (keys, entries int64) {
	return elementsOf(s.dataOf(id), sample)
}

func elementsOf(d *keyspace.ShardData, sample int) (keys, entries int64) {
	const coldEntryBytes = 32 // a guess, because a stub does not count its entries
	if d == nil {
		return 0, 0
	}
	var seen int64
	d.Items.Ascend(func(it keyspace.Item) bool {
		switch {
		case !it.Cold():
			entries += int64(it.Count())
		case it.Kind() != keyspace.TypeString:
			entries += int64(it.ValueLen() / coldEntryBytes)
		}
		seen += it.Size()
		sample--
		return sample > 0
	})
	return int64(d.Items.Len()), int64(float64(entries) * (float64(d.Bytes) / float64(max(seen, 1))))
}

// Expiring estimates the part of a served shard's whole size that has deadlines, from a sample of those keys.
func (s *State) Expiring(id shard.ID, sample int) (bytes int64) {
	d := s.dataOf(id)
	if d == nil || d.Deadlines.Len() == 0 {
		return 0
	}
	whole := sizeOf(d).Whole
	if d.Deadlines.Len() == d.Items.Len() {
		return whole
	}
	var seen int
	d.Deadlines.Ascend(func(of keyspace.Deadline) bool {
		bytes += of.Item.Size() + keyspace.ItemMemory - keyspace.EntryOverhead + keyspace.DeadlineMemory
		seen++
		return seen < sample
	})
	return min(bytes/int64(seen)*int64(d.Deadlines.Len()), whole)
}

// dataOf returns the keys of a served shard, or nil.
func (s *State) dataOf(id shard.ID) *keyspace.ShardData { return s.space.DBs[0].Shards[id] }

// NextBatch returns the first shard and the size of the batch that a freeze of about some bytes would take now.
func (s *State) NextBatch(of Departure, bytes int64, level release.Level) (first shard.ID, size Size) {
	i, ok := s.findLeaving(of.Config, of.To.ID)
	if !ok {
		return 0, size
	}
	ids := s.choose(&s.leaving[i], bytes, level)
	for _, id := range ids {
		one := sizeOf(s.dataOf(id))
		size.Whole += one.Whole
		size.Resident += one.Resident
	}
	for _, id := range ids {
		heap := sizeOf(s.dataOf(id)).Whole
		if heap >= size.Whole/weighedShare {
			heap = s.Heap(id)
		}
		size.Heap += heap
	}
	return ids[0], size
}
