package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/paxos"
)

// gap is a range of slots without segments. A leader that has lost entries records their gap
// as an empty object. So a reader can tell them from segments that the store has lost.
//
//	gap/SLOT-SLOT.v1
type gap struct{ first, last paxos.Slot }

const gapPrefix = "gap/"

func (g gap) name() string { return fmt.Sprintf("%s%020d-%020d.v1", gapPrefix, g.first, g.last) }

// parseGap is the inverse of name. The final comparison covers all errors.
func parseGap(name string) (g gap, ok bool) {
	if !strings.HasPrefix(name, gapPrefix) {
		return g, false
	}
	_, _ = fmt.Sscanf(name, gapPrefix+"%d-%d", &g.first, &g.last)
	return g, max(g.first, 1) <= g.last && g.name() == name
}

// Incomplete reports slots that a history lacks.
type Incomplete struct {
	Location string
	Reason   string
	Remedy   string
}

func (e *Incomplete) Error() string {
	return fmt.Sprintf("%s is incomplete: %s: %s", e.Location, e.Reason, e.Remedy)
}

// checkEnd compares the listing with the head. Nothing else reveals the loss of the last objects.
func (h *History) checkEnd(ctx context.Context) error {
	head, err := readHead(ctx, h.store, h.ID, release.Current)
	if err != nil || head.Slot <= h.Newest().Slot {
		return err
	}
	now, err := outlineFrom(ctx, h.store, h.ID, Target{}) // a leader may have written since the listing
	if err != nil {
		return err
	}
	if last := now.Newest().Slot; last < head.Slot {
		h.missing = fmt.Sprintf("slots %d to %d are missing at the end", last+1, head.Slot)
	}
	return nil
}

// checkNewest returns an error if the newest moment cannot be restored for lack of entries.
func (h *History) checkNewest() error {
	end, reason := h.End(), h.missing
	if newest := h.Newest(); newest.Slot > end.Slot {
		reason = fmt.Sprintf("slot %d is missing, and the group went on until %v", end.Slot+1, newest)
	}
	if reason == "" {
		return nil
	}
	remedy := "copy it again if it is a copy, or wait for the leader's next snapshot"
	if end.Slot == 0 {
		return &Incomplete{h.Location(), "it has no snapshot yet", remedy}
	}
	return &Incomplete{h.Location(), reason, remedy + "; " + onPurpose(end)}
}

// onPurpose explains the restore of a moment before a fault.
func onPurpose(p Point) string {
	return fmt.Sprintf("to restore %v without the later writes, give --at %d (diskvlog: --until %d)", p, p.Slot, p.Slot)
}

// checkLog returns an error if the log has lost segments after a slot, up to another one. The
// gaps that a leader has recorded are no loss, nor are the slots after the end of the log.
func (h *History) checkLog(after, through paxos.Slot) error {
	known := slices.Clone(h.gaps)
	for _, s := range h.Segments {
		known = append(known, gap{s.First.Slot, s.Last.Slot})
	}
	if len(h.heads) > 0 {
		known = append(known, gap{h.heads[0].Slot + 1, h.heads[0].Slot})
	}
	slices.SortFunc(known, func(a, b gap) int { return cmp.Compare(a.first, b.first) })
	for _, g := range known {
		if after < through && g.first > after+1 {
			return &Incomplete{h.Location(), fmt.Sprintf("the segments of slots %d to %d are missing", after+1, g.first-1),
				"copy it again if it is a copy; diskvctl backup list shows the moments that remain"}
		}
		after = max(after, g.last)
	}
	return nil
}
