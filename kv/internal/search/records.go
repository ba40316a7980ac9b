package search

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// An image has one record for each index, by database and name. After its head:
//
//	database  u8
//	name      u32 + bytes
//	born      u64, the slot of the definition
//	scan      done u8, shard u16, key u32 + bytes; the last two are zero once it is done
//	aliases   u32, and for each, in order: u32 + bytes
//	words     u32, and for each argument of FT.CREATE after the name: u32 + bytes

// Write adds the records.
func (l Snapshot) Write(w *image.Writer) {
	for _, e := range l {
		w.Record(image.Index, e.appendRecord)
	}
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
	return dst
}

// Bytes returns about the size of the records.
func (s *Set) Bytes() (n int64) {
	const fixed = 36
	for _, e := range s.list {
		n += fixed + e.bytes
	}
	return n
}

// ReadRecord reads the next index of an image that has a slot. [Set.Load] must follow the last record of the image.
func (s *Set) ReadRecord(in *wire.Reader, count uint32, slot uint64) {
	db, name, born := in.Uint8(), string(in.Bytes(maxName)), in.Uint64()
	scan := cursor{in.Bool(), shard.ID(in.Uint16()), bytes.Clone(in.Bytes(keyspace.MaxKey))}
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
	e, err := define(db, name, words, born, unlimited())
	if err != nil {
		in.Fail(fmt.Errorf("%w: index %.64q: %w", image.ErrEntry, name, err))
		return
	}
	e.scan, e.aliases = scan, aliases
	s.list = append(s.list, e)
}

func define(db uint8, name string, words [][]byte, born uint64, b *work.Budget) (*entry, error) {
	def, err := schema.Parse(words)
	if err != nil {
		return nil, err
	}
	return newEntry(db, name, def, born, b)
}
