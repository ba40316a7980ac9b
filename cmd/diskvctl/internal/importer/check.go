package importer

import (
	"cmp"
	"sync"
	"time"

	"diskv/internal/data/seq"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/state/cold"
	"diskv/kv"
)

// gauge executes commands in a sandbox, to learn their refusals and their memory as diskv counts it.
type gauge struct {
	mu sync.Mutex
	*kv.Gauge
}

func newGauge() *gauge { return &gauge{Gauge: kv.NewGauge(time.Now().UnixMilli())} }

// add executes a command. If it needs no earlier one, the gauge may forget those first.
func (g *gauge) add(db int, args [][]byte, independent bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.Add(db, args, independent)
}

// checkBatch is writeBatch for a check.
func (r *run) checkBatch(b *batch) (err error) {
	items := b.all()
	exists := make([]bool, len(items))
	if r.target != nil && !r.Replace {
		exists, err = r.target.exist(b.db, b.keys(items))
		if err != nil {
			return err
		}
	}
	var taken []*item
	for i, it := range items {
		if exists[i] {
			taken = append(taken, it)
		} else if err := r.gauge.add(b.db, b.creation(nil, it, true), true); err != nil {
			r.refuse(b.db, b.key(it), it.offset, err)
		} else {
			r.count(&r.report.Imported, 1)
		}
	}
	return r.compareItems(b, taken)
}

// checkPiece is sendPieces and publish for a check. A piece with elements can begin a key anew.
func (r *run) checkPiece(k *largeKey, record *rdb.Record) {
	independent := ingest.Length(&record.Value) > 0
	for args := range r.filter.Piece(k.Key, record) {
		k.refusal, independent = cmp.Or(k.refusal, r.largeGauge.add(k.DB, args, independent)), false
	}
	if k.kind == rdb.KindList {
		r.measureList(k, record)
	}
	if record.Last && k.refusal != nil {
		r.refuse(k.DB, k.Key, k.Offset, k.refusal)
	} else if record.Last {
		r.count(&r.report.Imported, 1)
	}
}

// measureList adds a part of a list to the memory that sealing spares. A gauge seals nothing, like a group that follows a source.
func (r *run) measureList(k *largeKey, record *rdb.Record) {
	for _, element := range record.Value.Strings {
		if size := seq.SizeOf(len(element), 0); size <= cold.MaxValue {
			k.listBytes += int64(size)
		}
	}
	if !record.Last || k.listBytes <= cold.MaxValue { // a short list spills whole, which the gauge has counted
		return
	}
	setting := int64(advisedSpillBytes)
	if r.target.SealsLists() {
		setting = r.target.listSpillBytes
	}
	r.report.Sealable += kv.SparedOfList(k.listBytes, setting) // only the reader of the source writes it
}
