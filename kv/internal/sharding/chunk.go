package sharding

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
)

// MaxChunk is the largest size of a chunk in bytes, unless a single key and
// value are larger.
const MaxChunk = 1 << 20

// MaxChunkBytes is the largest size of a chunk with one value of the largest
// size.
const MaxChunkBytes = command.HardMaxValue + MaxChunk

// A chunk is a part of the stream that carries shards from one group to
// another. All numbers are little-endian:
//
//	0   version   1 byte: 3 if a session has an owner, otherwise 2
//	1   flags     1 byte: 1 = last of the stream; the rest is zero
//	2   reserved  2 bytes, zero
//	4   config    8 bytes: number of the config that moves the shards
//	12  from      8 bytes: group
//	20  to        8 bytes: group
//	28  log time  8 bytes: log time of the source at the freeze, ns; see [Format.RedateChunk]
//	36  sessions  8 bytes: session time of the source at the freeze, ns
//	    start     u32 + bytes: cursor of this chunk
//	    next      u32 + bytes: cursor of the next chunk
//	    entries   u32 + bytes, one after the other
//	    checksum  4 bytes: CRC32C of all bytes before it
//
// An entry begins with its kind, 1 byte:
//
//	session  see [session.Session.AppendToChunk]
//	item     a part of an item ([image.Part])
//	mark     shard u16: all items of the shard are sent; there may be none
//
// A cursor names the last entry that was sent. The empty cursor is the start of
// the stream. Any other cursor has a byte for its kind, the number of the batch
// as u32, and:
//
//	after a session   birth u64, random u64
//	after an item     shard u16, key: the rest
//	within an item    sent u64, shard u16, key: the rest; sent is the number of
//	                  entries, or 2^40 plus the bytes of a string
//	after a shard     shard u16
//	start of a batch  nothing; never for batch 0
const (
	chunkVersion  = 2
	ownersVersion = 3      // needs feature level 0.2
	chunkLast     = 1 << 0 // flag
	chunkChecksum = 4
	chunkFixed    = 44 + 3*4 + chunkChecksum // without cursors and entries

	entrySession = 1 // 0 is invalid
	entryItem    = 2
	entryMark    = 3

	maxCursor = cursorHead + 8 + 2 + keyspace.MaxKey

	cursorHead = 1 + 4
)

// Kinds of positions. All but the first are on the wire.
const (
	atStart       = 0
	behindSession = 1
	behindItem    = 2
	behindShard   = 3

	batchStart = 4 // only on the wire: the start of a batch other than the first
	withinItem = 5 // only on the wire: behindItem with sent entries
)

var (
	errVersion         = errors.New("unknown version")
	errFlags           = errors.New("unknown flags")
	errChecksum        = errors.New("checksum does not match")
	errCursorKind      = errors.New("unknown kind of cursor")
	errCursorElsewhere = errors.New("cursor belongs to another batch")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// position is a place in a stream: a batch and the last entry that was sent.
type position struct {
	kind    byte
	batch   uint32
	session session.ID
	shard   shard.ID
	key     []byte
	sent    int // position of the item's next part; 0: the item is complete
}

// encode returns the cursor of the position.
func (p position) encode() (dst []byte) {
	kind := p.kind
	if kind == atStart {
		if p.batch == 0 {
			return dst
		}
		kind = batchStart
	}
	if p.sent > 0 {
		dst = binary.LittleEndian.AppendUint32(append(dst, withinItem), p.batch)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(p.sent))
	} else {
		dst = binary.LittleEndian.AppendUint32(append(dst, kind), p.batch)
	}
	switch kind {
	case behindSession:
		return session.AppendID(dst, p.session)
	case behindItem, behindShard:
		dst = binary.LittleEndian.AppendUint16(dst, uint16(p.shard))
	}
	if kind == behindItem {
		dst = append(dst, p.key...)
	}
	return dst
}

// size returns the length of the cursor of a position after an entry.
func (p position) size() int {
	if p.kind == behindSession {
		return cursorHead + 16
	}
	return cursorHead + 8*min(p.sent, 1) + 2 + len(p.key)
}

// CursorBatch returns the number of the batch of a cursor.
func (Format) CursorBatch(cursor []byte) (uint32, error) {
	p, err := readCursor(cursor)
	return p.batch, err
}

// StartsBatch reports whether a cursor is at the start of a batch.
func (Format) StartsBatch(cursor []byte) bool {
	p, err := readCursor(cursor)
	return err == nil && p.kind == atStart
}

// readCursor is the inverse of position.encode. The key aliases the cursor.
func readCursor(cursor []byte) (position, error) {
	if len(cursor) == 0 {
		return position{}, nil
	}
	r := wire.NewReader(cursor)
	p := position{kind: r.Uint8(), batch: r.Uint32()}
	if p.kind == withinItem {
		p.kind, p.sent = behindItem, int(r.Int64())
		if p.sent <= 0 {
			r.Fail(wire.ErrBadValue)
		}
	}
	switch p.kind {
	case batchStart:
		p.kind = atStart
		if p.batch == 0 {
			r.Fail(wire.ErrBadValue)
		}
	case behindSession:
		p.session = session.ReadID(r)
	case behindItem, behindShard:
		p.shard = shard.ID(r.Uint16())
		if p.shard >= shard.Count {
			r.Fail(wire.ErrBadValue)
		}
		if p.kind == behindItem {
			p.key = r.Fixed(r.Len())
			if r.Err() == nil && (len(p.key) > keyspace.MaxKey || shard.Of(p.key) != p.shard) {
				r.Fail(wire.ErrBadValue)
			}
		}
	default:
		r.Fail(errCursorKind)
	}
	if err := r.Close(); err != nil {
		return position{}, fmt.Errorf("cursor: %w", err)
	}
	return p, nil
}

// ChunkHead identifies a chunk and its place in the stream.
type ChunkHead struct {
	Config   uint64
	From, To shard.GroupID
	LogTime  int64 // log time of the source at the freeze or later, in ns; see [Format.RedateChunk]
	// SessionTime is the session time of the source at the freeze; see
	// [session.Table].
	SessionTime int64
	// Start is the cursor of this chunk, and Next the cursor of the next one.
	// They alias the chunk.
	Start, Next []byte
	Last        bool // no chunk and no batch follows

	owners bool // sessions may have owners
}

// firstBatch returns the number of the batch of the first chunk of a stream,
// which the source has chosen. It returns 0 if the chunk is not in a first
// batch.
func (h *ChunkHead) firstBatch() uint32 {
	next, err := readCursor(h.Next)
	batch := next.batch
	if next.kind == atStart && batch > 0 {
		batch--
	}
	if err != nil || BatchIndex(batch) != 0 {
		return 0
	}
	return batch
}

func appendChunk(dst []byte, h *ChunkHead, entries []byte) []byte {
	flags := byte(0)
	if h.Last {
		flags |= chunkLast
	}
	start, version := len(dst), byte(chunkVersion)
	if h.owners {
		version = ownersVersion
	}
	dst = append(dst, version, flags, 0, 0)
	dst = binary.LittleEndian.AppendUint64(dst, h.Config)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.From))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.To))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.LogTime))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.SessionTime))
	dst = wire.AppendBytes(dst, h.Start)
	dst = wire.AppendBytes(dst, h.Next)
	dst = wire.AppendBytes(dst, entries)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// ReadChunk verifies a chunk and returns its head and its entries, which alias
// it.
func ReadChunk(chunk []byte) (ChunkHead, []byte, error) {
	r := wire.NewReader(chunk)
	version := r.Uint8()
	if version != chunkVersion && version != ownersVersion {
		r.Fail(errVersion)
	}
	flags := r.Uint8()
	if flags&^chunkLast != 0 {
		r.Fail(errFlags)
	}
	if r.Uint16() != 0 {
		r.Fail(wire.ErrReserved)
	}
	h := ChunkHead{
		Config: r.Uint64(), From: shard.GroupID(r.Uint64()), To: shard.GroupID(r.Uint64()), LogTime: r.Int64(), SessionTime: r.Int64(),
		Start: r.Bytes(maxCursor), Next: r.Bytes(maxCursor), Last: flags&chunkLast != 0, owners: version == ownersVersion,
	}
	entries := r.Bytes(len(chunk))
	if r.Err() == nil && r.Uint32() != crc32.Checksum(chunk[:max(len(chunk)-chunkChecksum, 0)], castagnoli) {
		r.Fail(errChecksum)
	}
	if err := r.Close(); err != nil {
		return ChunkHead{}, nil, fmt.Errorf("migration chunk: %w", err)
	}
	return h, entries, nil
}

// ReadChunkHead verifies a chunk and returns its head.
func (Format) ReadChunkHead(chunk []byte) (ChunkHead, error) {
	h, _, err := ReadChunk(chunk)
	return h, err
}

// RedateChunk puts a later log time of its source, in ns, into a valid chunk. The target gives each key the time to live that it had at that time,
// so the keys age on their way.
func (Format) RedateChunk(chunk []byte, logTime int64) {
	const logTimeAt = 28
	if logTime <= int64(binary.LittleEndian.Uint64(chunk[logTimeAt:])) {
		return
	}
	binary.LittleEndian.PutUint64(chunk[logTimeAt:], uint64(logTime))
	end := len(chunk) - chunkChecksum
	binary.LittleEndian.PutUint32(chunk[end:], crc32.Checksum(chunk[:end], castagnoli))
}

// chunkWriter collects entries, up to a limit.
type chunkWriter struct {
	err     error // of a value that cannot be read
	files   keyspace.Files
	limit   int
	at      position // after the last entry
	entries []byte
	part    []byte // scratch memory
	owners  bool   // a session in entries has an owner

	splitsStrings bool // the reader has feature level 0.2

	boundsElements bool // chunkElements holds
	elements       int  // of the collections so far
}

// chunkElements is the number of entries of collections after which a chunk takes no further part. The receiver checks a whole window of
// chunks without a pause, and searches a sorted set for each of its members. With full chunks of short members, it would miss its heartbeats.
const chunkElements = 8192

// admit reports whether an entry of the given size fits, together with the
// position after it. The first entry always fits.
func (w *chunkWriter) admit(size int, next position) bool {
	if len(w.entries) > 0 && len(w.entries)+size+next.size() > w.limit {
		return false
	}
	next.batch = w.at.batch
	w.at = next
	return true
}

func (w *chunkWriter) session(e *session.Session) bool {
	if !w.admit(1+e.ChunkSize(), position{kind: behindSession, session: e.ID}) {
		return false
	}
	w.entries, w.owners = e.AppendToChunk(append(w.entries, entrySession)), w.owners || e.Owner != ""
	return true
}

// item adds the remaining parts of an item, and reports whether all of them fitted.
func (w *chunkWriter) item(id shard.ID, it *keyspace.Item) bool {
	for !w.boundsElements || w.elements < chunkElements {
		first := w.at.sent
		next := position{kind: behindItem, shard: id, key: it.Key()}
		part, limit := append(w.part[:0], entryItem), min(w.limit/2, image.PartBytes)
		if it.IsSealed() {
			w.part, next.sent, w.err = image.AppendElements(part, *it, first, limit, w.files)
		} else {
			w.part, next.sent = image.AppendPart(part, it, first, limit, w.splitsStrings)
		}
		if w.err != nil {
			return false
		}
		if !w.admit(len(w.part), next) {
			return false
		}
		w.entries = append(w.entries, w.part...)
		if it.Kind() != keyspace.TypeString {
			w.elements += cmp.Or(next.sent, it.Count()) - first
		}
		if next.sent == 0 {
			return true
		}
	}
	return false
}

func (w *chunkWriter) mark(id shard.ID) bool {
	if !w.admit(1+2, position{kind: behindShard, shard: id}) {
		return false
	}
	w.entries = append(w.entries, entryMark)
	w.entries = binary.LittleEndian.AppendUint16(w.entries, uint16(id))
	return true
}

// entry is one entry of a chunk.
type entry struct {
	at      position        // position after the entry, without the batch
	session session.Session // a session; its reply aliases the chunk
	item    image.Part
}

// readEntry reads one entry, which aliases the input.
func readEntry(r *wire.Reader) entry {
	var e entry
	switch r.Uint8() {
	case entrySession:
		e.session = session.ReadFromChunk(r)
		e.at = position{kind: behindSession, session: e.session.ID}
	case entryItem:
		e.item = image.ReadPart(r)
		e.at = position{kind: behindItem, shard: shard.Of(e.item.Key), key: e.item.Key, sent: e.item.Next}
	case entryMark:
		e.at = position{kind: behindShard, shard: shard.ID(r.Uint16())}
		if e.at.shard >= shard.Count {
			r.Fail(image.ErrEntry)
		}
	default:
		r.Fail(image.ErrKind)
	}
	return e
}
