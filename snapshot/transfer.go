package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"diskv/internal/sys/vfs"
)

// ReadChunk returns up to limit bytes of a file, starting at off. It returns fewer only at
// the end of the file, and none if off is the end. The caller owns the slice.
//
// The sender of a transfer calls it with increasing offsets. ReadChunk keeps no file open
// between calls, so the error for a removed file matches fs.ErrNotExist.
func ReadChunk(fsys vfs.FS, path string, off int64, limit int) ([]byte, error) {
	chunk, err := vfs.ReadChunk([]byte{}, cmp.Or(fsys, vfs.OS), path, off, limit)
	if errors.Is(err, io.EOF) {
		return nil, &CorruptionError{File: path, Offset: off + int64(len(chunk)), Reason: "the file became shorter while it was read"}
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot chunk: %w", err)
	}
	return chunk, nil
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

	load     *func(*Reader) // of LoadWith, or nil; a pointer keeps this type comparable
	follower *follower      // nil until the file is large
}

// Receive starts or resumes the transfer of the snapshot at slot, identified by its digest
// and its size in bytes. It keeps the valid blocks of an earlier attempt. It removes
// transfers of other snapshots at or below slot, because this one supersedes them.
func Receive(fsys vfs.FS, dir string, slot uint64, digest [32]byte, size int64) (*Incoming, error) {
	fsys = cmp.Or(fsys, vfs.OS)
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

// LoadWith makes the read-back of the file call load, at most once and perhaps on another goroutine, so that one read both checks
// and loads. load may stop early, and must not close the Reader. It has returned when Finish or Close returns, and its result
// counts only if Finish succeeds. The call must precede the first Write.
func (in *Incoming) LoadWith(load func(*Reader)) { in.load = &load }

// loader returns the function of LoadWith, or nil.
func (in *Incoming) loader() func(*Reader) {
	if in.load == nil {
		return nil
	}
	return *in.load
}

// Offset returns the number of bytes received. The next Write must start there.
func (in *Incoming) Offset() int64 { return in.off }

// Write appends b and does not retain it. It refuses bytes that do not start at
// [Incoming.Offset], such as a repeated chunk, with [ErrNotContiguous] and changes nothing.
// After any other error, such as a full disk, the caller can write the same bytes again,
// unless the Incoming has closed itself: the read-back of a large file follows the writes, and may fail as in [Incoming.Finish].
func (in *Incoming) Write(off int64, b []byte) error {
	switch {
	case in.f == nil:
		return in.fail(ErrClosed)
	case off != in.off:
		return in.fail(fmt.Errorf("%d bytes at offset %d, expected at %d: %w", len(b), off, in.off, ErrNotContiguous))
	case int64(len(b)) > in.size-off:
		return in.fail(fmt.Errorf("%d bytes at offset %d of %d: %w", len(b), off, in.size, ErrTooLarge))
	case in.follower != nil && in.follower.failed():
		return in.giveUp(in.follower.wait())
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
	if in.follower == nil && in.off >= tailStep {
		in.follower = follow(in.part, in.f, in.size, in.digest, in.loader())
	}
	if in.follower != nil {
		in.follower.wrote(in.off)
	}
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
	v := in.verify()
	if v.err == nil {
		v.err = checkSlot(in.part, v.info, in.slot)
	}
	if v.err != nil {
		return Info{}, in.giveUp(v)
	}
	v.info.Path = Path(in.dir, in.slot)
	err := vfs.Move(in.fsys, in.part, v.info.Path)
	err = errors.Join(err, in.Close())
	if err != nil {
		return Info{}, in.fail(err)
	}
	return v.info, nil
}

// verify makes the complete file durable, and reads it back.
func (in *Incoming) verify() verdict {
	if in.follower != nil {
		return in.follower.wait()
	}
	if err := in.f.Sync(); err != nil {
		return verdict{err: err, unsynced: true}
	}
	info, err := readBack(in.part, in.f, in.digest, in.loader())
	return verdict{info: info, err: err}
}

// giveUp ends the transfer after a failed read-back.
func (in *Incoming) giveUp(v verdict) error {
	if v.useless() {
		return in.fail(errors.Join(v.err, in.discard()))
	}
	return in.fail(errors.Join(v.err, in.Close()))
}

// Close ends the transfer and keeps the received bytes, so that it can resume later.
// Further calls do nothing.
func (in *Incoming) Close() error {
	if in.f == nil {
		return nil
	}
	if v := in.stopFollower(); v.useless() {
		return in.discard()
	}
	return in.closeFile()
}

// stopFollower ends the read-back, if there is one.
func (in *Incoming) stopFollower() verdict {
	if in.follower == nil {
		return verdict{}
	}
	in.follower.stop()
	return in.follower.wait()
}

func (in *Incoming) closeFile() error {
	err := in.f.Close()
	in.f = nil
	return err
}

func (in *Incoming) discard() error {
	in.stopFollower()
	return errors.Join(in.closeFile(), in.fsys.Remove(in.part))
}

func (in *Incoming) fail(err error) error {
	return fmt.Errorf("receive snapshot at slot %d: %w", in.slot, err)
}
