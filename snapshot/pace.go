package snapshot

import (
	"time"

	"diskv/internal/vfs"
)

// flushEvery is the number of bytes between two calls of StartFlush. About twice as many
// are on their way to the disk at any time.
const flushEvery = 4 << 20

// pacer writes a growing file to the disk in regular steps.
type pacer struct {
	f       vfs.File
	started int64 // StartFlush was called for all bytes before it
}

// wrote notes the new length of the file.
func (p *pacer) wrote(end int64) error {
	from := p.started
	if end-from < flushEvery {
		return nil
	}
	p.started = end
	return p.f.StartFlush(from, end)
}

// pacedFile writes a file from its start.
type pacedFile struct {
	pacer
	size int64
}

func (p *pacedFile) Write(b []byte) (int, error) {
	n, err := p.f.WriteAt(b, p.size)
	if p.size += int64(n); err != nil {
		return n, err
	}
	return n, p.wrote(p.size)
}

const (
	// restFor is the ratio of sleep to work.
	restFor = 2
	// restAfter is the minimum work between two sleeps. Shorter sleeps would last longer
	// than requested.
	restAfter = 2 * time.Millisecond
	// longestRest bounds the sleep after one slow disk operation.
	longestRest = 100 * time.Millisecond
)

// Throttled returns a file system for one call of [Create] in a process with more urgent
// work. The call sleeps twice as long as it works, and so takes at most a third of one core
// and of the disk's time.
func Throttled(fsys vfs.FS) vfs.FS {
	rested := time.Now()
	return vfs.Hook(func(op *vfs.Op) error {
		if work := time.Since(rested); work >= restAfter && op.Kind&(vfs.OpRead|vfs.OpWrite) != 0 {
			time.Sleep(min(restFor*work, longestRest))
			rested = time.Now()
		}
		return nil
	}).FS(fsys)
}
