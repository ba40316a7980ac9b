package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/shard/mark"
	"diskv/shard/master"
)

// A cluster returns only to a mark. When the marks end, every history may still be sound and growing, while none of
// its new writes can be restored. So the verification of the shardmasters also compares their newest mark with the groups.

const (
	// maxUnmarked is the longest stretch of a log after the newest mark. Any running or stopped cluster has a short one.
	maxUnmarked = 15 * time.Second
	// joinGrace is the time in which a new group takes the archive, and begins its history.
	joinGrace = 3 * flushInterval
)

// verifyCoverage checks that the newest mark of shardmasters covers the writes of all their groups.
func (h *History) verifyCoverage(ctx context.Context) error {
	if h.Service != paxos.ServiceShardmaster {
		return nil
	}
	state, err := h.Replay(ctx, Target{Slot: h.End().Slot}, nil)
	if err != nil {
		return err
	}
	all, err := outlineAll(ctx, h.store, "")
	if err != nil {
		return err
	}
	newest, err := h.newestMark(ctx) // after that listing, which may take long
	if err != nil {
		return err
	}
	for _, g := range state.Machine.(datadir.Configs).Groups() {
		problem, err := h.uncovered(ctx, g, newest, all)
		if err != nil {
			return err
		}
		if problem == "" {
			continue
		}
		moment := "no moment of the cluster can be restored"
		if newest != nil {
			moment = fmt.Sprintf("the newest restorable moment of the cluster is %v", newest.Number())
		}
		return fmt.Errorf("%s: %s, and %s: the shardmasters and all groups must run with the same archive: see diskvctl status", h.Location(), moment, problem)
	}
	return nil
}

// uncovered describes the writes of a group that a mark of these shardmasters lacks, or returns "".
func (h *History) uncovered(ctx context.Context, g master.Standing, m Mark, all []*History) (string, error) {
	if g.Forfeited || g.Incarnation == 0 { // it has no data
		return "", nil
	}
	marked := Point{Time: h.End().Time} // the group had joined by then
	if i := slices.IndexFunc(m, func(p mark.Position) bool { return p.ID == g.ID && p.Incarnation == g.Incarnation }); i >= 0 {
		marked = Point{paxos.Slot(m[i].Slot), time.UnixMilli(m[i].Date)}
	}
	i := slices.IndexFunc(all, func(other *History) bool {
		return other.Group == paxos.GroupID(g.ID) && other.Cluster == paxos.ClusterID(g.Incarnation)
	})
	switch {
	case i < 0 && time.Since(marked.Time) > joinGrace:
		return fmt.Sprintf("group %d has no history here", g.ID), nil
	case i < 0:
		return "", nil
	}
	stretch, err := all[i].stretchAfter(ctx, marked)
	if stretch > maxUnmarked {
		return fmt.Sprintf("the log of group %d goes on until %v", g.ID, all[i].Newest()), nil
	}
	return "", err
}

// stretchAfter returns the time between the first and the last writes in the log after a point. Idle time before them does not count.
func (h *History) stretchAfter(ctx context.Context, p Point) (time.Duration, error) {
	later := func(s Object) bool { return s.Last.Slot > p.Slot && s.Last.Time.After(p.Time) }
	i := slices.IndexFunc(h.Segments, later)
	if i < 0 {
		return 0, nil
	}
	segments, err := h.segmentsOf(ctx, h.Segments[i])
	if err != nil {
		return 0, err
	}
	first := segments[slices.IndexFunc(segments, later)]
	return h.Newest().Time.Sub(first.Last.Time), nil
}
