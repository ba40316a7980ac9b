package search

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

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
//	version   u8: 2
//	defined   u64, the slot of the definition
//	cap       u64, bytes of working memory for a document; 0: none yet
//	paused    u8
//
// In a member's snapshot, a record of postings follows for each of [index.Index.Chunks].

// Write adds the records. The postings differ between members, and need a snapshot from [Set.Share].
func (l Snapshot) Write(w *image.Writer, postings bool) {
	for _, e := range l {
		w.Record(image.Index, e.appendRecord)
		if !postings {
			continue
		}
		for chunk := range e.index.Chunks() {
			if w.Record(image.Postings, func(dst []byte) []byte { return append(dst, chunk...) }); w.Err() != nil {
				return
			}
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
	dst = append(dst, boundsVersion)
	dst = binary.LittleEndian.AppendUint64(dst, e.defined)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.index.DocumentMemory))
	return wire.AppendBool(dst, e.scan.paused)
}

const boundsVersion = 2

// hasBounds reports whether the record needs the part of level 0.4.
func (e *entry) hasBounds() bool {
	return e.defined != e.index.Born || e.index.DocumentMemory != 0 || e.scan.paused
}

func (e *entry) readBounds(in *wire.Reader) {
	version := in.Uint8()
	e.defined = in.Uint64()
	e.index.DocumentMemory = int(in.Int64())
	e.scan.paused = in.Bool()
	if version != boundsVersion || !e.hasBounds() || e.defined > e.index.Born || e.index.DocumentMemory < 0 || e.scan.paused && e.scan.done {
		in.Fail(image.ErrEntry)
	}
}

// Bytes returns about the size of the records without the postings.
func (s *Set) Bytes() (n int64) {
	const fixed = 36
	for _, e := range s.list {
		n += fixed + e.bytes
	}
	return n
}

// ReadRecord reads the next index of an image that has a slot and a level. [Set.Load] must follow the last record of the image.
func (s *Set) ReadRecord(in *wire.Reader, count uint32, slot uint64, level release.Level) {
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
		return
	}
	at, _ := s.list.search(db, name)
	if count != 0 || db >= keyspace.MaxDatabases || born > slot || scan.shard >= shard.Count || scan.done && (scan.shard != 0 || len(scan.key) > 0) ||
		at < len(s.list) || at == maxIndexes || len(aliases) > maxAliases || !slices.IsSorted(aliases) {
		in.Fail(image.ErrEntry)
		return
	}
	e, err := define(level, db, name, words, born, unlimited())
	if err != nil {
		in.Fail(fmt.Errorf("%w: index %.64q: %w", image.ErrEntry, name, err))
		return
	}
	e.scan, e.aliases = scan, aliases
	if in.Len() > 0 && level >= release.BoundedIndexes {
		e.readBounds(in)
	}
	s.list = append(s.list, e)
}

// ReadPostings reads a record of postings, which belongs to the last index. A fault in its content only makes [Set.Load] slower.
func (s *Set) ReadPostings(in *wire.Reader) {
	if len(s.list) == 0 {
		in.Fail(image.ErrOrder)
		return
	}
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
