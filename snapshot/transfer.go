package snapshot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"diskv/internal/release"
	"diskv/internal/vfs"
)

// ReadChunk returns up to limit bytes of a file, starting at off. It returns fewer only at
// the end of the file, and none if off is the end. The caller owns the slice.
//
// The sender of a transfer calls it with increasing offsets. ReadChunk keeps no file open
// between calls, so the error for a removed file matches fs.ErrNotExist.
func ReadChunk(fsys vfs.FS, path string, off int64, limit int) ([]byte, error) {
	f, err := vfs.Open(fsys, path)
	if err != nil {
		return nil, fmt.Errorf("snapshot chunk: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("snapshot chunk: %w", err)
	}
	size := info.Size()
	if off < 0 || off > size || limit < 0 {
		return nil, fmt.Errorf("snapshot chunk: offset %d, limit %d: not in %s, which has %d bytes", off, limit, path, size)
	}
	b := make([]byte, min(int64(limit), size-off))
	if err := readAt(path, f, b, off); err != nil {
		return nil, err
	}
	return b, nil
}

// Incoming is the receiving side of a transfer. Its file has slot, digest and size in its
// name, so the transfer can resume after [Incoming.Close], a restart or a crash. Only one
// goroutine may use it at a time. Each directory has at most one Incoming.
type Incoming struct {
	fsys   vfs.FS
	dir    string
	part   string
	f      vfs.File // nil when closed
	pace   pacer
	slot   uint64
	digest [32]byte
	size   int64
	off    int64
}

// Receive starts or resumes the transfer of the snapshot at slot, identified by its digest
// and its size in bytes. It keeps the valid blocks of an earlier attempt. It removes
// transfers of other snapshots at or below slot, because this one supersedes them.
func Receive(fsys vfs.FS, dir string, slot uint64, digest [32]byte, size int64) (*Incoming, error) {
	in := &Incoming{fsys: fsys, dir: dir, part: partPath(dir, slot, digest, size), slot: slot, digest: digest, size: size}
	if size < minFile {
		return nil, in.fail(fmt.Errorf("a size of %d bytes was announced; the shortest snapshot has %d", size, minFile))
	}
	err := removeIf(fsys, dir, func(name string) bool { return isPart(name, slot) && name != filepath.Base(in.part) })
	if err == nil {
		in.f, err = fsys.OpenFile(in.part, os.O_RDWR|os.O_CREATE)
	}
	if err == nil {
		err = in.resume()
	}
	if err != nil {
		return nil, in.fail(errors.Join(err, in.Close()))
	}
	return in, nil
}

// resume finds the offset at which the transfer continues.
func (in *Incoming) resume() error {
	have, err := in.f.Stat()
	if err != nil {
		return err
	}
	body := min(have.Size(), in.size-footerSize)
	in.off, err = intactFront(in.part, in.f, body)
	if err != nil {
		return err
	}
	if in.off == in.size-footerSize && have.Size() >= in.size {
		tail := make([]byte, footerSize)
		if err := readAt(in.part, in.f, tail, in.off); err != nil {
			return err
		}
		if _, err := decodeFooter(tail); err == nil {
			in.off = in.size
		}
	}
	in.pace = pacer{f: in.f, started: in.off}
	return in.f.Truncate(in.off)
}

// Offset returns the number of bytes received. The next Write must start there.
func (in *Incoming) Offset() int64 { return in.off }

// Write appends b and does not retain it. It refuses bytes that do not start at
// [Incoming.Offset], such as a repeated chunk, with [ErrNotContiguous] and changes nothing.
// After any other error, such as a full disk, the caller can write the same bytes again.
func (in *Incoming) Write(off int64, b []byte) error {
	switch {
	case in.f == nil:
		return in.fail(ErrClosed)
	case off != in.off:
		return in.fail(fmt.Errorf("%d bytes at offset %d, expected at %d: %w", len(b), off, in.off, ErrNotContiguous))
	case int64(len(b)) > in.size-off:
		return in.fail(fmt.Errorf("%d bytes at offset %d of %d: %w", len(b), off, in.size, ErrTooLarge))
	}
	if _, err := in.f.WriteAt(b, off); err != nil {
		return in.fail(err)
	}
	if err := in.pace.wrote(off + int64(len(b))); err != nil {
		// The page cache may still show bytes that the disk refused, so discard all of
		// them.
		return in.fail(errors.Join(err, in.discard()))
	}
	in.off += int64(len(b))
	return nil
}

// Finish verifies the complete file, makes it durable and gives it its final name. Before
// the last byte it returns [ErrIncomplete] and changes nothing.
//
// If the file is not the announced snapshot, Finish removes it and returns a
// [*CorruptionError]. The transfer must then start again. In both cases the Incoming is
// closed.
func (in *Incoming) Finish() (Info, error) {
	if in.f == nil {
		return Info{}, in.fail(ErrClosed)
	}
	if in.off != in.size {
		return Info{}, in.fail(fmt.Errorf("%d of %d bytes are here: %w", in.off, in.size, ErrIncomplete))
	}
	if err := in.f.Sync(); err != nil {
		return Info{}, in.fail(errors.Join(err, in.discard()))
	}
	info, err := readBack(in.part, in.f, in.digest)
	if err == nil {
		err = checkSlot(in.part, info, in.slot)
	}
	var damaged *CorruptionError
	if errors.As(err, &damaged) || errors.Is(err, release.ErrOther) {
		return Info{}, in.fail(errors.Join(err, in.discard()))
	}
	if err == nil {
		info.Path = Path(in.dir, in.slot)
		err = vfs.Move(in.fsys, in.part, info.Path)
	}
	err = errors.Join(err, in.Close())
	if err != nil {
		return Info{}, in.fail(err)
	}
	return info, nil
}

// Close ends the transfer and keeps the received bytes, so that it can resume later.
// Further calls do nothing.
func (in *Incoming) Close() error {
	if in.f == nil {
		return nil
	}
	err := in.f.Close()
	in.f = nil
	return err
}

func (in *Incoming) discard() error {
	return errors.Join(in.Close(), in.fsys.Remove(in.part))
}

func (in *Incoming) fail(err error) error {
	return fmt.Errorf("receive snapshot at slot %d: %w", in.slot, err)
}
