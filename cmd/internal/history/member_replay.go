package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"diskv/datadir"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// memberReplay follows the log of a member.
type memberReplay struct {
	member  *member
	machine datadir.Machine
	player  *replica.Player
	log     *datadir.ChosenLog
	cursor  *wal.Cursor
	date    time.Time // of the last entry
	// forecast counts the applied slots for the memory guard.
	forecast func(slots int64)
	err      error // that has ended the replay for good
}

func (r *memberReplay) store() *kv.Store { return r.machine.(datadir.Store).Store }

func (r *memberReplay) last() Point { return Point{uint64(r.player.Header().Slot), r.date} }

func (r *memberReplay) advance(_ context.Context, next func(entry) error) error {
	m := r.member
	if r.err != nil {
		return r.err
	}
	applied, err := m.applied()
	if err != nil {
		return err
	}
	err = r.cursor.Read(func(rec wal.Record) error {
		if err := r.log.Add(rec); err != nil {
			return r.endAtGap(err)
		}
		return r.apply(false, next)
	})
	if errors.Is(err, wal.ErrDropped) {
		return r.endAtGap(wal.ErrDropped)
	}
	if err != nil {
		return err
	}
	_ = r.log.Commit(applied)                // a member that has just installed a snapshot is ahead of its log
	if err := m.readIdentity(); err != nil { // a single node may have got peers
		return err
	}
	if m.id.Alone() {
		r.log.AcceptAll()
	}
	if err := r.apply(false, next); err != nil || !m.Unconfirmed {
		return err
	}
	r.log.AcceptAll()
	return r.apply(true, next)
}

func (r *memberReplay) endAtGap(reason error) error {
	r.err = fmt.Errorf("%s: %w after slot %d (%w)", r.member.location, ErrGap, r.last().Slot, reason)
	return r.err
}

// apply applies the entries that the log has released.
func (r *memberReplay) apply(unconfirmed bool, next func(entry) error) error {
	for e := range r.log.Take {
		date := dateOf(e, r.date)
		r.err = next(entry{date, unconfirmed})
		if r.err == nil {
			r.date = date
			r.err = r.play(e)
		}
		if r.err != nil {
			return r.err
		}
	}
	return nil
}

func (r *memberReplay) play(e paxos.Entry) error {
	if err := r.player.Apply(e); err != nil {
		return fmt.Errorf("%s, slot %d: %w", r.member.location, e.Slot, err)
	}
	r.forecast(1)
	own := r.player.Header()
	if saved, ok := r.member.snapshots[e.Slot]; ok && saved.Position().Contradicts(own.Position()) {
		return fmt.Errorf("%s: the log does not lead to the snapshot of slot %d: use another member, or the archive", r.member.location, e.Slot)
	}
	return datadir.Relieve(r.machine)
}
