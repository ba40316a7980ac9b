package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// The format on disk. All numbers are little-endian; every CRC is CRC32C.
//
//	header                                  block
//	 0  8  magic "diskvsnp"                  0  1  type: 1 records, 2 long record, 3 more of it
//	 8  2  version                           1  1  codec: 1 stored, 2 S2
//	10  2  feature level                     2  2  reserved, zero
//	12  4  CRC of bytes 0 to 12              4  4  raw length, 1 to 256 KiB
//	16  4  length n of the state             8  4  stored length m
//	20  8  cluster                          12  4  CRC of the raw bytes
//	28  8  group                            16  4  CRC of the block's file offset (8 bytes),
//	36  8  slot                                    bytes 0 to 16, and the stored bytes
//	44  8  config                           20  m  stored bytes
//	52  8  log time
//	60  8  state digest
//	68  8  wall offset                      footer
//	76  n  state                             0  8  magic "diskvend"
//	 .  4  CRC of all of the above           8  8  number of blocks
//	                                        16  8  number of records
//	                                        24  8  sum of the lengths of the records
//	                                        32  8  length of the file
//	                                        40 32  digest of the file up to here
//	                                        72  4  CRC of bytes 0 to 72
//
// Version 1 has SHA-256 as its digest. Version 2 has xxh3-128 and 16 zero bytes, and its stored
// blocks have 0 in place of the CRC of the raw bytes, which their other CRC covers. Version 3 is version 2
// with the peak's date and offset, 8 bytes each, between the state and the CRC of the header.
//
// The first 16 bytes of the header are the same in every version. They distinguish a newer
// format from a damaged file.
const (
	headerMagic = "diskvsnp" // on disk
	footerMagic = "diskvend" // on disk

	prefixSize      = 16 // on disk: magic, version and their CRC
	headerFixedSize = 76 // on disk: the header without state and CRC
	peakSize        = 16 // on disk: the further fields of a header of version 3
	blockHeadSize   = 20 // on disk
	footerSize      = 76 // on disk
	digestOffset    = 40 // on disk: offset of the digest in the footer
	crcSize         = 4  // on disk
	lengthSize      = 4  // on disk: bytes of the length before each record

	// maxBlock is the largest raw length of a block. On disk.
	maxBlock = 256 << 10
	// minFile is the length of a snapshot without state and records.
	minFile = headerFixedSize + crcSize + footerSize
)

// version is the version of a file's format. On disk; 0 is invalid.
type version uint16

const (
	versionSHA256 version = 1
	versionXXH3   version = 2
	versionPeak   version = 3
)

// versionFor returns the version for a header. All members of a group with its feature level can read that.
func versionFor(h Header) version {
	switch level := release.Level(h.Level); {
	case level >= release.DateLeaps && h.PeakDate != 0:
		return versionPeak
	case level >= release.FastDigests:
		return versionXXH3
	}
	return versionSHA256
}

// versionOf returns the version in a valid header.
func versionOf(header []byte) version {
	return version(binary.LittleEndian.Uint16(header[len(headerMagic):]))
}

// rawSum returns the field of a block's head that checks its raw bytes.
func (v version) rawSum(c codec, raw []byte) uint32 {
	if c == codecStored && v != versionSHA256 {
		return 0
	}
	return crc32.Checksum(raw, castagnoli)
}

// worthCompressing reports whether a writer keeps the compressed form of a block. Each load would pay a copy for a tiny gain.
func (v version) worthCompressing(raw, compressed int) bool {
	const leastGainShare = 32
	if v == versionSHA256 {
		return compressed < raw
	}
	return compressed < raw-raw/leastGainShare
}

// blockType is the type of a block's raw bytes. On disk; 0 is invalid.
type blockType uint8

const (
	blockRecords blockType = 1 // whole records, each after its 32-bit length
	blockLong    blockType = 2 // the 32-bit length of a record larger than a block, and its first bytes
	blockMore    blockType = 3 // only further bytes of that record
)

// codec is the encoding of a block's stored bytes. On disk; 0 is invalid.
type codec uint8

const (
	codecStored codec = 1 // the raw bytes, where S2 would gain too little
	codecS2     codec = 2 // one S2 block, shorter than the raw bytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errChecksum = errors.New("checksum does not match")

func appendHeader(dst []byte, h Header) []byte {
	start, v := len(dst), versionFor(h)
	dst = append(dst, headerMagic...)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(v))
	dst = binary.LittleEndian.AppendUint16(dst, h.Level)
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(h.State)))
	dst = binary.LittleEndian.AppendUint64(dst, h.Cluster)
	dst = binary.LittleEndian.AppendUint64(dst, h.Group)
	dst = binary.LittleEndian.AppendUint64(dst, h.Slot)
	dst = binary.LittleEndian.AppendUint64(dst, h.Config)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.LogTime))
	dst = binary.LittleEndian.AppendUint64(dst, h.StateDigest)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.WallOffset))
	dst = append(dst, h.State...)
	if v == versionPeak {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(h.PeakDate))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(h.PeakOffset))
	}
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// headerSize checks magic and version in the first headerFixedSize bytes of a file. It
// returns the length of the whole header.
func headerSize(b []byte) (int, error) {
	r := wire.NewReader(b)
	magic := r.Fixed(len(headerMagic))
	v := version(r.Uint16())
	r.Uint16() // the level
	sum := r.Uint32()
	n := r.Uint32()
	if err := r.Err(); err != nil {
		return 0, err
	}
	switch {
	case string(magic) != headerMagic:
		return 0, fmt.Errorf("header starts with %q, not with %q: not a snapshot", magic, headerMagic)
	case sum != crc32.Checksum(b[:prefixSize-crcSize], castagnoli):
		return 0, fmt.Errorf("magic and version: %w", errChecksum)
	case v > versionPeak:
		return 0, release.Unreadable("snapshot of version", v, versionPeak)
	case v == 0:
		return 0, fmt.Errorf("version 0: %w", wire.ErrBadValue)
	case n > MaxState:
		return 0, fmt.Errorf("state: %w: %d bytes, at most %d", wire.ErrTooLong, n, MaxState)
	case v == versionPeak:
		n += peakSize
	}
	return headerFixedSize + int(n) + crcSize, nil
}

// decodeHeader decodes b, which is exactly one header. It copies the state.
func decodeHeader(b []byte) (Header, error) {
	size, err := headerSize(b)
	if err != nil {
		return Header{}, err
	}
	r := wire.NewReader(b)
	r.Fixed(10)
	level := r.Uint16()
	r.Uint32() // the checksum
	stateSize := int(r.Uint32())
	h := Header{
		Level:   level,
		Cluster: r.Uint64(),
		Group:   r.Uint64(),
		Slot:    r.Uint64(),
		Config:  r.Uint64(),
		LogTime: r.Int64(),

		StateDigest: r.Uint64(),
		WallOffset:  r.Int64(),
	}
	state := r.Fixed(stateSize)
	if versionOf(b) == versionPeak {
		h.PeakDate = r.Int64()
		h.PeakOffset = r.Int64()
	}
	sum := r.Uint32()
	if err := r.Close(); err != nil {
		return Header{}, fmt.Errorf("header: %w", err)
	}
	if sum != crc32.Checksum(b[:size-crcSize], castagnoli) {
		return Header{}, fmt.Errorf("header: %w", errChecksum)
	}
	h.State = append([]byte(nil), state...)
	return h, nil
}

// blockHead is the head before the stored bytes of a block.
type blockHead struct {
	kind   blockType
	codec  codec
	raw    int    // length of the raw bytes
	stored int    // length of the stored bytes
	rawSum uint32 // CRC of the raw bytes
	sum    uint32 // CRC of offset, head and stored bytes
}

// appendBlockHead appends a head whose sum [sealBlock] fills in.
func appendBlockHead(dst []byte, h blockHead) []byte {
	dst = append(dst, byte(h.kind), byte(h.codec), 0, 0)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(h.raw))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(h.stored))
	dst = binary.LittleEndian.AppendUint32(dst, h.rawSum)
	return binary.LittleEndian.AppendUint32(dst, 0)
}

// sealBlock writes the checksum of a whole block for the given file offset.
func sealBlock(block []byte, offset int64) {
	sum := blockSum(offset, block[:blockHeadSize], block[blockHeadSize:])
	binary.LittleEndian.PutUint32(block[blockHeadSize-crcSize:], sum)
}

// blockSum includes the offset, so that a misplaced block fails the check.
func blockSum(offset int64, head, stored []byte) uint32 {
	var at [8]byte
	binary.LittleEndian.PutUint64(at[:], uint64(offset))
	sum := crc32.Update(0, castagnoli, at[:])
	sum = crc32.Update(sum, castagnoli, head[:blockHeadSize-crcSize])
	return crc32.Update(sum, castagnoli, stored)
}

func decodeBlockHead(b []byte) (blockHead, error) {
	r := wire.NewReader(b)
	h := blockHead{kind: blockType(r.Uint8()), codec: codec(r.Uint8())}
	reserved := r.Uint16()
	raw, stored := r.Uint32(), r.Uint32()
	h.rawSum, h.sum = r.Uint32(), r.Uint32()
	if err := r.Close(); err != nil {
		return blockHead{}, fmt.Errorf("block head: %w", err)
	}
	switch {
	case h.kind < blockRecords || h.kind > blockMore:
		return blockHead{}, fmt.Errorf("block type %d: %w", h.kind, wire.ErrBadValue)
	case reserved != 0:
		return blockHead{}, fmt.Errorf("block's reserved bytes %#x: %w", reserved, wire.ErrBadValue)
	case raw == 0 || raw > maxBlock:
		return blockHead{}, fmt.Errorf("block's raw length %d, at most %d: %w", raw, maxBlock, wire.ErrBadValue)
	case h.codec == codecStored && stored != raw,
		h.codec == codecS2 && (stored == 0 || stored >= raw),
		h.codec != codecStored && h.codec != codecS2:
		return blockHead{}, fmt.Errorf("block's codec %d with %d bytes stored for %d: %w", h.codec, stored, raw, wire.ErrBadValue)
	}
	h.raw, h.stored = int(raw), int(stored)
	return h, nil
}

// footer is the last part of the file.
type footer struct {
	blocks   uint64
	records  uint64
	rawBytes uint64
	size     uint64
	digest   [32]byte
}

// appendFooterCounts appends the part of a footer that the digest covers.
func appendFooterCounts(dst []byte, f footer) []byte {
	dst = append(dst, footerMagic...)
	dst = binary.LittleEndian.AppendUint64(dst, f.blocks)
	dst = binary.LittleEndian.AppendUint64(dst, f.records)
	dst = binary.LittleEndian.AppendUint64(dst, f.rawBytes)
	return binary.LittleEndian.AppendUint64(dst, f.size)
}

// appendFooterEnd completes a footer that has only its counts so far.
func appendFooterEnd(counts []byte, digest [32]byte) []byte {
	counts = append(counts, digest[:]...)
	return binary.LittleEndian.AppendUint32(counts, crc32.Checksum(counts, castagnoli))
}

func decodeFooter(b []byte) (footer, error) {
	r := wire.NewReader(b)
	magic := r.Fixed(len(footerMagic))
	f := footer{
		blocks:   r.Uint64(),
		records:  r.Uint64(),
		rawBytes: r.Uint64(),
		size:     r.Uint64(),
	}
	copy(f.digest[:], r.Fixed(len(f.digest)))
	sum := r.Uint32()
	if err := r.Close(); err != nil {
		return footer{}, fmt.Errorf("footer: %w", err)
	}
	switch {
	case string(magic) != footerMagic:
		return footer{}, fmt.Errorf("footer starts with %q, not with %q: the file was cut or is not a snapshot", magic, footerMagic)
	case sum != crc32.Checksum(b[:footerSize-crcSize], castagnoli):
		return footer{}, fmt.Errorf("footer: %w", errChecksum)
	}
	return f, nil
}

// check compares the counts with the size of the file, where the blocks take body bytes.
// Memory use can then rely on the counts.
func (f footer) check(body, size int64) error {
	switch {
	case f.size != uint64(size):
		return fmt.Errorf("footer: file is %d bytes long, was written with %d", size, f.size)
	case f.blocks > uint64(body)/(blockHeadSize+1):
		return fmt.Errorf("footer: %d blocks do not fit into %d bytes", f.blocks, body)
	case f.records > f.blocks*(maxBlock/lengthSize):
		return fmt.Errorf("footer: %d records do not fit into %d blocks", f.records, f.blocks)
	case f.rawBytes > f.blocks*maxBlock:
		return fmt.Errorf("footer: records of %d bytes do not fit into %d blocks", f.rawBytes, f.blocks)
	}
	return nil
}
