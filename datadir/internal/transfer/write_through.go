package transfer

import "diskv/internal/sys/vfs"

// writeThroughFS can make the write-back of a growing file synchronous.
//
// A file normally begins the write-back of its newest bytes, and waits only for those before. If the writer rests in between, the
// disk does all its work during the rests. The writes then seem to cost nothing, and a pace that follows their time never slows down.
type writeThroughFS struct {
	vfs.FS
	on bool // only the writing goroutine uses it
}

func (w *writeThroughFS) OpenFile(path string, flag int) (vfs.File, error) {
	f, err := w.FS.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	return writeThroughFile{f, w}, nil
}

type writeThroughFile struct {
	vfs.File
	fs *writeThroughFS
}

func (f writeThroughFile) StartFlush(from, to int64) error {
	err := f.File.StartFlush(from, to)
	if err != nil || !f.fs.on {
		return err
	}
	return f.File.StartFlush(to, to)
}
