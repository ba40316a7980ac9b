package datadir

import (
	"fmt"
	"path/filepath"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// After a mass deletion the log keeps segments that a snapshot covers, for an undo. It also keeps them for an absent member.
// Damage in them costs no data, but a start could not tell: the damage hides which slots they hold. So the directory
// notes the first segment that the state needs, and a start sets the earlier ones aside if it must.

// heldFile has one line, and a checksum. Every release tolerates a name with this prefix.
const (
	heldFile   = "IDENTITY.held"
	heldFormat = "log %x needs segment %d after snapshot %d\n"
)

// heldNote says that the snapshot of a slot covers all segments of a log before the first needed one.
type heldNote struct{ log, segment, slot uint64 }

func (h heldNote) encode() []byte {
	return seal(fmt.Appendf(nil, heldFormat, h.log, h.segment, h.slot))
}

func decodeHeld(content []byte) (h heldNote, err error) {
	text, err := unseal(content)
	if err == nil {
		_, err = fmt.Sscanf(string(text), heldFormat, &h.log, &h.segment, &h.slot)
	}
	return h, err
}

// NoteHeld records that the log has its entries up to the slot of a durable snapshot only for an undo.
func (d *Dir) NoteHeld(log *wal.Log, covered paxos.Slot) error {
	h := heldNote{log: d.Identity().LogID, segment: log.FirstAbove(uint64(covered)), slot: uint64(covered)}
	if err := vfs.WriteFile(d.fs, filepath.Join(d.o.Path, heldFile), h.encode()); err != nil || log.Bytes() < leastSummarized {
		return err
	}
	return vfs.WriteFile(d.fs, filepath.Join(d.o.Path, summaryFile), log.Summary())
}

const (
	// summaryFile has the summary of a log with such segments, so that a start need not read them.
	summaryFile = "IDENTITY.segments"
	// leastSummarized is the size of the log from which that pays, in bytes.
	leastSummarized = 32 << 20
)

// replayOptions returns the options with which the log passes over the segments that the snapshot in r covers.
func (d *Dir) replayOptions(r *replica.Replica, loaded paxos.Slot) wal.Options {
	o := d.logOptions()
	o.Summary, _ = vfs.ReadFile(d.fs, filepath.Join(d.o.Path, summaryFile)) // without it the log reads all segments
	o.Covered = uint64(loaded)
	o.OnSkip = func(first uint64, bytes int64) {
		_ = r.Replay(replica.Record{Kind: replica.RecordUnread, Slot: paxos.Slot(first), Unread: bytes}) // this kind never fails
	}
	return o
}

// spare returns the first needed segment and the newest snapshot, if the state needs no earlier segment and
// the later ones are whole.
func spare(fsys vfs.FS, dir string, log uint64) (segment, slot uint64, ok bool) {
	d := newDir(Options{Path: dir, FS: fsys})
	content, _ := vfs.ReadFile(d.fs, filepath.Join(dir, heldFile)) // without the note the damage counts
	h, err := decodeHeld(content)
	if err != nil || h.log != log {
		return 0, 0, false
	}
	newest, _, _ := snapshot.Newest(d.fs, d.snapshotPath()) // without one its slot is 0
	return h.segment, newest.Header.Slot, newest.Header.Slot >= h.slot && wal.WholeFrom(d.fs, d.LogPath(), h.segment)
}

// OnlyUndoDamaged reports whether a start repairs the damaged log of a directory, because the damage
// lies in the part that serves only an undo.
func OnlyUndoDamaged(dir string) bool {
	id, _ := ReadIdentity(nil, dir)
	_, _, ok := spare(nil, dir, id.LogID)
	return ok
}

// giveUpHeld quarantines the files that serve only an undo, and reports whether that has removed the
// damage of the log.
func (d *Dir) giveUpHeld(damaged error) bool {
	segment, slot, ok := spare(d.fs, d.o.Path, d.id.LogID)
	if !ok {
		return false
	}
	to, err := d.newQuarantine(damaged.Error())
	if err == nil {
		err = d.setAsideSnapshots(slot, filepath.Join(to, "snapshot"))
	}
	if err == nil {
		err = wal.SetAside(d.fs, d.LogPath(), segment, filepath.Join(to, "wal"))
	}
	if err != nil {
		d.o.Logger.Warn("the damaged part of the log could not be set aside", "error", err)
		return false
	}
	d.o.Logger.Error("old log is damaged, and is no longer kept for an undo or for an absent member; no data is lost: check the disk", "quarantine", to)
	return true
}

// setAsideSnapshots ends the holds, and moves the snapshots below a slot to another directory.
func (d *Dir) setAsideSnapshots(below uint64, to string) error {
	slots, err := snapshot.List(d.fs, d.snapshotPath())
	if err == nil {
		err = vfs.MkdirAll(d.fs, to)
	}
	for _, slot := range slots {
		if err == nil && slot < below {
			err = d.values.setAside(snapshot.Path(d.snapshotPath(), slot), to)
		}
	}
	if err != nil {
		return err
	}
	return d.StoreHolds(nil)
}
