package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
)

// MANIFEST lists the segments, so that a missing segment is damage and not a shorter log.
// It is always replaced as a whole: written under another name, synced and renamed; then
// the directory is synced. Little-endian:
//
//	 0       8    10    12       16     24      32       40        48      56      64    68
//	+-------+----+-----+--------+------+-------+--------+---------+-------+-------+-----+
//	| magic | v  |flags|   0    |log id| first | newest | durable | clean | clean | CRC |
//	|       |    |     |        |      |       |        |         |segment| size  |     |
//	+-------+----+-----+--------+------+-------+--------+---------+-------+-------+-----+
const (
	manifestMagic   = "dkvwalmf" // on disk
	manifestVersion = 1          // on disk
	manifestSize    = 68         // on disk
	manifestSuspect = 1          // on disk: bit in flags

	manifestName = "MANIFEST" // on disk
	manifestTemp = manifestName + vfs.TempSuffix
)

// manifest is the content of MANIFEST.
//
// Invariants:
//  1. 1 <= first <= newest, and every segment from first to newest has its
//     directory and file on the disk before MANIFEST names it.
//  2. Every segment below newest has a durable header; newest may be empty.
//  3. Nothing is written into a segment above newest.
type manifest struct {
	logID   uint64
	first   uint64
	newest  uint64
	durable uint64 // every record up to it was durable when MANIFEST was written
	suspect bool   // Open truncated an end with damage that a power cut cannot cause

	// At the last clean close, cleanSegment was the tail and its first cleanSize bytes were
	// synced without an error. Both are 0 if the log was never closed. A longer tail was
	// written to since; a shorter one is damaged.
	cleanSegment uint64
	cleanSize    int64
}

func (m manifest) encode() []byte {
	b := make([]byte, 0, manifestSize)
	b = append(b, manifestMagic...)
	b = binary.LittleEndian.AppendUint16(b, manifestVersion)
	var flags uint16
	if m.suspect {
		flags |= manifestSuspect
	}
	b = binary.LittleEndian.AppendUint16(b, flags)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, m.logID)
	b = binary.LittleEndian.AppendUint64(b, m.first)
	b = binary.LittleEndian.AppendUint64(b, m.newest)
	b = binary.LittleEndian.AppendUint64(b, m.durable)
	b = binary.LittleEndian.AppendUint64(b, m.cleanSegment)
	b = binary.LittleEndian.AppendUint64(b, uint64(m.cleanSize))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeManifest(b []byte) (manifest, error) {
	// Every version begins with the magic and the version, and ends with a checksum of all
	// bytes before it.
	end := len(b) - 4
	if end < len(manifestMagic)+2 {
		return manifest{}, fmt.Errorf("%d bytes long, not %d", len(b), manifestSize)
	}
	if binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return manifest{}, errors.New("the checksum is wrong")
	}
	if v := binary.LittleEndian.Uint16(b[len(manifestMagic):]); string(b[:len(manifestMagic)]) == manifestMagic && v != manifestVersion {
		return manifest{}, release.Unreadable("log of version", v, manifestVersion)
	}
	if len(b) != manifestSize {
		return manifest{}, fmt.Errorf("%d bytes long, not %d", len(b), manifestSize)
	}
	r := wire.NewReader(b[:manifestSize-4])
	magic, _, flags, reserved := r.Fixed(len(manifestMagic)), r.Uint16(), r.Uint16(), r.Uint32()
	m := manifest{
		logID: r.Uint64(), first: r.Uint64(), newest: r.Uint64(), durable: r.Uint64(),
		suspect: flags&manifestSuspect != 0, cleanSegment: r.Uint64(), cleanSize: r.Int64(),
	}
	switch {
	case r.Close() != nil:
		return manifest{}, r.Err()
	case string(magic) != manifestMagic:
		return manifest{}, fmt.Errorf("it does not begin with %q", manifestMagic)
	case flags&^manifestSuspect != 0 || reserved != 0:
		return manifest{}, fmt.Errorf("unknown flags %#x, reserved %#x", flags, reserved)
	case m.first == 0 || m.first > m.newest || m.cleanSize < 0:
		return manifest{}, fmt.Errorf("it names segments %d to %d, closed at size %d", m.first, m.newest, m.cleanSize)
	}
	return m, nil
}

// replace durably replaces the MANIFEST of dir by m. After vfs.ErrSync the disk may hold the
// old or the new one, so nothing may depend on the new one. After any other error the old
// one is still in place.
func (m manifest) replace(fsys vfs.FS, dir string) error {
	return vfs.WriteFile(fsys, filepath.Join(dir, manifestName), m.encode())
}

// maxManifest bounds the size of a MANIFEST of any version.
const maxManifest = 4096

// readManifest reads the MANIFEST of dir. A damaged file is a CorruptionError. The error
// for another version wraps [release.ErrOther].
func readManifest(fsys vfs.FS, dir string) (manifest, error) {
	path := filepath.Join(dir, manifestName)
	b, err := readFile(fsys, path, maxManifest)
	if err != nil {
		return manifest{}, err
	}
	m, err := decodeManifest(b)
	if errors.Is(err, release.ErrOther) {
		return manifest{}, fmt.Errorf("%s: %w", path, err)
	}
	if err != nil {
		return manifest{}, &CorruptionError{File: path, Reason: err.Error()}
	}
	return m, nil
}
