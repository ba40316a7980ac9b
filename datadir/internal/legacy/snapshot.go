package legacy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/klauspost/compress/s2"

	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
	"diskv/paxos"
	"diskv/snapshot"
)

// An old snapshot file has the blocks and the footer of package snapshot, after this
// header. On disk.
//
//	 0 16  snapshotMagic: "diskvsnp", version 1, two zeros and their CRC
//	16  4  length n of the state
//	20 40  cluster, group, slot, config, log time
//	60  n  hard state
//	 .  4  CRC of all of the above
const (
	snapshotMagic = "diskvsnp\x01\x00\x00\x00"
	headerBytes   = 60
	blockHead     = 20
	maxBlock      = 256 << 10
	codecS2       = 2
	footerBytes   = 76
	footerDigest  = 40 // offset of the SHA-256 of all bytes before it
)

var errChecksum = errors.New("checksum does not match")

// snapshotReader reads an old snapshot file. The raw bytes of all blocks form one sequence
// of records, each after its length.
type snapshotReader struct {
	cluster, group uint64
	slot           paxos.Slot
	state          paxos.HardState

	path   string
	file   vfs.File
	in     *bufio.Reader
	left   int64 // unread bytes of the file
	sum    hash.Hash
	raw    bytes.Buffer // decompressed bytes that next has not returned yet
	failed error        // an error of the system, which is no damage
}

// newestSnapshot opens the newest snapshot. It returns nil if there is none.
func (m *Member) newestSnapshot() (*snapshotReader, error) {
	dir := filepath.Join(m.Path, "snapshot")
	slots, err := snapshot.List(m.fs, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(slots) == 0 {
		return nil, nil //nolint:nilnil // a young member has no snapshot
	}
	newest := slots[len(slots)-1]
	r, err := openSnapshot(m.fs, snapshot.Path(dir, newest))
	if err != nil {
		return nil, err
	}
	if id := m.Identity; uint64(r.slot) != newest || r.group != uint64(id.Group) || id.Cluster != 0 && r.cluster != uint64(id.Cluster) {
		r.close()
		return nil, damaged(r.path, fmt.Errorf("it has slot %d of group %d in cluster %v", r.slot, r.group, paxos.ClusterID(r.cluster)))
	}
	return r, nil
}

// openSnapshot opens a file and checks its header.
func openSnapshot(fsys vfs.FS, path string) (*snapshotReader, error) {
	file, err := vfs.Open(fsys, path)
	if err != nil {
		return nil, err
	}
	r := &snapshotReader{path: path, file: file, sum: sha256.New()}
	if err := r.readHeader(); err != nil {
		r.close()
		return nil, r.explain(err)
	}
	return r, nil
}

// IsSnapshot reports whether a file has the header of a snapshot of the release before 0.1.
func IsSnapshot(fsys vfs.FS, path string) bool {
	r, err := openSnapshot(fsys, path)
	if err == nil {
		r.close()
	}
	return err == nil
}

func (r *snapshotReader) close() { _ = r.file.Close() }

// explain returns the error for a failed read of the file.
func (r *snapshotReader) explain(err error) error {
	if r.failed != nil {
		return r.failed
	}
	return damaged(r.path, err)
}

// read returns the next n bytes of the file, and adds them to the digest.
func (r *snapshotReader) read(n int) ([]byte, error) {
	if int64(n) > r.left {
		return nil, errors.New("the file ends early")
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r.in, b); err != nil {
		r.failed = fmt.Errorf("read %s: %w", r.path, err)
		return nil, r.failed
	}
	r.left -= int64(n)
	r.sum.Write(b)
	return b, nil
}

func (r *snapshotReader) readHeader() error {
	info, err := r.file.Stat()
	if err != nil {
		r.failed = err
		return err
	}
	r.in, r.left = bufio.NewReader(io.NewSectionReader(r.file, 0, info.Size())), info.Size()
	head, err := r.read(headerBytes)
	if err != nil {
		return err
	}
	in := wire.NewReader(head[len(snapshotMagic)+4:])
	n := in.Uint32()
	r.cluster, r.group, r.slot = in.Uint64(), in.Uint64(), paxos.Slot(in.Uint64())
	if !bytes.HasPrefix(head, []byte(snapshotMagic)) || n > snapshot.MaxState {
		return errors.New("it does not begin as a snapshot of the release before 0.1")
	}
	rest, err := r.read(int(n) + 4)
	if err != nil {
		return err
	}
	if crc32.Checksum(append(head, rest[:n]...), castagnoli) != binary.LittleEndian.Uint32(rest[n:]) {
		return fmt.Errorf("header: %w", errChecksum)
	}
	r.state, err = paxos.DecodeHardState(rest[:n])
	return err
}

// next returns the next record, which is valid until the next call. It returns io.EOF only
// after it has verified the whole file.
func (r *snapshotReader) next() ([]byte, error) {
	if r.raw.Len() == 0 && r.left <= footerBytes {
		return nil, r.readFooter()
	}
	if err := r.fill(4); err != nil {
		return nil, err
	}
	n := int(binary.LittleEndian.Uint32(r.raw.Next(4)))
	if n > snapshot.MaxRecord {
		return nil, fmt.Errorf("record of %d bytes: %w", n, wire.ErrTooLong)
	}
	if err := r.fill(n); err != nil {
		return nil, err
	}
	return r.raw.Next(n), nil
}

// fill reads blocks until raw has n bytes.
func (r *snapshotReader) fill(n int) error {
	for r.raw.Len() < n {
		head, err := r.read(blockHead)
		if err != nil {
			return err
		}
		in := wire.NewReader(head[4:])
		size, stored, sum := in.Uint32(), in.Uint32(), in.Uint32()
		if size > maxBlock || stored > size {
			return fmt.Errorf("block of %d bytes: %w", max(size, stored), wire.ErrTooLong)
		}
		block, err := r.read(int(stored))
		if err == nil && head[1] == codecS2 {
			block, err = expand(block, int(size))
		}
		if err != nil {
			return err
		}
		if crc32.Checksum(block, castagnoli) != sum {
			return fmt.Errorf("block: %w", errChecksum)
		}
		r.raw.Write(block)
	}
	return nil
}

func expand(stored []byte, size int) ([]byte, error) {
	if n, err := s2.DecodedLen(stored); err != nil || n != size {
		return nil, fmt.Errorf("block does not decompress to %d bytes", size)
	}
	return s2.Decode(nil, stored)
}

// readFooter returns io.EOF if the digest of the file matches.
func (r *snapshotReader) readFooter() error {
	counts, err := r.read(footerDigest)
	if err != nil {
		return err
	}
	digest := r.sum.Sum(nil)
	end, err := r.read(footerBytes - footerDigest)
	if err != nil {
		return err
	}
	if sum := crc32.Checksum(append(counts, digest...), castagnoli); !bytes.Equal(end, binary.LittleEndian.AppendUint32(digest, sum)) {
		return fmt.Errorf("footer: %w", errChecksum)
	}
	return io.EOF
}
