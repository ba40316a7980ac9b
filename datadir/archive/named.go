package archive

import (
	"context"
	"slices"

	"diskv/replica"
)

// names holds the positions in the names of a history's objects. A replay asks for them only after a mismatch, in the order of their slots.
type names struct {
	history   *History
	positions map[replica.Position]bool
	runs      []Object // whose positions are still missing
}

func newNames(h *History) *names {
	n := &names{history: h, positions: make(map[replica.Position]bool)}
	for _, o := range slices.Concat(h.Snapshots, h.Segments) {
		n.add(o)
		if o.run != nil {
			n.runs = append(n.runs, o)
		}
	}
	return n
}

func (n *names) add(o Object) {
	n.positions[replica.Position{Slot: o.Last.Slot, Digest: o.digest}] = true
}

// has reports whether some object has the slot and the digest of a position.
func (n *names) has(ctx context.Context, p replica.Position) (bool, error) {
	for len(n.runs) > 0 && n.runs[0].First.Slot <= p.Slot {
		if n.runs[0].Last.Slot >= p.Slot {
			segments, err := n.history.segmentsOf(ctx, n.runs[0])
			if err != nil {
				return false, err
			}
			for _, s := range segments {
				n.add(s)
			}
		}
		n.runs = n.runs[1:]
	}
	return n.positions[replica.Position{Slot: p.Slot, Digest: p.Digest}], nil
}
