package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// A segment file is a sequence of entries. An entry is the form in which tidwall/wal stores
// a frame: the frame's length as a uvarint in its shortest form, then the frame. All
// numbers in a frame are little-endian:
//
//	 0       4  5  6   8      12          16    24  32      40          44
//	+-------+--+--+---+------+-----------+-----+---+-------+-----------+---------+
//	| magic |v |ty| 0 |length|payload CRC|index|tag|durable| head CRC  | payload |
//	+-------+--+--+---+------+-----------+-----+---+-------+-----------+---------+
//
// durable is the index up to which all records were durable when the frame was encoded. The
// payload CRC is the CRC32C of the payload. The head CRC is the CRC32C of bytes 0 to 39,
// with the frame's place as its initial value instead of 0 (see place).
//
// The head CRC covers the payload CRC. A frame therefore never passes if it comes from
// another log or segment, if it was moved, or if it is stored inside a payload.
//
// Two checksums have two advantages over one. The search for frames after a damaged one
// reads 44 bytes for each magic, not whole payloads again and again. And the head of a
// frame remains readable when its payload is damaged.
//
// The payload of a header frame:
//
//	 0      8         16            24       28
//	+------+---------+-------------+--------+-------+
//	|log id| segment | state index | length | state |
//	+------+---------+-------------+--------+-------+
const (
	frameMagic   = "\xf7dkv" // on disk
	frameVersion = 1         // on disk
	frameHead    = 44        // on disk: bytes before the payload
	frameSummed  = 40        // on disk: bytes under the head CRC
	headerFixed  = 28        // on disk: bytes before the state in a header's payload
	maxPrefix    = 5         // bytes of a uvarint below 1<<35
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frame is a decoded frame, or one to encode.
type frame struct {
	typ     Type
	index   uint64
	tag     uint64
	durable uint64
	prefix  []byte // first part of the payload; decoded frames have none
	payload []byte
}

// size returns the length of the payload including its prefix.
func (f *frame) size() int { return len(f.prefix) + len(f.payload) }

// entrySize returns the size in bytes of an entry whose frame has the given payload size.
func entrySize(payload int) int {
	n := frameHead + payload
	return prefixSize(n) + n
}

// prefixSize returns the length of n as a uvarint.
func prefixSize(n int) int {
	size := 1
	for ; n >= 0x80; n >>= 7 {
		size++
	}
	return size
}

// salt identifies a segment of a log. It is the part of the initial checksum value that
// all frames of the segment share, and so binds them to the segment.
type salt uint32

func saltOf(logID, segment uint64) salt {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), logID)
	b = binary.LittleEndian.AppendUint64(b, segment)
	return salt(crc32.Checksum(b, castagnoli))
}

// sum returns the head CRC of an entry at offset off. Equal frames at different offsets
// always have different sums, because CRCs with different initial values stay different
// over equal bytes.
func (p salt) sum(head []byte, off int64) uint32 {
	start := uint32(p) ^ uint32(off) ^ uint32(off>>32)
	return crc32.Update(start, castagnoli, head[:frameSummed])
}

// appendFrame appends the frame of an entry at offset off, without the entry's length
// prefix.
func (p salt) appendFrame(dst []byte, f frame, off int64) []byte {
	start := len(dst)
	dst = append(dst, frameMagic...)
	dst = append(dst, frameVersion, byte(f.typ), 0, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(f.size()))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Update(crc32.Checksum(f.prefix, castagnoli), castagnoli, f.payload))
	dst = binary.LittleEndian.AppendUint64(dst, f.index)
	dst = binary.LittleEndian.AppendUint64(dst, f.tag)
	dst = binary.LittleEndian.AppendUint64(dst, f.durable)
	dst = binary.LittleEndian.AppendUint32(dst, p.sum(dst[start:], off))
	return append(append(dst, f.prefix...), f.payload...)
}

// fault classifies invalid bytes at an offset.
type fault uint8

const (
	faultNone    fault = iota
	faultShort         // the file ends inside the frame
	faultHead          // the length prefix or the head is damaged
	faultPayload       // the head is valid, the payload is damaged
	faultFormat        // the checksums are right, but this version does not write such frames
)

// appendEntry appends a whole entry to dst, which holds the segment file so far.
func appendEntry(dst []byte, p salt, f frame) []byte {
	off := int64(len(dst))
	dst = binary.AppendUvarint(dst, uint64(frameHead+f.size()))
	return p.appendFrame(dst, f, off)
}

// head is the head of a frame, with a valid checksum.
type head struct {
	frame          // without the payload
	length  int    // of the payload
	sum     uint32 // of the payload
	problem error  // set if this version does not write such frames
}

// decodeHead checks the head at the start of b, which belongs to an entry at offset off. ok
// is false if the magic or the checksum is wrong.
func (p salt) decodeHead(b []byte, off int64) (h head, ok bool) {
	if len(b) < frameHead || string(b[:len(frameMagic)]) != frameMagic {
		return head{}, false
	}
	if binary.LittleEndian.Uint32(b[frameSummed:]) != p.sum(b, off) {
		return head{}, false
	}
	r := wire.NewReader(b[len(frameMagic):frameSummed])
	version, typ, reserved := r.Uint8(), Type(r.Uint8()), r.Uint16()
	length := r.Uint32()
	h.sum = r.Uint32()
	h.frame = frame{typ: typ, index: r.Uint64(), tag: r.Uint64(), durable: r.Uint64()}
	// The checksum is right, so another program wrote a wrong field: it is not damage.
	switch {
	case r.Close() != nil:
		h.problem = r.Err()
	case version != frameVersion:
		h.problem = release.Unreadable("log frame of version", version, frameVersion)
	case reserved != 0 || length > maxPayload || !h.sensible():
		h.problem = fmt.Errorf("fields of the frame contradict each other: type %d, index %d, tag %d, durable %d, length %d, reserved %d",
			typ, h.index, h.tag, h.durable, length, reserved)
	default:
		h.length = int(length)
	}
	return h, true
}

// sensible reports whether the fields of a frame fit its type.
func (f *frame) sensible() bool {
	switch f.typ {
	case TypeData:
		return f.durable < f.index
	case TypeState:
		return f.durable < f.index && f.tag == 0
	case TypeMark, TypeHeader:
		return f.durable == f.index && f.tag == 0
	}
	return false
}

// decode checks the entry at the start of b, which has the offset off in its file. It
// returns the entry's size and its frame, whose payload aliases b. Both are valid only with
// faultNone. faultFormat comes with an error.
func (p salt) decode(b []byte, off int64) (f frame, size int, what fault, err error) {
	h, k, what := p.decodeFront(b, off)
	if what != faultNone {
		return frame{}, 0, what, h.problem
	}
	size = k + frameHead + h.length
	if len(b) < size {
		return frame{}, 0, faultShort, nil
	}
	h.payload = b[k+frameHead : size : size]
	if crc32.Checksum(h.payload, castagnoli) != h.sum {
		return frame{}, 0, faultPayload, nil
	}
	return h.frame, size, faultNone, nil
}

// decodeFront decodes the length prefix and the head of the entry at the start of b.
func (p salt) decodeFront(b []byte, off int64) (h head, prefix int, what fault) {
	if len(b) < 1+frameHead {
		return h, 0, faultShort
	}
	n, k := binary.Uvarint(b[:maxPrefix])
	if k <= 0 {
		return h, 0, faultHead
	}
	if len(b) < k+frameHead {
		// The file ends inside a longer frame, unless the prefix is damaged.
		if string(b[k:k+len(frameMagic)]) == frameMagic {
			return h, 0, faultShort
		}
		return h, 0, faultHead
	}
	h, ok := p.decodeHead(b[k:], off)
	if !ok {
		return h, 0, faultHead
	}
	if h.problem != nil {
		return h, 0, faultFormat
	}
	if n != uint64(frameHead+h.length) || k != prefixSize(frameHead+h.length) {
		return h, 0, faultHead
	}
	return h, k, faultNone
}

// header is the payload of a segment's first frame.
type header struct {
	logID      uint64
	segment    uint64
	stateIndex uint64
	state      []byte
}

func (h header) encode() []byte {
	b := make([]byte, 0, headerFixed+len(h.state))
	b = binary.LittleEndian.AppendUint64(b, h.logID)
	b = binary.LittleEndian.AppendUint64(b, h.segment)
	b = binary.LittleEndian.AppendUint64(b, h.stateIndex)
	return wire.AppendBytes(b, h.state)
}

// decodeHeader decodes the header in b. Its state aliases b.
func decodeHeader(b []byte) (header, error) {
	r := wire.NewReader(b)
	h := header{logID: r.Uint64(), segment: r.Uint64(), stateIndex: r.Uint64(), state: r.Bytes(MaxBatch)}
	if err := r.Close(); err != nil {
		return header{}, fmt.Errorf("segment header: %w", err)
	}
	return h, nil
}

// headerOwner returns the log and the segment that the header at the start of b names. It
// does not check them.
func headerOwner(b []byte) (logID, segment uint64) {
	r := wire.NewReader(b)
	return r.Uint64(), r.Uint64()
}
