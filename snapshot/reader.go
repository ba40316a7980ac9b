package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"diskv/internal/sys/vfs"
	"diskv/internal/wire"
)

// Reader reads the records of one snapshot. Only one goroutine may use it at a time. An
// internal goroutine reads, checks and decompresses ahead.
type Reader struct {
	f    io.Closer // nil: somebody else closes the file
	scan *scanner
	info Info

	ahead *lookAhead // nil until the first Next
	keeps int        // see Keep
	held  [][]byte   // the buffers of the last blocks with records; the newest one contains rest
	rest  wire.Reader
	err   error // returned by every further Next
}

// Open opens a snapshot and checks magic, version, header, footer and length. A damaged
// file is a [*CorruptionError]. The error for a newer format matches [release.ErrOther].
// The caller must close the Reader.
func Open(fsys vfs.FS, path string) (*Reader, error) {
	fsys = cmp.Or(fsys, vfs.OS)
	f, err := vfs.Open(fsys, path)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	s, err := newScanner(path, f)
	if err != nil {
		_ = f.Close() // the file is open only for reading, so the error loses nothing
		return nil, err
	}
	return &Reader{f: f, scan: s, info: s.info}, nil
}

// Verify reads and checks a whole snapshot in less than a megabyte of memory. It returns
// the same errors as [Open] and [Reader.Next].
func Verify(fsys vfs.FS, path string) (Info, error) {
	r, err := Open(fsys, path)
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	return r.info, r.verifyRest()
}

// verifyRest verifies all blocks that Next has not reached.
func (r *Reader) verifyRest() error {
	if r.ahead == nil {
		return r.scan.all()
	}
	for r.err == nil {
		b := <-r.ahead.ready
		r.err = b.err
		r.ahead.recycle(b.raw)
	}
	if r.err == io.EOF { //nolint:errorlint // an error of the file may wrap it
		return nil
	}
	return r.err
}

// Keep lets each record stay valid during n further calls of Next. It must precede the first one, and costs up to 256 KiB for each.
func (r *Reader) Keep(n int) { r.keeps = n }

// Header returns the header of the snapshot. The Reader owns its State.
func (r *Reader) Header() Header { return r.info.Header }

// Info describes the snapshot according to its header and footer.
func (r *Reader) Info() Info { return r.info }

// Next returns the next record, which is valid until the next call of Next or Close; see [Reader.Keep]. It
// returns io.EOF only after it has verified the whole file. Before io.EOF the caller must
// not rely on any record.
//
// Damage is a [*CorruptionError]. After an error, every call returns the same error.
func (r *Reader) Next() ([]byte, error) {
	for r.err == nil {
		if r.rest.Len() > 0 {
			// The scanner has checked the lengths, so this cannot fail.
			return r.rest.Bytes(MaxRecord), r.rest.Err()
		}
		if r.ahead == nil {
			r.ahead = startLookAhead(r.scan, r.keeps+blocksAhead)
		}
		b := <-r.ahead.ready
		switch {
		case b.err != nil:
			r.err = b.err
		case b.kind == blockRecords:
			r.hold(b.raw)
			r.rest = *wire.NewReader(b.raw)
		case b.kind == blockLong:
			return r.long(b.raw)
		}
	}
	return nil, r.err
}

// hold keeps the buffer of a new block, and recycles the oldest one. Each block has at least one record.
func (r *Reader) hold(raw []byte) {
	r.held = append(r.held, raw)
	if len(r.held) > r.keeps+1 {
		r.ahead.recycle(r.held[0])
		r.held = r.held[1:]
	}
}

// long assembles a record that spans blocks. Its buffer doubles as bytes arrive, because
// the length alone does not justify the memory.
func (r *Reader) long(first []byte) ([]byte, error) {
	head := wire.NewReader(first)
	total := int(head.Uint32())
	record := make([]byte, 0, min(total, 4*maxBlock))
	record = append(record, head.Fixed(head.Len())...)
	r.ahead.recycle(first)
	for len(record) < total {
		b := <-r.ahead.ready
		if b.err != nil {
			r.err = b.err
			return nil, r.err
		}
		if cap(record)-len(record) < len(b.raw) {
			grown := make([]byte, len(record), min(total, 2*cap(record)))
			copy(grown, record)
			record = grown
		}
		record = append(record, b.raw...)
		r.ahead.recycle(b.raw)
	}
	return record, nil
}

// Close closes the file and ends the internal goroutine.
func (r *Reader) Close() error {
	if errors.Is(r.err, ErrClosed) {
		return nil
	}
	r.err = fmt.Errorf("snapshot %s: %w", r.info.Path, ErrClosed)
	r.rest = wire.Reader{}
	if r.ahead != nil {
		r.ahead.close()
	}
	if r.f == nil {
		return nil
	}
	return r.f.Close()
}

// block is a verified block, or the end of the file.
type block struct {
	kind blockType
	raw  []byte
	err  error // unwrapped io.EOF after everything was verified
}

// lookAhead verifies and decompresses blocks while the caller uses earlier ones.
type lookAhead struct {
	ready chan block
	free  chan []byte // buffers of maxBlock bytes
	stop  chan struct{}
	done  chan struct{}
}

// blocksAhead is the number of reused buffers, besides those for [Reader.Keep].
const blocksAhead = 6

func startLookAhead(s *scanner, buffers int) *lookAhead {
	a := &lookAhead{
		ready: make(chan block, buffers),
		free:  make(chan []byte, buffers),
		stop:  make(chan struct{}),
		done:  make(chan struct{}),
	}
	go a.run(s)
	return a
}

func (a *lookAhead) run(s *scanner) {
	defer close(a.done)
	made := 0 // number of buffers allocated: a small file needs few
	for {
		var buf []byte
		if made < cap(a.free) && len(a.free) == 0 {
			buf = make([]byte, maxBlock)
			made++
		}
		if buf == nil {
			select {
			case <-a.stop:
				return
			case buf = <-a.free:
			}
		}
		// ready has room for every buffer. The end takes the place of one.
		var b block
		b.kind, b.raw, b.err = s.next(buf)
		a.ready <- b
		if b.err != nil {
			return
		}
	}
}

// recycle takes the buffer of a block back. It is nil at the end of the file.
func (a *lookAhead) recycle(raw []byte) {
	if raw != nil {
		a.free <- raw[:maxBlock]
	}
}

func (a *lookAhead) close() {
	close(a.stop)
	<-a.done
}
