package image

import (
	"encoding/binary"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
)

// recordTarget is the size in bytes after which a record is full.
const recordTarget = 64 << 10

// Writer collects entries into records. A part of the state calls Begin or Entry, appends to Buf, and
// calls Flush.
type Writer struct {
	Buf   []byte // the record so far, empty between records
	Count uint32 // for its head

	add    func([]byte) error
	level  release.Level
	drains bool
	files  keyspace.Files // from which it loads cold values; nil: it writes their stubs
	err    error
}

// NewWriter returns a writer that passes each record to add. If it drains, it drops the keys of a
// database as it writes them.
func NewWriter(add func(record []byte) error, drains bool) *Writer {
	return &Writer{add: add, drains: drains}
}

// LoadFrom makes the writer replace stubs by their values.
func (w *Writer) LoadFrom(files keyspace.Files) { w.files = files }

// Fail ends the image with an error, unless that is nil.
func (w *Writer) Fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Drains reports whether the writer is the last reader of its image.
func (w *Writer) Drains() bool { return w.drains }

// Err returns the first error of add or of a load. The writer passes no record after it.
func (w *Writer) Err() error { return w.err }

// Header adds the state record. Its level decides the form of later records.
func (w *Writer) Header(h Header) {
	w.level = h.Level
	w.Begin(State)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, h.Slot)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(h.LogTime))
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(h.SessionOffset))
	w.Count = formatAt(h.Level)
	if w.Count != oldestFormat {
		w.Buf = binary.LittleEndian.AppendUint16(w.Buf, uint16(h.Level))
	}
	w.Flush()
}

// End adds the end record with the total numbers.
func (w *Writer) End(keys, sessions int) {
	w.Begin(End)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(keys))
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(sessions))
	w.Flush()
}

// Record adds a record without a count, whose content fields appends.
func (w *Writer) Record(kind byte, fields func(dst []byte) []byte) {
	w.Begin(kind)
	w.Buf = fields(w.Buf)
	w.Flush()
}

// Records adds the records of a part that frames them itself.
func (w *Writer) Records(records func(add func([]byte) error) error) {
	if w.err == nil {
		w.err = records(w.add)
	}
}

// Staged returns a writer for the image of a full copy. It wraps each record in one of the kind Staged, so
// readers of the live keys skip them.
func (w *Writer) Staged() *Writer {
	return NewWriter(func(inner []byte) error {
		w.Record(Staged, func(dst []byte) []byte { return append(dst, inner...) })
		return w.err
	}, w.drains)
}

// Begin starts a record.
func (w *Writer) Begin(kind byte) {
	w.Buf = record.AppendHead(w.Buf[:0], kind, 0)
	w.Count = 0
}

// Entry makes room for an entry in a record of the given kind.
func (w *Writer) Entry(kind byte) {
	if len(w.Buf) >= recordTarget {
		w.Flush()
	}
	if len(w.Buf) == 0 {
		w.Begin(kind)
	}
	w.Count++
}

// Flush passes the record to add, if there is one.
func (w *Writer) Flush() {
	if len(w.Buf) > 0 && w.err == nil {
		record.SetCount(w.Buf, w.Count)
		w.err = w.add(w.Buf)
	}
	w.Buf = w.Buf[:0]
}

// Database adds the records of a database.
func (w *Writer) Database(db *keyspace.Database) {
	if db.Number != 0 || db.Swapped != 0 {
		w.Begin(Database)
		w.Buf = binary.LittleEndian.AppendUint64(append(w.Buf, db.Number), db.Swapped)
		w.Flush()
	}
	for id, d := range &db.Shards {
		if d == nil {
			continue
		}
		if !w.Shard(d) {
			return
		}
		if w.drains {
			db.Shards[id] = nil
		}
	}
	w.Flush()
	w.removals(db.Removed)
}

// Shard adds the items of a shard. It returns false after an error.
func (w *Writer) Shard(d *keyspace.ShardData) bool {
	more, err := w.files.Read(d, w.Item)
	w.Fail(err)
	return more
}

// Item adds an item. It returns false after an error.
func (w *Writer) Item(it keyspace.Item) bool {
	if it.IsSealed() {
		w.sealedList(it)
		return w.err == nil
	}
	for next := 0; w.err == nil; {
		w.Entry(Keys)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, it.Changed())
		if it.Cold() {
			w.Buf = appendStub(w.Buf, it)
			break
		}
		w.Buf, next = AppendPart(w.Buf, &it, next, PartBytes, w.level >= release.StringParts)
		if next == 0 {
			break
		}
	}
	return w.err == nil
}

// removals adds the slots of the last removals.
func (w *Writer) removals(r *keyspace.Removals) {
	for id, slot := range r {
		if slot != 0 {
			w.Entry(Removals)
			w.Buf = binary.LittleEndian.AppendUint16(w.Buf, uint16(id))
			w.Buf = binary.LittleEndian.AppendUint64(w.Buf, slot)
		}
	}
	w.Flush()
}
