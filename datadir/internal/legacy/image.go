package legacy

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"diskv/internal/ordered"
	"diskv/internal/record"
	"diskv/internal/wire"
	"diskv/shard"
)

// Values in an image of 0.1, which docs/dev/format.md describes. On disk.
const (
	newFormat   = 3
	typeString  = 1
	recordBytes = 64 << 10 // bytes after which a record is full
)

// imageWriter writes the records of an image in the format of 0.1.
type imageWriter struct {
	add            func([]byte) error
	err            error // the first error of add
	buf            []byte
	count          uint32
	keys, sessions uint64
}

func (s *store) records(add func([]byte) error) error {
	w := imageWriter{add: add}
	w.begin(recordState)
	w.count = newFormat
	w.numbers(s.slot, uint64(s.logTime), 0) // session time is log time
	ordered.Of(s.deadlines).Clear(false)
	for id := range s.shards {
		w.items(s.shards[id])
		s.shards[id] = nil
	}
	for id, slot := range &s.removed {
		if slot != 0 {
			w.entry(recordRemovals)
			w.shard(shard.ID(id))
			w.numbers(slot)
		}
	}
	w.table(s.sessions, s.now())
	if s.group != 0 {
		w.migration(&s.migration)
	}
	w.begin(recordEnd)
	w.numbers(w.keys, w.sessions)
	w.flush()
	return w.err
}

func (w *imageWriter) flush() {
	if len(w.buf) > 0 && w.err == nil {
		record.SetCount(w.buf, w.count)
		w.err = w.add(w.buf)
	}
}

// begin ends the present record and starts another.
func (w *imageWriter) begin(kind byte) {
	w.flush()
	w.buf, w.count = record.AppendHead(w.buf[:0], kind, 0), 0
}

// entry makes room for an entry in a record of a kind.
func (w *imageWriter) entry(kind byte) {
	if w.buf[0] != kind || len(w.buf) >= recordBytes {
		w.begin(kind)
	}
	w.count++
}

func (w *imageWriter) numbers(values ...uint64) {
	for _, v := range values {
		w.buf = binary.LittleEndian.AppendUint64(w.buf, v)
	}
}

func (w *imageWriter) shard(id shard.ID) { w.buf = binary.LittleEndian.AppendUint16(w.buf, uint16(id)) }

// shards adds shards, whose number becomes the count of the record.
func (w *imageWriter) shards(ids []shard.ID) {
	w.count = uint32(len(ids))
	for _, id := range ids {
		w.shard(id)
	}
}

func (w *imageWriter) group(g shard.Group) {
	w.numbers(uint64(g.ID))
	w.buf = shard.AppendServers(w.buf, g.Servers)
}

func (w *imageWriter) items(k *keys) {
	for it := range k.from("") {
		w.entry(recordKeys)
		w.numbers(it.changed, uint64(it.expiry))
		w.buf = wire.AppendBytes(append(w.buf, typeString), []byte(it.key))
		w.buf = wire.AppendBytes(w.buf, it.value)
		w.keys++
	}
}

// table adds sessions, which count as used at now.
func (w *imageWriter) table(t sessions, now int64) {
	ordered.Of(t.tree).Ascend(func(e session) bool {
		if e.id.random == math.MaxUint64 { // 0.1 reserves this id, and refuses it from clients
			return true
		}
		w.entry(recordSessions)
		w.numbers(uint64(e.id.birth), e.id.random, e.seq)
		w.shard(e.shard)
		w.buf = append(wire.AppendBool(w.buf, len(e.reply) == 0), 0)
		w.numbers(uint64(max(now, e.id.birth)))
		w.buf = wire.AppendBytes(w.buf, e.reply)
		w.sessions++
		return true
	})
}

func (w *imageWriter) migration(m *migration) {
	w.begin(recordGroup)
	w.numbers(uint64(m.group))
	var config []byte
	if m.config != nil {
		config = m.config.Append(nil)
	}
	w.buf = wire.AppendBytes(append(w.buf, 0, 0, 0), config) // never started anew, and not detached
	for _, from := range slices.Sorted(maps.Keys(m.incoming)) {
		// Release 0.1 may send the shards of a batch in another order. So a stream starts
		// again. It counts as redirected, and then skips the shards that have arrived.
		in := m.incoming[from]
		w.begin(recordIncoming)
		w.numbers(m.config.Num, uint64(m.group))
		w.buf = wire.AppendBool(w.buf, len(in.cursor) > 0)
		w.group(in.source)
		w.buf = wire.AppendBytes(w.buf, nil)
		w.shards(in.awaited.sorted())
	}
	for _, to := range slices.Sorted(maps.Keys(m.leaving)) {
		target, _ := m.config.Group(to)
		w.begin(recordLeaving)
		w.numbers(m.config.Num)
		w.group(target)
		w.shards(m.leaving[to].sorted())
	}
	slices.SortFunc(m.outgoing, func(a, b *outgoing) int {
		return cmp.Or(cmp.Compare(a.config, b.config), cmp.Compare(a.to.ID, b.to.ID), cmp.Compare(a.batch, b.batch))
	})
	for _, o := range m.outgoing {
		ids := slices.Sorted(maps.Keys(o.shards))
		w.begin(recordOutgoing)
		w.numbers(o.config, uint64(o.logTime), 0)
		w.buf = binary.LittleEndian.AppendUint32(w.buf, o.batch)
		w.group(o.to)
		w.shards(ids)
		w.table(o.sessions, o.logTime/nanosPerMilli)
		for _, id := range ids {
			w.items(o.shards[id])
		}
	}
}
