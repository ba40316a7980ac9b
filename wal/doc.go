// Package wal implements an append-only log of opaque records. The log survives kill -9 and
// power cuts. It reports the exact place of any damage that a failing disk causes.
//
// A [Log] is a directory. [Log.Append] queues records. One goroutine writes and syncs them
// in groups, and reports them durable in order through [Options.OnDurable].
//
// After a restart, [Open] returns every record that was ever reported durable, in order.
// Some records that were queued after them may follow. Open never returns a record that was
// not appended, one with a changed bit, or one out of order.
//
//	l, report, err := wal.Open(dir, wal.Options{OnDurable: acks, OnFail: stop}, replay)
//	if errors.Is(err, wal.ErrNoLog) {
//		l, err = wal.Create(dir, id, state, o)
//	}
//	...
//	l.Append([]wal.Record{{Type: wal.TypeState, Payload: promise}, {Type: wal.TypeData, Tag: slot, Payload: entry}})
//	...                    // OnDurable(2): the records may now be acknowledged
//	l.Roll()               // a snapshot begins: later records go to a new segment
//	l.DropThrough(slot)    // the snapshot is durable: the log may drop the segments that it covers
//
// The examples show these calls, and a durable map that combines a log with package snapshot. Where a
// function takes a file system, nil means the real one.
//
// # Guarantees
//
//   - Records that were reported durable survive any crash of the process or the
//     machine, as long as the disk keeps the data that it confirmed. docs/dev/format.md
//     lists the assumptions.
//   - Damage to durable records is a [*CorruptionError] with the file, record and
//     offset. Open then changes nothing.
//   - Open truncates an end that a power cut tore, quarantines the removed bytes and
//     reports them. It also truncates an end with damage that a power cut cannot
//     cause. The log is then [Report.Suspect] until [Repair] accepts it.
//   - The first failed write or sync ends the log. It calls [Options.OnFail] once
//     and reports nothing durable afterwards. It never repeats a sync.
//
// # Duties of the caller
//
// The caller gives records their meaning, and decides how to treat a suspect or damaged
// log. The caller also locks the directory against a second process and watches the free
// space. The log does not bound the memory of queued records: the caller must wait for
// OnDurable now and then.
//
// # Implementation
//
// github.com/tidwall/wal stores the bytes. Each segment of this log is a small tidwall/wal
// log of its own:
//
//	dir/MANIFEST                                   names the first and the newest segment
//	dir/00000000000000000001/00000000000000000001  segment 1, a tidwall/wal log of one file
//	dir/00000000000000000002/00000000000000000001  segment 2, the tail
//	dir/00000000000000000003/00000000000000000001  segment 3, prepared in advance
//
// tidwall/wal has no checksums, does not sync directories, cannot open a torn file and
// stays usable after a failed write. This package therefore adds:
//
//   - frames with checksums, one for each entry (frame.go)
//   - a check of every file before tidwall/wal opens it (scan.go)
//   - creation and removal of whole directories (manifest.go, keeper.go)
//   - an end to all use of tidwall/wal after an error (writer.go)
//   - preallocated files, which make syncs cheaper (segment.go)
//
// All other file operations go through [Options.FS].
//
// Each log has two goroutines. The writer owns the tail and calls the callbacks. The keeper
// prepares the next segment and closes old ones. Create and Open start both, and Close
// waits for their end.
package wal
