package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// Target is a point in the history of a group.
type Target struct {
	// Slot is the last slot to apply. 0 selects the moment by Time.
	Slot uint64
	// Time excludes all batches that a leader proposed later. If Slot and Time are zero,
	// Replay applies everything that it can read.
	Time time.Time
	// Accepted includes accepted entries that the member does not know as chosen. They may
	// have been acknowledged, or may never be chosen.
	Accepted bool
	// Snapshots are additional snapshot files from which Replay may start.
	Snapshots []string
	// interrupted, if not nil, ends the replay by returning an error.
	interrupted func() error
}

// Replayed is the state of a group at a moment.
type Replayed struct {
	Slot uint64    `json:"slot"`
	Time time.Time `json:"time"` // date of the slot
	// Base is the snapshot from which Replay started, and BaseSlot its slot. They are empty
	// and 0 without a snapshot.
	Base     string `json:"base,omitempty"`
	BaseSlot uint64 `json:"base_slot"`
	Keys     int    `json:"keys"`
	Sessions int    `json:"sessions"`
	// Undecided is the number of applied slots that are not known as chosen.
	Undecided int `json:"undecided"`
	// Damage is the fault at which the readable part of the log ends. It is set only if the
	// caller asked for everything readable.
	Damage *Fault `json:"damage,omitempty"`
	// Notes are additional remarks for the operator.
	Notes []string `json:"notes,omitempty"`

	id    replica.Identity
	state paxos.HardState
	level release.Level
	image stateImage
	// machine has the state of the image.
	machine replica.StateMachine
	// logTime is that of the slot, in ns.
	logTime int64
}

// wallOffset is wall time minus log time, in ns.
func (r *Replayed) wallOffset() int64 { return r.Time.UnixNano() - r.logTime }

// stateImage is the state of a service.
type stateImage interface {
	Records(add func([]byte) error) error
	Config() uint64
}

// Replay returns the state at a moment. It loads the newest snapshot up to that moment and
// applies the log with the code of a replica. It needs memory for all the data that a member keeps there.
//
// If the directory does not cover the moment, the error describes the covered range.
func (d *Directory) Replay(to Target, progress Progress) (*Replayed, error) {
	if !d.Identity.HasData() {
		return nil, fmt.Errorf("%s has no log: its member has not formed a group, or has just lost its disk", d.Path)
	}
	for try := 0; ; try++ {
		before := fingerprint(d.walPath())
		r, err := d.replayOnce(to, progress)
		// diskvd may have dropped segments or snapshots meanwhile.
		if err == nil || try == rereads || fingerprintAfterFault(d.walPath(), before) == before {
			return r, d.explainError(err)
		}
	}
}

func (d *Directory) replayOnce(to Target, progress Progress) (*Replayed, error) {
	bases, first, err := d.bases(to) // first: the reason against the newest snapshot
	if err != nil {
		return nil, err
	}
	for _, base := range bases {
		r, err := d.replayFrom(base, to, progress)
		if err == nil {
			return r, nil
		}
		first = cmp.Or(first, err)
		if !errors.Is(err, errGap) && !errors.Is(err, errNoBase) {
			break
		}
	}
	return nil, first
}

// errGap reports a gap between a snapshot and the log. errNoBase reports an unreadable
// snapshot.
var (
	errGap    = errors.New("the log does not continue the snapshot")
	errNoBase = errors.New("the snapshot cannot be used")
)

// bases returns the snapshots up to a moment, newest first, and finally an empty Info for a
// start without a snapshot. broken is the error of an unreadable snapshot.
func (d *Directory) bases(to Target) (all []snapshot.Info, broken, err error) {
	slots, err := snapshot.List(vfs.OS, d.snapshotPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	files := slices.Clone(to.Snapshots)
	for _, slot := range slots {
		files = append(files, snapshot.Path(d.snapshotPath(), slot))
	}
	for i, file := range files {
		r, err := openSnapshot(file)
		switch {
		case err == nil:
		case i < len(to.Snapshots):
			return nil, nil, err
		case errors.Is(err, fs.ErrNotExist): // dropped meanwhile
			continue
		default: // an older one may work
			broken = err
			continue
		}
		info := r.Info()
		_ = r.Close()
		if err := d.checkHeader(info); err != nil {
			return nil, nil, err
		}
		if h := info.Header; !to.excludes(h.Slot, h.LogTime+h.WallOffset) {
			all = append(all, info)
		}
	}
	slices.SortStableFunc(all, func(a, b snapshot.Info) int { return cmp.Compare(b.Header.Slot, a.Header.Slot) })
	return append(all, snapshot.Info{}), broken, nil
}

func (m *Target) interruption() error {
	if m.interrupted == nil {
		return nil
	}
	return m.interrupted()
}

// end reports whether the moment includes everything readable.
func (m *Target) end() bool { return m.Slot == 0 && m.Time.IsZero() }

// excludes reports whether a slot with the given date, in ns, is after the moment.
func (m *Target) excludes(slot uint64, date int64) bool {
	if m.Slot != 0 {
		return slot > m.Slot
	}
	return !m.end() && date > m.Time.UnixNano()
}

// replayFrom replays the log on a snapshot, or on an empty state.
func (d *Directory) replayFrom(base snapshot.Info, to Target, progress Progress) (*Replayed, error) {
	machine, err := d.restore(base, progress, to.interruption)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", base.Path, errNoBase, err)
	}
	p, err := newPlayback(machine, datadir.ReplicaHeader(base.Header), to)
	if err != nil {
		return nil, err
	}
	r := &Replayed{id: d.Identity, Base: base.Path, BaseSlot: base.Header.Slot}
	if base.Header.Slot > 0 {
		r.state, _ = paxos.DecodeHardState(base.Header.State) // bases has checked it
	}
	members, changed := r.state.Members, changes{}
	report, _, err := scanLog(d.walPath(), progress, func(f frame) error {
		if f.Type == wal.TypeMark {
			return nil
		}
		if p.done() {
			return errStopScan
		}
		if err := to.interruption(); err != nil {
			return err
		}
		if f.Type != wal.TypeData {
			if h, err := paxos.DecodeHardState(f.Payload); err == nil {
				r.state = h
			}
		} else if e, err := replica.ReadEntry(f.toReplica()); err == nil {
			changed.take(&e.Entry)
		}
		if err := p.add(f.Record); errors.Is(err, release.ErrOther) {
			return fmt.Errorf("record %d: %w", f.Index, err)
		} else if err != nil {
			return fmt.Errorf("record %d: %w: %w", f.Index, errGap, err)
		}
		return nil
	})
	if errors.Is(err, errStopScan) || isNoLog(err) && !d.Identity.HasLog() && base.Path != "" {
		err = nil
	}
	if report.Unlisted {
		r.Notes = append(r.Notes, "MANIFEST is missing or damaged: all segments were read, but nothing proves that the log ends there")
		err = nil
	}
	if err == nil && report.Suspect {
		r.Notes = append(r.Notes, "the end of the log is suspect: the last acknowledged writes may be missing")
	}
	if alone := d.Identity.Alone(); !p.done() && (to.Accepted || alone) && !errors.Is(err, errGap) {
		decided := p.slot()
		p.log.AcceptAll()
		if err := p.advance(); err != nil {
			return nil, err
		}
		if !alone { // a single member has chosen everything that it holds
			r.Undecided = int(p.slot() - decided)
		}
	}
	if err := cmp.Or(p.failure, datadir.Relieve(machine)); err != nil {
		return nil, valueFault(err, d.snapshotPath())
	}
	h := p.player.Header()
	if last := p.log.Last(); err == nil && to.end() && last > h.Slot && h.Slot > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("the member holds slots up to %d, but those after slot %d are not known to be chosen: --accepted applies them too", last, h.Slot))
	}
	if f, damaged := faultOf(err); damaged && to.end() && h.Slot > 0 && !errors.Is(err, wal.ErrStray) {
		r.Damage, err = d.explain(f), nil
	}
	if !p.done() && (to.Slot != 0 || err != nil) || h.Slot == 0 || !to.Time.IsZero() && h.LogTime == 0 { // only a batch has a date
		return nil, d.outside(p, to, err)
	}
	r.level, r.state.Members = h.Level, changed.follow(members, h.Slot)
	r.take(machine, p.slot(), h.LogTime, h.WallOffset)
	return r, nil
}

// outside returns the reason why Replay did not reach a moment.
func (d *Directory) outside(p *playback, to Target, err error) error {
	if err == nil {
		what, more := fmt.Sprintf("slot %d", to.Slot), ""
		if to.end() {
			return fmt.Errorf("%s has no slots that are known to be chosen", d.Path)
		} else if to.Slot == 0 {
			what = to.Time.UTC().Format(timeLayout)
		} else if last := uint64(p.log.Last()); last > p.slot() {
			more = fmt.Sprintf("; slots up to %d are accepted but not known to be chosen (--accepted)", last)
		}
		return fmt.Errorf("%s: %s is out of range: %s%s", d.Path, what, d.covers(p.slot()), more)
	}
	if f, ok := faultOf(err); ok {
		f.Remedy = fmt.Sprintf("replay works up to slot %d", p.slot())
		return f
	}
	if errors.Is(err, errGap) {
		return fmt.Errorf("%s: the target is out of range: %s (%w)", d.Path, d.covers(0), err)
	}
	return err
}

// covers describes the range of moments in a directory. upTo is the last slot of a replay,
// or 0 if it is unknown.
func (d *Directory) covers(upTo uint64) string {
	info, err := d.Info(nil)
	if err != nil || info.Log == nil {
		return "its range is unknown"
	}
	upTo = max(upTo, info.Log.Commit)
	from, at, alone := "slot 1", "", ""
	if info.Log.FirstSlot != 1 {
		from = ""
		for _, s := range info.Snapshots {
			switch {
			case s.Problem != "":
			case info.Log.FirstSlot > s.Slot+1: // the slots between them were dropped
				alone += fmt.Sprintf("slot %d (%s), and ", s.Slot, s.Time.Format(timeLayout))
			case from == "":
				from, at = fmt.Sprintf("slot %d", s.Slot), s.Time.Format(" ("+timeLayout+")")
			}
		}
		if from == "" {
			return "the directory covers " + alone + "nothing else: a snapshot is missing"
		}
	}
	until := ""
	if info.Log.LastTime != nil {
		until = info.Log.LastTime.Format(" (" + timeLayout + ")")
	}
	if info.Log.FirstTime != nil && at == "" {
		at = info.Log.FirstTime.Format(" (" + timeLayout + ")")
	}
	return fmt.Sprintf("the directory covers %s%s%s to slot %d%s", alone, from, at, upTo, until)
}

func (r *Replayed) take(machine replica.StateMachine, slot uint64, logTime, wallOffset int64) {
	r.Slot, r.logTime, r.Time = slot, logTime, time.Unix(0, logTime+wallOffset).UTC()
	machine.SetWallOffset(wallOffset)
	r.machine = machine
	r.image = machine.Image().(stateImage)
	if s, ok := machine.(datadir.Store); ok {
		r.Keys, r.Sessions = s.Keys(), s.Sessions()
	}
	// Keep the newest promise, as a replica would at this slot.
	r.state.Commit = paxos.Slot(r.Slot)
}

// restore creates the state machine of the directory, empty or from a snapshot.
func (d *Directory) restore(base snapshot.Info, progress Progress, interruption func() error) (replica.StateMachine, error) {
	if base.Path == "" {
		return datadir.NewMachine(d.Identity.Service, uint64(d.Identity.Group)), nil
	}
	r, err := openSnapshot(base.Path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return d.load(r, progress, interruption)
}
