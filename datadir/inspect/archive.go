package inspect

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"diskv/datadir/archive"
	"diskv/paxos"
	"diskv/wal"
)

// Archive is the archived history of a group. It reads like a [Directory].
type Archive struct {
	*archive.History
	ctx context.Context // of the one command that reads it
}

// IsArchive reports whether a location names an archive or a history in one.
func IsArchive(location string) bool {
	entries, _ := os.ReadDir(location)
	has := func(match func(name string) bool) bool {
		return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return match(e.Name()) })
	}
	return !has(func(name string) bool { return name == "IDENTITY" }) &&
		(strings.Contains(location, "://") || archive.IsHistory(location) || has(archive.IsHistory))
}

// OutlineArchive lists the only history at a location, in little memory. See [archive.Outlines].
func OutlineArchive(ctx context.Context, location string) (*Archive, error) {
	all, err := archive.Outlines(ctx, location)
	if err != nil {
		return nil, err
	}
	h, err := archive.Only(location, all)
	return &Archive{h, ctx}, err
}

// archiveFault converts damage to a *Fault.
func archiveFault(err error) error {
	if d, ok := errors.AsType[*archive.Damage](err); ok {
		return &Fault{File: d.File, Offset: d.Offset, Reason: d.Reason, Remedy: archive.Remedy}
	}
	return err
}

// scan presents the entries of the chosen segments as frames of a log, in which each entry commits itself.
func (a *Archive) scan(choose func(archive.Object) bool, progress Progress, visit func(frame) error) error {
	return archiveFault(a.EntriesOf(a.ctx, choose, archive.Progress(progress), func(e archive.Entry) error {
		slot := uint64(e.Slot)
		payload := append(paxos.AppendEntryHead(binary.LittleEndian.AppendUint64(nil, slot), e.Entry), e.Value...)
		return visit(frame{Record: wal.Record{Type: wal.TypeData, Index: slot, Tag: slot, Payload: payload}})
	}))
}

// Dump is like the function [Dump]. It reads only the segments within the bounds of the filter.
func (a *Archive) Dump(f Filter, progress Progress, visit func(*Record) error) error {
	outside := func(s archive.Object) bool {
		return uint64(s.Last.Slot) < f.FirstSlot || f.LastSlot != 0 && uint64(s.First.Slot) > f.LastSlot ||
			s.Last.Time.Before(f.Since) || !f.Until.IsZero() && s.First.Time.Sub(f.Until) > time.Millisecond
	}
	return a.scan(func(s archive.Object) bool { return !outside(s) }, progress, newDumper(f, visit).frame)
}

// Stat is like [Directory.Stat].
func (a *Archive) Stat(progress Progress) (*Stats, error) {
	all := func(archive.Object) bool { return true }
	return statsOf(func(visit func(frame) error) error { return a.scan(all, progress, visit) })
}

// Replay is like [Directory.Replay]. An archive holds only chosen entries.
func (a *Archive) Replay(to Target, progress Progress) (*Replayed, error) {
	if len(to.Snapshots) > 0 {
		return nil, errors.New("an archive has its own snapshots: omit --snapshot")
	}
	s, err := a.History.Replay(a.ctx, archive.Target{Slot: paxos.Slot(to.Slot), Time: to.Time}, archive.Progress(progress))
	if err != nil {
		return nil, archiveFault(err)
	}
	r := &Replayed{Base: s.Base, BaseSlot: uint64(s.BaseSlot), Notes: s.Notes, id: s.Identity(s.Members), level: s.Header.Level}
	r.take(s.Machine, uint64(s.Header.Slot), s.Header.LogTime, s.Header.WallOffset)
	return r, nil
}

// Verify is like the function [Verify]. The gaps that a snapshot has ended are notes.
func (a *Archive) Verify(progress Progress) (*Check, error) {
	last := uint64(a.End().Slot)
	c := &Check{Dir: a.Location(), Verdict: OK, Notes: []string{}, Snapshots: len(a.Snapshots), LastSlot: last, Commit: last}
	if c.Snapshots > 0 {
		c.SnapshotSlot = uint64(a.Snapshots[c.Snapshots-1].Last.Slot)
	}
	for _, s := range a.Segments {
		c.Records += uint64(s.Last.Slot - s.First.Slot + 1)
	}
	if len(a.Spans()) > 1 || a.Newest() != a.End() {
		c.note("the history has gaps: diskvlog info shows them")
	}
	err := archiveFault(a.History.Verify(a.ctx, archive.Progress(progress)))
	if e, ok := errors.AsType[*archive.Incomplete](err); ok {
		err = &Fault{File: e.Location, Reason: e.Reason, Remedy: e.Remedy}
	}
	if f, ok := faultOf(err); ok {
		c.Verdict, c.Fault, err = Damaged, f, nil
	}
	return c, err
}
