package snapshot

import (
	"errors"
	"fmt"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
)

// readBack verifies a synced file before it gets its final name. It offers the records to load, which may be nil.
func readBack(path string, f vfs.File, digest [32]byte, load func(*Reader)) (Info, error) {
	f.DropCache()
	s, err := newScanner(path, f)
	if err != nil {
		return Info{}, err
	}
	if err := checkDigest(s.info, digest); err != nil {
		return Info{}, err
	}
	r := &Reader{scan: s, info: s.info}
	return s.info, r.verifyWith(load)
}

func checkDigest(info Info, announced [32]byte) error {
	if info.Digest == announced {
		return nil
	}
	return &CorruptionError{File: info.Path, Offset: info.Size - footerSize + digestOffset,
		Reason: fmt.Sprintf("the file has digest %x, but %x was announced", info.Digest, announced)}
}

// verifyWith calls load unless it is nil, verifies the blocks that it has not read, and closes the Reader.
func (r *Reader) verifyWith(load func(*Reader)) error {
	defer r.Close()
	if load != nil {
		load(r)
	}
	return r.verifyRest()
}

// verdict is the outcome of the read-back of a received file.
type verdict struct {
	info     Info
	err      error
	unsynced bool // an fsync has failed, so the page cache may show bytes that the disk lacks
}

// useless reports whether no later attempt may build on the received bytes.
func (v verdict) useless() bool {
	return v.unsynced || errors.As(v.err, new(*CorruptionError)) || errors.Is(v.err, release.ErrOther)
}

// follower is [readBack] for a file that is still arriving, on a goroutine of its own.
type follower struct {
	*tail
	done    chan struct{}
	verdict verdict // valid when done is closed
}

func follow(path string, f vfs.File, size int64, digest [32]byte, load func(*Reader)) *follower {
	w := &follower{tail: newTail(f, size), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		info, err := w.run(path, digest, load)
		w.verdict = verdict{info: info, err: err, unsynced: w.syncErr != nil}
	}()
	return w
}

func (w *follower) run(path string, digest [32]byte, load func(*Reader)) (Info, error) {
	s, err := scanStream(path, w.tail, w.size)
	if err != nil {
		return Info{}, err
	}
	r := &Reader{scan: s, info: s.info}
	if err := r.verifyWith(load); err != nil {
		return Info{}, err
	}
	info := s.info
	info.Records = s.foot.records
	info.RawBytes = s.foot.rawBytes
	info.Digest = s.foot.digest
	if err := s.foot.check(s.src.end, w.size); err != nil {
		return Info{}, s.src.corrupt(s.src.end, err)
	}
	return info, checkDigest(info, digest)
}

// failed reports whether the follower has ended with an error.
func (w *follower) failed() bool {
	select {
	case <-w.done:
		return w.verdict.err != nil
	default:
		return false
	}
}

// wait returns the verdict when the goroutine has ended.
func (w *follower) wait() verdict {
	<-w.done
	return w.verdict
}
