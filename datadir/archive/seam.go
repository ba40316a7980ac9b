package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/replica"
)

// seam describes how the entries of a member fit the head of the archive. Only a joined or
// covered seam lets the head advance. So a fault stays visible to the next leader until a
// snapshot has mended it.
type seam uint8

const (
	unread seam = iota
	// joined: the member had the digest of the head, or the archive is empty.
	joined
	// unchecked: the member does not know its digest at the head.
	unchecked
	// diverged: the archive has the member's log with another digest. One of the states was wrong.
	diverged
	// covered: the seam was unchecked or diverged, and the member has since stored a snapshot.
	covered
	// foreign: the archive has another log, from another group with this id.
	foreign
)

func (s seam) needsSnapshot() bool { return s == unchecked || s == diverged }

// adoptionTime is the time in which a new leader may still have to apply slots that its predecessor has archived.
const adoptionTime = 5 * time.Second

// adopt compares the head with the member's log, and releases the entries that others have
// archived. It reports whether the head is ahead of the member.
func (w *Writer) adopt(ctx context.Context, id ID, head replica.Position) (ahead bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := &w.backlog
	switch own := b.entry(head.Slot); {
	case head.Digest == 0:
		w.seam = joined
	case head == w.head && w.seam == covered:
	case own.After.Slot != head.Slot || own.After.Digest == 0:
		if w.seam != foreign && (head.Slot > b.archived || w.seam == unread || w.seam == diverged) {
			w.seam = unchecked
		}
	case !own.After.Contradicts(head):
		w.seam = joined
	case w.seam != diverged && w.seam != foreign: // a contradiction lasts, and so does its cause
		w.mu.Unlock()
		found, err := w.explain(ctx, id, head, own)
		w.mu.Lock()
		if err != nil {
			return false, err
		}
		w.seam = found
	}
	if head.Slot < w.head.Slot {
		w.upkeep.headReceded = true
		w.upkeep.hasten() // other objects may be gone too
	}
	w.head, ahead = head, head.Slot > b.last()
	if w.seam == foreign || ahead && w.role == leading && time.Since(w.roleAt) >= adoptionTime {
		return ahead, fmt.Errorf("%v has a slot %d that this member has not applied: if that lasts, a copy of this group wrote it: give another --archive",
			w.o.Store.Sub(id.String()), head.Slot)
	}
	if !ahead || w.role == following {
		b.release(head.Slot)
	}
	return ahead, nil
}

// explain tells a wrong state from another group, for a head that contradicts the member's
// entry. A wrong state changes only digests, and another group has other dates and values.
func (w *Writer) explain(ctx context.Context, id ID, head replica.Position, own Entry) (seam, error) {
	h, err := openAt(ctx, w.o.Store, id, head.Slot)
	if err != nil {
		return unread, err
	}
	objects := slices.Concat(h.Segments, h.Snapshots)
	i := slices.IndexFunc(objects, func(o Object) bool { return o.Last.Slot == head.Slot && o.digest == head.Digest })
	if i < 0 || !objects[i].Last.Time.Equal(pointOf(own.After).Time) {
		return foreign, nil
	}
	if !objects[i].isSegment() {
		return diverged, nil
	}
	same, err := h.endsWith(ctx, objects[i], own)
	switch {
	case errors.As(err, new(*Damage)):
		return diverged, nil
	case err != nil:
		return unread, err
	case !same:
		return foreign, nil
	}
	return diverged, nil
}

// endsWith reports whether a segment ends with an entry, apart from its digest. It needs no private key.
func (h *History) endsWith(ctx context.Context, o Object, own Entry) (bool, error) {
	if o.keyID != 0 {
		note, err := h.checkEnvelope(ctx, o, &meter{})
		return own.fitsNote(note), err
	}
	s, err := h.segment(ctx, o, &meter{})
	if err != nil {
		return false, err
	}
	last := s.entries[len(s.entries)-1]
	return last.After.Date == own.After.Date && (own.Value == nil || bytes.Equal(last.Value, own.Value)), nil
}

// distrusts reports whether the member must not rely on the snapshots in the archive.
func (w *Writer) distrusts() bool {
	return w.seam.needsSnapshot() || !w.differs && w.suspect > w.settled && w.suspect >= w.snapshotSlot
}

// The reasons why the newest moment may not be restorable although the store works.
var (
	errDiffers  = errors.New("the state of this member differs from that of others, so its newest moments may not be restorable: see docs/troubleshooting.md#members-that-differ")
	errDiverged = errors.New("the state of a member was wrong, so the newest moments may not be restorable: wait for the leader's next snapshot")
	errExposed  = errors.New("the newest moments cannot be restored yet: wait for the leader's next snapshot")
)

// unrestorable returns one of these reasons, or nil.
func (w *Writer) unrestorable() error {
	switch {
	case w.differs:
		return errDiffers
	case w.seam == diverged:
		return errDiverged
	case w.role != leading:
		return nil
	case w.seam == unchecked || !w.upkeep.exposedAt.IsZero():
		return errExposed
	case w.distrusts():
		return errDiverged
	}
	return nil
}
