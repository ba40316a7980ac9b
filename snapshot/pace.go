package snapshot

import (
	"cmp"

	"diskv/internal/sys/throttle"
	"diskv/internal/sys/vfs"
)

// pacer writes a growing file to the disk in regular steps.
type pacer struct {
	f       vfs.File
	started int64 // StartFlush was called for all bytes before it
}

// wrote notes the new length of the file.
func (p *pacer) wrote(end int64) error {
	from := p.started
	if end-from < vfs.FlushStep {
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
	p.size += int64(n)
	if err != nil {
		return n, err
	}
	return n, p.wrote(p.size)
}

// Throttled returns a file system for one call of [Create] in a process with more urgent
// work. The call sleeps twice as long as it works, and so takes at most a third of one core
// and of the disk's time.
func Throttled(fsys vfs.FS) vfs.FS { return (*throttle.Activity)(nil).FS(cmp.Or(fsys, vfs.OS)) }
