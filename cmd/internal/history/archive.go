package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/sys/envelope"
	"diskv/kv"
	"diskv/paxos"
)

func openArchive(ctx context.Context, location string, keys envelope.PrivateKeys, a Access) (groups []*Group, _ error) {
	all, err := archive.Outlines(ctx, location)
	if err != nil {
		return nil, err
	}
	for _, h := range all {
		if h.Service != paxos.ServiceShardmaster {
			h.SetPrivateKeys(keys)
			h.SetScratch(a.Scratch)
			groups = append(groups, archivedGroup(h, a.Progress))
		}
	}
	slices.SortStableFunc(groups, func(a, b *Group) int { return cmp.Or(cmp.Compare(a.ID, b.ID), a.Last().Time.Compare(b.Last().Time)) })
	return groups, nil
}

func archivedGroup(h *archive.History, progress archive.Progress) *Group {
	g := &Group{Cluster: h.Cluster, ID: uint64(h.Group), Sharded: h.Service == paxos.ServiceSharded, Location: h.Location()}
	for _, base := range h.Bases() {
		g.bases = append(g.bases, pointOf(base))
	}
	for i, s := range h.Spans() {
		span := Span{pointOf(s.From), pointOf(s.To)}
		if i > 0 || g.bases[0].Slot != 0 {
			span.From.Slot++ // the snapshot has the result of its slot, but not the writes
		}
		g.Spans = append(g.Spans, span)
	}
	if missing := h.Summary().Missing; missing != "" {
		g.Notes = append(g.Notes, missing)
	}
	g.load = func(ctx context.Context, base Point) (replay, error) {
		state, err := h.Load(ctx, paxos.Slot(base.Slot), progress)
		return &archiveReplay{state, progress}, err
	}
	return g
}

func pointOf(p archive.Point) Point { return Point{uint64(p.Slot), p.Time} }

type archiveReplay struct {
	state    *archive.State
	progress archive.Progress
}

func (r *archiveReplay) store() *kv.Store { return r.state.Machine.(datadir.Store).Store }
func (r *archiveReplay) last() Point      { return pointOf(r.state.Point()) }

func (r *archiveReplay) advance(ctx context.Context, next func(entry) error) error {
	return r.state.Advance(ctx, r.progress, func(e archive.Entry) error { return next(entry{date: time.Unix(0, e.After.Date).UTC()}) })
}
