package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"diskv/paxos"
)

// ErrGap reports that an archive lacks the slot after a state, but has later ones.
var ErrGap = errors.New("the log has a gap")

// Bases returns the moments that [History.Load] takes, oldest first. The zero Point is the empty state before slot 1.
func (h *History) Bases() (all []Point) {
	for _, o := range h.bases() {
		all = append(all, o.Last)
	}
	return all
}

// Load returns the state of one of the bases.
func (h *History) Load(ctx context.Context, slot paxos.Slot, progress Progress) (*State, error) {
	bases := h.bases()
	i := slices.IndexFunc(bases, func(o Object) bool { return o.Last.Slot == slot })
	if i < 0 {
		return nil, fmt.Errorf("%s has no snapshot of slot %d", h.Location(), slot)
	}
	return h.load(ctx, bases[i], &meter{total: bases[i].Size, progress: progress})
}

// Advance lists the history again, and applies its further entries. It calls next before each one, and ends
// with the first error of next. It checks the digests like [History.Replay].
func (s *State) Advance(ctx context.Context, progress Progress, next func(Entry) error) error {
	h, err := outlineFrom(ctx, s.history.store, s.ID, Target{Slot: max(s.Header.Slot, 1)})
	if err != nil {
		return err
	}
	h.readLike(s.history)
	s.history = h
	s.names = nil
	chain := slices.Collect(h.chain(s.Header.Slot))
	var refusal error
	err = s.play(ctx, chain, endless, &meter{total: sizeOf(chain), progress: progress}, func(e Entry) bool {
		refusal = next(e)
		return refusal != nil
	})
	switch {
	case refusal != nil:
		return refusal
	case err != nil:
		return err
	case s.mismatch != nil:
		return s.mismatch
	case slices.ContainsFunc(h.Segments, func(o Object) bool { return o.First.Slot > s.Header.Slot+1 }):
		return fmt.Errorf("%s: %w after %v", h.Location(), ErrGap, s.Point())
	}
	return nil
}
