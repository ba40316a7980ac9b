package importer

import (
	"bytes"
	"slices"
	"sync"

	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/shard"
)

const (
	// batchBytes keeps a batch within the smallest limit of a transaction.
	batchBytes = 256 << 10
	// keyOverhead is the cost of a small key's other arguments in a transaction.
	keyOverhead = 64
	// waitingBytes bounds the batches of all shards together.
	waitingBytes = 48 << 20
	// rangeShards is the number of neighbouring shards that share a batch for a plain target. So a
	// batch has several keys for each tree, and the target finds most of their way in its cache.
	rangeShards = 128
)

// batch has small keys of one database, and of one shard or one range of shards.
type batch struct {
	db    int
	data  []byte // names and values in turn
	items []item
	cost  int
	limit int // of the cost, unless there is only one key

	spareItems []item // memory for sort
}

// spareBatches has written batches, for their memory.
var spareBatches = sync.Pool{New: func() any { return new(batch) }}

type item struct {
	start, middle, end int32 // of the name and the value in the data
	isString           bool  // otherwise the value is a payload
	place              uint8 // of the shard in its range
	expiry, offset     int64
}

func (b *batch) key(it *item) []byte   { return b.data[it.start:it.middle:it.middle] }
func (b *batch) value(it *item) []byte { return b.data[it.middle:it.end:it.end] }

func (b *batch) all() []*item {
	all := make([]*item, len(b.items))
	for i := range all {
		all[i] = &b.items[i]
	}
	return all
}

// sort orders the items by their shards.
func (b *batch) sort() {
	var next [rangeShards + 1]int
	for i := range b.items {
		next[b.items[i].place+1]++
	}
	for place := range rangeShards {
		next[place+1] += next[place]
	}
	sorted := slices.Grow(b.spareItems[:0], cap(b.items))[:len(b.items)]
	for _, it := range b.items {
		sorted[next[it.place]] = it
		next[it.place]++
	}
	b.items, b.spareItems = sorted, b.items
}

// visit passes an item to f as it came from the source.
func (b *batch) visit(it *item, f func(*rdb.Record) error) error {
	r := rdb.Record{DB: b.db, Key: b.key(it), Expiry: it.expiry}
	if !it.isString {
		return rdb.ReadPayload(bytes.NewReader(b.value(it)), int64(len(b.value(it))), r, f)
	}
	r.Value.Strings, r.First, r.Last = [][]byte{b.value(it)}, true, true
	return f(&r)
}

// batcher gathers small keys, and sends each batch when it is full.
type batcher struct {
	sharded bool
	send    func(*batch) error

	open    [shard.Count]*batch // by shard or range
	db      int
	waiting int    // cost of the open batches
	payload []byte // of the last key
}

func (q *batcher) add(r *rdb.Record) error {
	if r.DB != q.db || q.waiting >= waitingBytes {
		if err := q.flush(); err != nil {
			return err
		}
		q.db = r.DB
	}
	it := item{isString: r.Value.Kind == rdb.KindString, expiry: r.Expiry, offset: r.Offset}
	value := q.encode(&r.Value)
	cost := len(r.Key) + len(value) + keyOverhead
	if !it.isString || it.expiry != 0 {
		cost += 4 * keyOverhead
	}
	id := shard.Of(r.Key)
	if !q.sharded {
		id, it.place = id/rangeShards, uint8(id%rangeShards)
	}
	b, err := q.room(id, cost)
	if err != nil {
		return err
	}
	it.start = int32(len(b.data))
	b.data = append(append(b.data, r.Key...), value...)
	it.middle, it.end = it.start+int32(len(r.Key)), int32(len(b.data))
	b.items, b.cost, q.waiting = append(b.items, it), b.cost+cost, q.waiting+cost
	return nil
}

// encode is [ingest.Encoded] without a checksum, and with a result that is valid until the next call.
func (q *batcher) encode(v *rdb.Value) []byte {
	if v.Kind == rdb.KindString {
		return ingest.Encoded(v)
	}
	q.payload = v.AppendUnchecked(q.payload[:0])
	return q.payload
}

// newBatch returns an empty batch with memory for some bytes. Those of a sharded target are too many to reserve their memory.
func (q *batcher) newBatch(size int) *batch {
	if q.sharded {
		return &batch{db: q.db, data: []byte{}, limit: batchBytes}
	}
	b := spareBatches.Get().(*batch)
	b.db = q.db
	b.data = slices.Grow(b.data[:0], max(size, 1)) // never nil, like an empty name
	b.items = b.items[:0]
	b.cost = 0
	b.limit = batchBytes
	return b
}

// recycle takes back a batch that nobody uses any more. Any goroutine may call it.
func (q *batcher) recycle(b *batch) {
	if !q.sharded && cap(b.data) <= 2*batchBytes {
		spareBatches.Put(b)
	}
}

// room returns the open batch of a shard or range, with room for a key.
func (q *batcher) room(id shard.ID, cost int) (*batch, error) {
	last := q.open[id]
	if last != nil && last.cost+cost <= last.limit {
		return last, nil
	}
	size := 0
	if last != nil {
		size = min(len(last.data), batchBytes)
	}
	b := q.newBatch(size)
	switch {
	case last != nil:
		if err := q.close(id); err != nil {
			return nil, err
		}
	case !q.sharded: // the ranges fill up in turn, so the target works while the source is read
		b.limit -= int(id) * rangeShards * (batchBytes / shard.Count)
	}
	q.open[id] = b
	return b, nil
}

func (q *batcher) close(id shard.ID) error {
	b := q.open[id]
	q.open[id], q.waiting = nil, q.waiting-b.cost
	return q.send(b)
}

// flush sends all open batches. It alternates between distant shards, so that all groups work.
func (q *batcher) flush() error {
	const stride = 6151 // odd, so it reaches every shard
	for i := 0; q.waiting > 0; i++ {
		if id := shard.ID(i * stride % shard.Count); q.open[id] != nil {
			if err := q.close(id); err != nil {
				return err
			}
		}
	}
	return nil
}
