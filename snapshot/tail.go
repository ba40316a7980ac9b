package snapshot

import (
	"io"
	"sync"

	"diskv/internal/sys/vfs"
)

const (
	// tailStep is the number of new bytes for which a tail waits before an fsync.
	tailStep = 8 << 20
	// tailAlignment is the largest unit of the page cache. A unit that is still being written stays in the cache.
	tailAlignment = 2 << 20
)

// tail reads a file from the disk while another goroutine writes it. It passes only bytes that it has fsynced and dropped from
// the page cache, so it sees what a restart would see.
type tail struct {
	f    vfs.File
	size int64

	// Of the reading goroutine.
	read, durable int64
	syncErr       error

	mu      sync.Mutex
	changed sync.Cond
	written int64
	stopped bool
}

func newTail(f vfs.File, size int64) *tail {
	t := &tail{f: f, size: size}
	t.changed.L = &t.mu
	return t
}

// wrote notes the new length of the file.
func (t *tail) wrote(end int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written = end
	t.changed.Signal()
}

// stop makes the present and all further reads fail.
func (t *tail) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.changed.Signal()
}

// await waits until the file is complete or has some length, and returns its length.
func (t *tail) await(length int64) (int64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.stopped && t.written < min(length, t.size) {
		t.changed.Wait()
	}
	if t.stopped {
		return 0, ErrClosed
	}
	return t.written, nil
}

func (t *tail) Read(b []byte) (int, error) {
	if t.read == t.size {
		return 0, io.EOF
	}
	if err := t.secure(); err != nil {
		return 0, err
	}
	n, err := t.f.ReadAt(b[:min(int64(len(b)), t.durable-t.read)], t.read)
	t.read += int64(n)
	return n, err
}

// secure makes the next byte durable.
func (t *tail) secure() error {
	if t.read < t.durable {
		_, err := t.await(0)
		return err
	}
	written, err := t.await(t.durable + tailStep)
	if err != nil {
		return err
	}
	if t.syncErr == nil { // a second fsync could succeed without the lost bytes
		t.syncErr = t.f.Sync()
	}
	if t.syncErr != nil {
		return t.syncErr
	}
	t.f.DropCache()
	t.durable = written
	if written < t.size {
		t.durable -= written % tailAlignment
	}
	return nil
}
