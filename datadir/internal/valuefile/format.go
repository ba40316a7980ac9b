package valuefile

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// The format on disk. All numbers are little-endian, and every CRC is CRC32C.
//
//	body     0   8  magic "diskvval"
//	         8   2  version
//	        10   2  reserved, zero
//	        12   4  CRC of bytes 0 to 12
//	        16  16  id, which is random
//	        32      the values, with nothing between them
//	trailer      4  for each 64 KiB of the body, and for its rest: their CRC
//
// The length of the body follows from that of the file.
const (
	magic       = "diskvval"
	version     = 1
	prefixBytes = 16 // the same in every version
	headerBytes = 32
	blockBytes  = 64 << 10
	sumBytes    = 4
)

// ioBytes is the size of one sequential read or write. It is a multiple of blockBytes.
const ioBytes = 256 << 10

// The names of files begin with the id.
const (
	Suffix     = ".values"
	suffixPart = ".part" // after Suffix: from a peer
	suffixTemp = ".tmp"  // after Suffix: a local copy
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Path returns the path of a file in dir.
func Path(dir string, id cold.FileID) string { return filepath.Join(dir, id.String()+Suffix) }

// idOf returns the id in the name of a complete or unfinished file.
func idOf(name string) (id cold.FileID, ok bool) {
	digits, rest, found := strings.Cut(name, Suffix)
	raw, _ := hex.DecodeString(digits) // the comparison covers all errors
	copy(id[:], raw)
	return id, found && id.String() == digits && (rest == "" || rest == suffixPart || rest == suffixTemp)
}

// CorruptionError reports a value file that is damaged or missing.
type CorruptionError struct {
	File   string
	Offset int64
	Reason string
}

func (e *CorruptionError) Error() string {
	return fmt.Sprintf("value file %s is damaged at offset %d: %s", e.File, e.Offset, e.Reason)
}

func wrongSize(path string, size, written int64) error {
	return &CorruptionError{path, min(size, written), fmt.Sprintf("the file has %d bytes, but %d were written", size, written)}
}

func appendPrefix(dst []byte, version uint16) []byte {
	start := len(dst)
	dst = append(dst, magic...)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(version))
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

func appendHeader(dst []byte, id cold.FileID) []byte {
	return append(appendPrefix(dst, version), id[:]...)
}

// appendSums appends the trailer for a part of the body that begins with a block.
func appendSums(dst, body []byte) []byte {
	for at := 0; at < len(body); at += blockBytes {
		block := body[at:min(at+blockBytes, len(body))]
		dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(block, castagnoli))
	}
	return dst
}

// reader verifies the bytes of a file.
type reader struct {
	from io.ReaderAt
	path string
	info cold.FileInfo
}

// bodyBytes returns the offset of the trailer.
func (r reader) bodyBytes() int64 {
	blocks := (r.info.Size + blockBytes + sumBytes - 1) / (blockBytes + sumBytes)
	return r.info.Size - blocks*sumBytes
}

// fill reads all of b. Its error never matches io.EOF, which callers would take for a regular end.
func (r reader) fill(b []byte, offset int64) error {
	n, err := r.from.ReadAt(b, offset)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return &CorruptionError{r.path, offset + int64(n), "the file ends too early"}
	}
	return err
}

func (r reader) checkHeader() error {
	header := make([]byte, headerBytes)
	if err := r.fill(header, 0); err != nil {
		return err
	}
	found := binary.LittleEndian.Uint16(header[len(magic):])
	if found > version && bytes.Equal(header[:prefixBytes], appendPrefix(nil, found)) {
		return fmt.Errorf("%s: %w", r.path, release.Unreadable("value file of version", found, version))
	}
	if r.bodyBytes() < headerBytes || !bytes.Equal(header, appendHeader(nil, r.info.ID)) {
		return &CorruptionError{r.path, 0, "the header is not that of this file"}
	}
	return nil
}

// readBlocks fills b with whole, verified blocks.
func (r reader) readBlocks(b []byte, offset int64) error {
	if err := r.fill(b, offset); err != nil {
		return err
	}
	sums := appendSums(nil, b)
	stored := make([]byte, len(sums))
	if err := r.fill(stored, r.bodyBytes()+offset/blockBytes*sumBytes); err != nil {
		return err
	}
	for i := range sums {
		if sums[i] != stored[i] {
			return &CorruptionError{r.path, offset + int64(i/sumBytes)*blockBytes, "the block of 64 KiB does not match its checksum"}
		}
	}
	return nil
}

// readRange returns the bytes [from, to), after it has verified the blocks among them.
func (r reader) readRange(buffer []byte, from, to int64) ([]byte, error) {
	if err := r.checkHeader(); err != nil {
		return nil, err
	}
	first := min(from, r.bodyBytes()) / blockBytes * blockBytes
	end := min((to+blockBytes-1)/blockBytes*blockBytes, r.bodyBytes())
	size := int(max(end, to) - first)
	b := slices.Grow(buffer[:0], size)[:size]
	if err := r.readBlocks(b[:end-first], first); err != nil {
		return nil, err
	}
	return b[from-first : to-first], r.fill(b[end-first:], end)
}

// verify checks every byte.
func (r reader) verify() error {
	if err := r.checkHeader(); err != nil {
		return err
	}
	body := r.bodyBytes()
	b := make([]byte, min(ioBytes, body))
	for offset := int64(0); offset < body; offset += ioBytes {
		if err := r.readBlocks(b[:min(ioBytes, body-offset)], offset); err != nil {
			return err
		}
	}
	return nil
}

// CheckPresent returns a [*CorruptionError] if a file is missing or too short. It reads nothing.
func CheckPresent(fsys vfs.FS, dir string, info cold.FileInfo) error {
	path := Path(dir, info.ID)
	switch stat, err := fsys.Stat(path); {
	case errors.Is(err, fs.ErrNotExist), err == nil && !stat.Mode().IsRegular():
		return &CorruptionError{path, 0, "the file is missing"}
	case err != nil:
		return err
	case stat.Size() < info.Size:
		return wrongSize(path, stat.Size(), info.Size)
	}
	return nil
}

// Verify checks every byte of a file in dir, past the page cache where the system allows.
func Verify(fsys vfs.FS, dir string, info cold.FileInfo) error {
	if err := CheckPresent(fsys, dir, info); err != nil {
		return err
	}
	path := Path(dir, info.ID)
	f, err := vfs.Open(fsys, path)
	if err != nil {
		return err
	}
	defer f.Close()
	f.DropCache()
	defer f.DropCache()
	return reader{f, path, info}.verify()
}
