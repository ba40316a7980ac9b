package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"diskv/datadir"
	"diskv/kv"
	"diskv/paxos"
)

// Preview describes a restore without building its state. So it fits beside a running member, and an operator learns of a
// wrong key or moment before he stops the group.
type Preview struct {
	Point
	Members int
	// SnapshotBytes and LogBytes are the uncompressed sizes of what leads to the moment.
	SnapshotBytes, LogBytes int64
	// UsersSlot is the slot from which the restore would take the users.
	UsersSlot paxos.Slot
	// Doubt is as in [Present].
	Doubt error
	// HasUsers means that a snapshot has users. A preview does not see those that only the log has.
	HasUsers bool
	Warnings []string
}

// Preview decrypts and checks each object that the restore of a moment needs. usersAt is the slot of [History.Present].
func (h *History) Preview(ctx context.Context, to Target, usersAt paxos.Slot, progress Progress) (*Preview, error) {
	p, err := h.preview(ctx, to, progress)
	if err != nil {
		return nil, err
	}
	p.UsersSlot = cmp.Or(usersAt, h.End().Slot)
	if p.UsersSlot < p.Slot {
		return nil, fmt.Errorf("--users-at %d is before the restored slot %d: give that slot or a later one", usersAt, p.Slot)
	}
	if usersAt == 0 {
		p.Doubt = h.Outdated()
	}
	if p.UsersSlot == p.Slot {
		return p, nil
	}
	present, err := h.preview(ctx, Target{Slot: p.UsersSlot}, progress)
	sound, isSound := soundAfter(err, Target{Slot: p.Slot})
	switch {
	case err == nil:
		p.HasUsers = present.HasUsers
	case isSound && usersAt == 0:
		p.UsersSlot = sound
		p.Doubt = errLacksNewest
	case usersAt != 0:
		return nil, fmt.Errorf("--users-at %d: %w", usersAt, err)
	case ctx.Err() != nil:
		return nil, err
	case errors.As(err, new(storeFailure)):
		return nil, usersUnread(err)
	default:
		p.UsersSlot = p.Slot
		p.Doubt = err
	}
	return p, nil
}

// preview takes the same way to a moment as [History.Replay].
func (h *History) preview(ctx context.Context, to Target, progress Progress) (*Preview, error) {
	return widely(ctx, h, to, func() (*Preview, error) { return h.previewListed(ctx, to, progress) })
}

func (h *History) previewListed(ctx context.Context, to Target, progress Progress) (*Preview, error) {
	span, err := h.resolve(&to)
	if err != nil {
		return nil, err
	}
	var damage error
	for base, chain := range h.ways(span, to) {
		m := &meter{total: base.Size + sizeOf(chain), progress: progress}
		p, counter := &Preview{Point: base.Last}, new(State)
		err := asDamage(p.readSnapshot(ctx, h, base, m, counter))
		if errors.As(err, new(*Damage)) {
			damage = cmp.Or(damage, err)
			continue
		}
		if err == nil {
			err = p.readLog(h.fetch(ctx, chain, toward(base.Last.Slot, to), m), to, counter)
			err = withWayOut(err, p.Point)
		}
		p.Members = counter.Members
		return p, err
	}
	return nil, cmp.Or(damage, h.datesWentBack())
}

// readSnapshot reads a base. counter is a state without a machine, which follows the members.
func (p *Preview) readSnapshot(ctx context.Context, h *History, base Object, m *meter, counter *State) error {
	if base.Last.Slot == 0 {
		return nil
	}
	r, err := h.open(ctx, base, m)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	hard, err := paxos.DecodeHardState(r.Header().State)
	if err != nil {
		return err
	}
	counter.Members, counter.membership = datadir.Members(hard), hard.Members
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		p.SnapshotBytes += int64(len(record))
		p.HasUsers = p.HasUsers || h.Service != paxos.ServiceShardmaster && kv.IsUsersRecord(record)
	}
}

func (p *Preview) readLog(segments iter.Seq[*download], to Target, counter *State) error {
	for d := range segments {
		if d.err != nil {
			return d.err
		}
		if counter.membership == nil {
			counter.Members = d.members
		}
		for _, e := range d.entries {
			if e.Slot <= p.Slot {
				continue
			}
			if to.excludes(e.Slot, time.Unix(0, e.After.Date)) {
				return nil
			}
			p.Point = pointOf(e.After)
			p.LogBytes += int64(len(e.Value))
			counter.followMembers(&e.Entry)
		}
	}
	return nil
}
