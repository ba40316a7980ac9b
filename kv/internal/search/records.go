package search

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"time"

	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// An image has one record for each index, by database and name. After its head:
//
//	database  u8
//	name      u32 + bytes
//	born      u64, the slot in which the scan began
//	scan      done u8, shard u16, key u32 + bytes; the last two are zero once it is done
//	aliases   u32, and for each, in order: u32 + bytes
//	words     u32, and for each argument of FT.CREATE after the name: u32 + bytes
//
// From level 0.4 on, this follows, unless the index is as level 0.3 has left it:
//
//	version   u8: 2, or 3 with stages
//	defined   u64, the slot of the definition
//	cap       u64, bytes of working memory for a document; 0: none yet
//	paused    u8
//	stages    only in version 3: u32, and for each: shard u16, key u32 + bytes, cap u64, SKIPINITIALSCAN u8, and the
//	          number u32 of the index's words that its definition has
//
// From level 0.4 on, a record follows for each of [index.Index.OrderChunks]. In a member's snapshot, a record of postings follows for
// each of [index.Index.Chunks]. After the last index come the drops, in the form of an index, and then the pace unless it is zero:
//
//	quietIn   i64, ns

// Image is the state of a set at one moment.
type Image struct {
	Snapshot
	drops   []*entry
	pace    pace
	ordered bool // the order of the documents is state
}

// Image returns the present state, which any goroutine may read. No command may be running.
func (s *Set) Image() Image { return Image{s.Share(), s.drops, s.pace, s.incremental()} }

// Write adds the records. The postings differ between members.
func (m *Image) Write(w *image.Writer, postings bool) {
	for _, e := range m.Snapshot {
		w.Record(image.Index, e.appendRecord)
		if m.ordered {
			writeChunks(w, image.IndexOrder, e.index.OrderChunks())
		}
		if postings {
			writeChunks(w, image.Postings, e.index.Chunks())
		}
	}
	for _, d := range m.drops {
		w.Record(image.IndexDrop, d.appendRecord)
	}
	if m.pace != (pace{}) {
		w.Record(image.IndexPace, func(dst []byte) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(m.pace.quietIn)) })
	}
}

func writeChunks(w *image.Writer, kind byte, chunks iter.Seq[[]byte]) {
	for chunk := range chunks {
		w.Record(kind, func(dst []byte) []byte { return append(dst, chunk...) })
		if w.Err() != nil {
			return
		}
	}
}

// PostingsBytes returns about the size of the records of postings.
func (l Snapshot) PostingsBytes() (n int64) {
	for _, e := range l {
		n += e.index.SavedBytes()
	}
	return n
}

func (e *entry) appendRecord(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(wire.AppendBytes(append(dst, e.db), []byte(e.name)), e.index.Born)
	dst = wire.AppendBytes(binary.LittleEndian.AppendUint16(wire.AppendBool(dst, e.scan.done), uint16(e.scan.shard)), e.scan.key)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.aliases)))
	for _, alias := range e.aliases {
		dst = wire.AppendBytes(dst, []byte(alias))
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.index.Def.Words)))
	for _, word := range e.index.Def.Words {
		dst = wire.AppendBytes(dst, word)
	}
	if !e.hasBounds() {
		return dst
	}
	dst = append(dst, e.version())
	dst = binary.LittleEndian.AppendUint64(dst, e.defined)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.index.DocumentMemory))
	return e.stages.append(wire.AppendBool(dst, e.scan.paused))
}

const boundsVersion, stagesVersion = 2, 3

func (e *entry) version() uint8 {
	if len(e.stages) > 0 {
		return stagesVersion
	}
	return boundsVersion
}

func (all stages) append(dst []byte) []byte {
	if len(all) > 0 {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(all)))
	}
	for _, s := range all {
		ix := &s.reader.index
		dst = binary.LittleEndian.AppendUint16(dst, uint16(s.from.shard))
		dst = wire.AppendBytes(dst, s.from.key)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(ix.DocumentMemory))
		dst = wire.AppendBool(dst, ix.Def.Has("SKIPINITIALSCAN"))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(ix.Def.ScanningWords())))
	}
	return dst
}

func (e *entry) readStages(in *wire.Reader) {
	const leastBytes = 19
	var all stages
	words := e.index.Def.Words
	for i := range in.Count(leastBytes) {
		from := cursor{shard: shard.ID(in.Uint16()), key: bytes.Clone(in.Bytes(keyspace.MaxKey))}
		memoryCap, skips, n := int(in.Int64()), in.Bool(), int(in.Uint32())
		ascends := i == 0 || from.compare(all[i-1].from) > 0
		if !e.scan.done || i == maxStages || !ascends || from.shard >= shard.Count || memoryCap < 0 || n >= len(words) {
			in.Fail(image.ErrEntry)
			return
		}
		words = words[:n]
		own := words
		if skips {
			own = append([][]byte{[]byte("SKIPINITIALSCAN")}, words...)
		}
		reader, err := define(release.IncrementalIndexes, e.db, e.name, own, e.defined, unlimited())
		if err != nil || !e.index.Def.Extends(reader.index.Def) {
			in.Fail(image.ErrEntry)
			return
		}
		reader.index.DocumentMemory = memoryCap
		all = append(all, stage{from, reader})
	}
	e.setStages(all)
}

// hasBounds reports whether the record needs the part of level 0.4.
func (e *entry) hasBounds() bool {
	return e.defined != e.index.Born || e.index.DocumentMemory != 0 || e.scan.paused
}

func (e *entry) readBounds(in *wire.Reader) {
	version := in.Uint8()
	e.defined = in.Uint64()
	e.index.DocumentMemory = int(in.Int64())
	e.scan.paused = in.Bool()
	if version == stagesVersion {
		e.readStages(in)
	}
	if version != e.version() || !e.hasBounds() || e.defined > e.index.Born || e.index.DocumentMemory < 0 || e.scan.paused && !scanning(e) {
		in.Fail(image.ErrEntry)
	}
}

// Bytes returns about the size of the records without the postings.
func (s *Set) Bytes() (n int64) {
	const fixed = 36
	for _, e := range s.list {
		n += fixed + e.bytes
		if s.incremental() {
			n += e.index.OrderBytes()
		}
	}
	for _, d := range s.drops {
		n += fixed + d.bytes
	}
	return n
}

// ReadRecord reads a record of an image that has a slot and a level. [Set.Load] must follow the last record of the image.
func (s *Set) ReadRecord(in *wire.Reader, kind byte, count uint32, slot uint64, level release.Level) {
	switch {
	case count != 0:
		in.Fail(image.ErrEntry)
	case kind == image.Index:
		s.readIndex(in, slot, level)
	case kind != image.Postings && level < release.IncrementalIndexes:
		in.Fail(image.ErrKind)
	case len(s.list) == 0 && (kind == image.Postings || kind == image.IndexOrder): // they belong to the last index
		in.Fail(image.ErrOrder)
	case kind == image.Postings:
		s.readPostings(in)
	case kind == image.IndexOrder:
		s.readOrder(in, slot)
	case kind == image.IndexDrop:
		s.readDrop(in, slot, level)
	default:
		s.readPace(in)
	}
}

func (s *Set) readIndex(in *wire.Reader, slot uint64, level release.Level) {
	e := readEntry(in, slot, level)
	if in.Err() != nil {
		return
	}
	if at, _ := s.list.search(e.db, e.name); at < len(s.list) || at == maxIndexes {
		in.Fail(image.ErrEntry)
		return
	}
	if level >= release.IncrementalIndexes {
		e.order = new(index.Order)
	}
	s.list = append(s.list, e)
}

func (s *Set) readOrder(in *wire.Reader, slot uint64) {
	e := s.list[len(s.list)-1]
	if err := e.order.Read(in.Fixed(in.Len()), e.index.Born, slot); err != nil {
		in.Fail(quoted.Errorf("%w: index %.64q: %w", image.ErrEntry, e.name, err))
	}
}

func (s *Set) readDrop(in *wire.Reader, slot uint64, level release.Level) {
	d := readEntry(in, slot, level)
	switch {
	case in.Err() != nil:
	case d.scan.done || len(s.drops) == maxIndexes:
		in.Fail(image.ErrEntry)
	default:
		s.drops = append(s.drops, d)
	}
}

func (s *Set) readPace(in *wire.Reader) {
	s.pace.quietIn = time.Duration(in.Int64())
	if s.pace.quietIn <= 0 || s.pace.quietIn > quietTime || !s.hasSteps() {
		in.Fail(image.ErrEntry)
	}
}

// readEntry reads an index or a drop. The result has no meaning after an error.
func readEntry(in *wire.Reader, slot uint64, level release.Level) *entry {
	db, name, born := in.Uint8(), string(in.Bytes(maxName)), in.Uint64()
	scan := cursor{done: in.Bool(), shard: shard.ID(in.Uint16()), key: bytes.Clone(in.Bytes(keyspace.MaxKey))}
	var aliases []string
	for range in.Count(4) {
		aliases = append(aliases, string(in.Bytes(maxName)))
	}
	var words [][]byte
	for range in.Count(4) {
		words = append(words, in.Bytes(schema.MaxBytes))
	}
	if in.Err() != nil {
		return nil
	}
	if db >= keyspace.MaxDatabases || born > slot || scan.shard >= shard.Count || scan.done && (scan.shard != 0 || len(scan.key) > 0) ||
		len(aliases) > maxAliases || !slices.IsSorted(aliases) {
		in.Fail(image.ErrEntry)
		return nil
	}
	e, err := define(level, db, name, words, born, unlimited())
	if err != nil {
		in.Fail(quoted.Errorf("%w: index %.64q: %w", image.ErrEntry, name, err))
		return nil
	}
	e.scan, e.aliases = scan, aliases
	if in.Len() > 0 && level >= release.BoundedIndexes {
		e.readBounds(in)
	}
	return e
}

// readPostings reads a record of postings, which belongs to the last index. A fault in its content only makes [Set.Load] slower.
func (s *Set) readPostings(in *wire.Reader) {
	e := s.list[len(s.list)-1]
	if e.loader == nil {
		e.loader = index.NewLoader(&e.index)
	}
	e.loader.Read(in.Fixed(in.Len()))
}

func define(l release.Level, db uint8, name string, words [][]byte, born uint64, b *work.Budget) (*entry, error) {
	def, err := schema.ParseAt(l, words)
	if err != nil {
		return nil, err
	}
	return newEntry(db, name, def, born, b)
}
