package keyspace

import (
	"slices"

	"diskv/internal/data/seq"
)

// A shard takes more heap than it counts: the allocator rounds each value up, and each leaf of a collection has a node. A list
// of elements with 520 bytes takes a quarter more. A receiver that found that out by measuring would lower its limit in the middle
// of the shard, and then refuse all writes. So the source estimates the heap before it freezes a large shard. It cannot measure
// that, because its heap has the other shards too, and the receiver packs the collections anew. No logged command uses the estimate.

// An estimate looks at so many keys and entries in all, and at so many entries of one collection.
const weighedSteps, weighedEntries = 4096, 256

// The layout of the packages piece and seq.
const (
	leastBoxed  = 2048 // bytes from which a flat value has an allocation of its own
	boxBytes    = 80   // of such a key, beyond what it counts
	rootBytes   = 96   // of a collection with a tree, likewise
	leafBytes   = 92   // of a leaf, beside its entries
	leafEntries = 64
)

// ExcessHeap estimates the heap that the shard takes beyond what it counts, in a receiver that has its values in memory.
func (d *ShardData) ExcessHeap() int64 {
	var seen heapSample
	var steps int64
	d.Items.Ascend(func(it Item) bool {
		excess, entries := excessOf(it)
		seen.count++
		seen.bytes += it.Size()
		seen.excess += excess
		steps += 1 + entries
		return steps < weighedSteps
	})
	return seen.extend(int64(d.Items.Len()), d.Bytes)
}

// heapSample describes the first keys of a shard, or the first entries of a collection.
type heapSample struct {
	count, bytes int64
	excess       int64 // the heap that they take beyond their bytes
}

// extend returns the excess of all keys or entries. If the rest differs from the sample it errs low, so that it holds up no move in vain.
func (s heapSample) extend(count, bytes int64) int64 {
	factor := min(float64(count)/float64(max(s.count, 1)), float64(bytes)/float64(max(s.bytes, 1)))
	return int64(factor * float64(s.excess))
}

// excessOf returns the heap that a key takes beyond what it counts, and the number of entries that it has looked at.
func excessOf(it Item) (excess, entries int64) {
	switch {
	case !it.isWhole(): // neither a stub nor a row describes its value
		return 0, 0
	case it.Large() != nil:
		tree := it.Large()
		seen := sampleLeaves(tree)
		return boxBytes + rootBytes + seen.extend(int64(tree.Len()), int64(tree.Bytes())), seen.count
	case it.ValueLen() >= leastBoxed:
		return boxBytes + padding(it.ValueLen()), 0
	}
	const head, countedPadding = 12, 16
	return max(padding(head+it.Length())-countedPadding, 0), 0
}

// sampleLeaves packs the first entries of a collection into leaves, as a receiver does.
func sampleLeaves(tree *seq.Seq) (seen heapSample) {
	var count, bytes int // of the open leaf
	closeLeaf := func() {
		seen.count += int64(count)
		seen.bytes += int64(bytes)
		seen.excess += leafBytes + padding(bytes)
		count = 0
		bytes = 0
	}
	for _, e := range tree.Forward(0, tree.Len()) {
		if count == leafEntries || count > 0 && bytes+e.Size() > seq.LeafBytes {
			closeLeaf()
		}
		if seen.count >= weighedEntries {
			return seen
		}
		count++
		bytes += e.Size()
	}
	closeLeaf()
	return seen
}

// sizeClasses are the sizes in which Go allocates small objects.
var sizeClasses = [...]int{
	8, 16, 24, 32, 48, 64, 80, 96, 112, 128, 144, 160, 176, 192, 208, 224, 240, 256, 288, 320, 352, 384, 416, 448, 480, 512, 576, 640, 704,
	768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304, 2688, 3072, 3200, 3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472,
	9728, 10240, 10880, 12288, 13568, 14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
}

// padding returns the bytes that the allocator adds to an object.
func padding(bytes int) int64 {
	const page = 8 << 10
	if i, _ := slices.BinarySearch(sizeClasses[:], bytes); i < len(sizeClasses) {
		return int64(sizeClasses[i] - bytes)
	}
	return int64(-bytes & (page - 1))
}
