//go:build !portable

package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

func (f osFile) Allocate(size int64) error {
	return f.control("allocate", func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
}

func (f osFile) SyncData() error { return f.control("sync", unix.Fdatasync) }

// StartFlush uses sync_file_range. That call writes no metadata and does not wait for the
// file system's journal, so it does not delay other files.
func (f osFile) StartFlush(from, to int64) error {
	const wait = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	err := f.control("flush", func(fd int) error {
		if from > 0 {
			if err := unix.SyncFileRange(fd, 0, from, wait); err != nil {
				return err
			}
		}
		return unix.SyncFileRange(fd, from, to-from, unix.SYNC_FILE_RANGE_WRITE)
	})
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ESPIPE) {
		return f.Sync()
	}
	return err
}

func (f osFile) DropCache()         { f.advise(0, 0, unix.FADV_DONTNEED) }
func (f osFile) ExpectRandomReads() { f.advise(0, 0, unix.FADV_RANDOM) }

func (f osFile) ReadAhead(offset, length int64) {
	const step = 128 << 10 // Linux may cut a longer range
	for end := offset + length; offset < end; offset += step {
		f.advise(offset, min(step, end-offset), unix.FADV_WILLNEED)
	}
}

func (f osFile) advise(offset, length int64, advice int) {
	_ = f.control("advise", func(fd int) error { return unix.Fadvise(fd, offset, length, advice) })
}
