package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"diskv/internal/release"
	"diskv/replica"
)

// maxRelistings limits the repetitions of Verify.
const maxRelistings = 2

// Verify proves that every moment of every span can be restored, and that no segment is
// missing. A leader may prune the history meanwhile. So if a listed object is gone, Verify
// renews the listing in h, and starts again.
func (h *History) Verify(ctx context.Context, progress Progress) error {
	for try := 0; ; try++ {
		err := h.verifyListed(ctx, progress)
		if !errors.Is(err, fs.ErrNotExist) || try == maxRelistings {
			return err
		}
		open := Open
		if h.outlined {
			open = outline
		}
		now, err := open(ctx, h.store, h.ID)
		if err == nil {
			err = now.checkEnd(ctx)
		}
		if err != nil {
			return err
		}
		now.readLike(h)
		*h = *now
	}
}

// verifyListed loads each snapshot, and replays the entries up to the next one.
func (h *History) verifyListed(ctx context.Context, progress Progress) error {
	incomplete := h.checkNewest()
	if _, err := h.spanOf(Target{Slot: h.End().Slot}); err != nil {
		return cmp.Or(incomplete, err)
	}
	m, bases := &meter{total: h.Bytes(), progress: progress}, h.bases()
	for i, base := range bases {
		next := Object{Last: h.Newest()}
		if i+1 < len(bases) {
			next = bases[i+1]
		}
		to := Target{Slot: next.Last.Slot}
		chain, reached := h.chainTo(base, to)
		s, err := h.replayFrom(ctx, base, chain, to, m)
		if err != nil {
			return err
		}
		// Release 0.1 records no gaps.
		if !reached && incomplete == nil && s.Header.Level >= release.RecordedGaps {
			incomplete = h.checkLog(s.Header.Slot, to.Slot)
		}
		if err := s.checkSnapshot(ctx, next); err != nil {
			return err
		}
	}
	if incomplete != nil {
		return incomplete
	}
	if err := h.verifyMarks(ctx); err != nil {
		return err
	}
	return h.verifyCoverage(ctx)
}

// checkSnapshot settles the mismatches of a state, and compares it with the snapshot of its slot.
func (s *State) checkSnapshot(ctx context.Context, o Object) error {
	recorded := replica.Position{Slot: o.Last.Slot, Digest: o.digest}
	wrong := recorded.Contradicts(s.Header.Position())
	if wrong {
		if err := s.compare(ctx, recorded, o); err != nil {
			return err
		}
	}
	if err := s.settle(ctx); err != nil || !wrong {
		return err
	}
	return &Damage{File: s.history.file(o), Reason: "it has the state of a member that differed from the group: delete it"}
}
