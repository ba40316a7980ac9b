// Package transfer presents a snapshot and its value files as one string of bytes, which a leader sends in chunks:
//
//	+----------+--------------+-- ... --+----------+
//	| manifest | value file 1 |         | snapshot |
//	+----------+--------------+-- ... --+----------+
//
// The receiver answers each chunk with the offset that it wants next. So it skips the files that it has, also from the
// transfer of an earlier snapshot. The snapshot comes last, and gets its name only when all its files are durable.
// A snapshot without value files has no manifest, as in every release.
package transfer

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
	"diskv/snapshot"
)

// The format of a manifest. All numbers are little-endian.
//
//	 0   8  magic "diskvtrf"
//	 8   2  version
//	10   2  reserved, zero
//	12   4  number of files
//	16   8  slot of the snapshot
//	24   8  size of the snapshot
//	32  24  for each file: id, size
//	     4  CRC32C of all of the above
const (
	magic      = "diskvtrf"
	version    = 1
	countAt    = 12
	headBytes  = 32
	entryBytes = 24
	sumBytes   = 4
	maxFiles   = 1 << 20
)

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errManifest = errors.New("the list of value files is invalid")
)

// Manifest describes the parts of a transfer.
type Manifest struct {
	Slot          uint64
	SnapshotBytes int64
	Files         []cold.FileInfo
}

func manifestBytes(files int) int64 {
	if files == 0 {
		return 0
	}
	return headBytes + int64(files)*entryBytes + sumBytes
}

// Size returns the length of the whole string.
func (m Manifest) Size() int64 {
	return manifestBytes(len(m.Files)) + valuefile.TotalBytes(m.Files) + m.SnapshotBytes
}

func (m Manifest) encode() []byte {
	b := binary.LittleEndian.AppendUint32([]byte(magic), version)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Files)))
	b = binary.LittleEndian.AppendUint64(b, m.Slot)
	b = binary.LittleEndian.AppendUint64(b, uint64(m.SnapshotBytes))
	for _, f := range m.Files {
		b = append(b, f.ID[:]...)
		b = binary.LittleEndian.AppendUint64(b, uint64(f.Size))
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// incomplete reports whether b is only the beginning of a manifest.
func incomplete(b []byte) bool {
	if len(b) < headBytes {
		return true
	}
	count := binary.LittleEndian.Uint32(b[countAt:])
	return count <= maxFiles && int64(len(b)) < manifestBytes(int(count))
}

func decodeManifest(b []byte) (Manifest, error) {
	end := len(b) - sumBytes
	if end < headBytes || string(b[:len(magic)]) != magic || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return Manifest{}, errManifest
	}
	in := wire.NewReader(b[len(magic):end])
	if found := in.Uint16(); found != version {
		return Manifest{}, release.Unreadable("transfer of version", found, version)
	}
	if in.Uint16() != 0 {
		in.Fail(wire.ErrReserved)
	}
	count := in.Uint32()
	m := Manifest{Slot: in.Uint64(), SnapshotBytes: in.Int64()}
	for ; count > 0 && in.Err() == nil; count-- {
		var f cold.FileInfo
		copy(f.ID[:], in.Fixed(len(f.ID)))
		f.Size = in.Int64()
		if f.Size <= 0 || f.Size > math.MaxUint32 {
			in.Fail(wire.ErrBadValue)
		}
		m.Files = append(m.Files, f)
	}
	if in.Close() != nil || len(m.Files) == 0 || m.SnapshotBytes <= 0 {
		return Manifest{}, errManifest
	}
	return m, nil
}

// ReadChunk returns up to limit bytes of the string, from one part only. The first chunk must have room for the magic.
// The result may use the memory of buffer.
func (m Manifest) ReadChunk(buffer []byte, disk *valuefile.Disk, offset int64, limit int) ([]byte, error) {
	head := manifestBytes(len(m.Files))
	if 0 <= offset && offset < head {
		return m.encode()[offset:min(offset+int64(limit), head)], nil
	}
	offset -= head
	for _, f := range m.Files {
		if 0 <= offset && offset < f.Size {
			return disk.ReadChunk(buffer, f, offset, limit)
		}
		offset -= f.Size
	}
	return vfs.ReadChunk(buffer, disk.FS, snapshot.Path(disk.Dir, m.Slot), offset, limit)
}
