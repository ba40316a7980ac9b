package wal

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"diskv/internal/sys/vfs"
)

const (
	defaultSegmentBytes = 3 << 20
	// maxWrite bounds the bytes of one write and sync, unless a single Append has more. A
	// larger batch would increase latency, and the buffers of the tail.
	maxWrite = 1 << 20
	// defaultIdle is the idle time before the writer adds a sync mark. It is much longer
	// than the pause of a client that waits for each reply, so such a client never pays for
	// a mark.
	defaultIdle = 25 * time.Millisecond
	// defaultRest is the idle time before the writer truncates files to their frames.
	// Preallocation then costs the next batch a fraction of a millisecond.
	defaultRest = 250 * time.Millisecond
)

// Options configures a log. The zero value is usable, but without OnFail the caller learns
// of a full disk only from Close.
//
// One goroutine of the log calls the functions, one at a time. They must return soon, since
// nothing is written meanwhile. They may call Append, but not Close.
type Options struct {
	// FS is the file system of the log. Nil means the real one.
	FS vfs.FS
	// SegmentBytes is the size above which a new segment follows the tail. It also bounds
	// the preallocated size of a file. The log holds the tail in memory, so small segments
	// are fast. 0 means 3 MiB.
	SegmentBytes int64
	// Quarantine is the directory for bytes that Open truncates. Open creates it on demand.
	// Empty means "quarantine" in the log's directory.
	Quarantine string
	// Guard, unless nil, runs before the log creates, renames or removes a file. Its error
	// prevents that, for example because another directory has taken the path. Unlike the
	// other functions, several goroutines call it.
	Guard func() error
	// OnDurable reports that every record up to and including index is durable. The index
	// never decreases.
	OnDurable func(index uint64)
	// OnFail receives the first failed write or sync. It is called at most once, and
	// nothing is written or reported afterwards.
	OnFail func(err error)
	// OnSync reports the duration of each write and sync of records, and the number of
	// records and bytes in it.
	OnSync func(d time.Duration, records, bytes int)
	// Summary is an earlier result of [Log.Summary], or nil. With it, Open neither reads nor replays the first segments
	// whose tags are all below Covered. They stay in the log, and only Read and a [Checker] find their damage.
	Summary []byte
	Covered uint64
	// OnSkip reports each of these segments before the replay, with the tag of its first Data record, or 0.
	OnSkip func(firstTag uint64, bytes int64)
	// Logger gets a line when a segment begins or is dropped and when Open truncates the
	// log. Nil means silence.
	Logger *slog.Logger

	grows bool          // disables preallocation
	idle  time.Duration // idle time before a sync mark
	rest  time.Duration // idle time before files lose their preallocated bytes
}

// withDefaults returns o with defaults in its empty fields.
func (o Options) withDefaults(dir string) (Options, error) {
	o.SegmentBytes = cmp.Or(o.SegmentBytes, defaultSegmentBytes)
	if o.SegmentBytes < 0 || o.SegmentBytes > MaxSegmentBytes {
		return o, fmt.Errorf("segment size of %d bytes: must be between 1 and %d", o.SegmentBytes, MaxSegmentBytes)
	}
	o.Quarantine = cmp.Or(o.Quarantine, filepath.Join(dir, "quarantine"))
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.idle, o.rest = cmp.Or(o.idle, defaultIdle), cmp.Or(o.rest, defaultRest)
	o.FS = cmp.Or(o.FS, vfs.OS)
	if guard := o.Guard; guard != nil {
		o.FS = vfs.Hook(func(op *vfs.Op) error {
			if op.Kind&(vfs.OpCreate|vfs.OpMkdir|vfs.OpRename|vfs.OpRemove) == 0 {
				return nil
			}
			return guard()
		}).FS(o.FS)
	}
	if o.OnDurable == nil {
		o.OnDurable = func(uint64) {}
	}
	if o.OnFail == nil {
		o.OnFail = func(error) {}
	}
	if o.OnSync == nil {
		o.OnSync = func(time.Duration, int, int) {}
	}
	return o, nil
}
