package undo

import (
	"context"
	"iter"
	"slices"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/history"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/state/undomark"
	"diskv/shard"
)

// An announcement ends when an undo has selected all of its deletion, and leaves no key absent or mergeable. Other conflicts,
// such as a counter that clients have written again, do not keep it open, because no further undo could help.

// coverage tells how much of a deletion the selection has.
type coverage struct {
	removed map[shard.GroupID]int64              // keys, once for each selected write
	spared  map[shard.GroupID][]history.Position // the writes that have removed keys which the selection leaves out
}

// count counts a selected change.
func (c *coverage) count(v *visit, change *history.Change) {
	if !change.After.Exists() {
		c.removed[v.group]++
	}
}

// noteSpared records a selected write or a flush that has removed keys outside the selection.
func (p *plan) noteSpared(v *visit, selected bool) {
	if !p.filtersKeys() {
		return
	}
	for c := range v.Changes() {
		if (c.Flushed || selected && !c.After.Exists()) && !p.selection.HasKey(c.DB, c.Key) {
			p.coverage.spared[v.group] = append(p.coverage.spared[v.group], v.Origin)
			return
		}
	}
}

// covers reports whether the selection has all of a mass deletion.
func (p *plan) covers(group shard.GroupID, d *health.Deletion) bool {
	first, _ := history.ParsePosition(d.First)
	last, _ := history.ParsePosition(d.Last)
	span, known := p.writes.spans[group]
	switch {
	case !known || span.first.Compare(first) > 0 || span.last.Compare(last) < 0:
		return false
	case d.Flushes && len(p.selection.Slots) > 1: // it may lack one in between
		return false
	case d.Flushes || first == last:
		return !slices.ContainsFunc(p.coverage.spared[group], func(at history.Position) bool { return at.Compare(first) >= 0 && at.Compare(last) <= 0 })
	}
	return p.coverage.removed[group] >= d.Keys // a loop shares its range with rightful deletions
}

// isStillAbsent reports whether a conflict has lost its value in a selected write, and nobody has written, deleted or copied it since.
func (e *entry) isStillAbsent() bool {
	return e.before.Exists() && !e.now.Exists() && e.restsSinceSelection() && e.missed == nil && e.heldBy != needs.Returned
}

// closed yields the announcements in a survey that this undo ends.
func (u *Undo) closed(live *survey) iter.Seq2[shard.GroupID, *health.Deletion] {
	return func(yield func(shard.GroupID, *health.Deletion) bool) {
		if u.Into != "" || u.tally.report.Refused > 0 || u.leavesLoss {
			return
		}
		for _, g := range live.groups {
			for _, d := range g.facts.Deletions {
				if u.plan.covers(g.id, &d) && !yield(g.id, &d) {
					return
				}
			}
		}
	}
}

// EndsAnnouncement reports whether Apply would end the announcement of a mass deletion. Call it after Plan.
func (u *Undo) EndsAnnouncement() bool {
	for range u.closed(u.view.survey) {
		return true
	}
	return false
}

// endAnnouncements tells each group of its mass deletions that this undo has taken back, so that status and the alert
// fall silent. A failure only leaves the announcement.
func (u *Undo) endAnnouncements(ctx context.Context) {
	if !u.EndsAnnouncement() {
		return
	}
	live, err := u.target.survey(ctx) // a loop may have gone on during the undo
	if err != nil {
		return
	}
	for group, d := range u.closed(live) {
		u.endAnnouncement(ctx, group, d)
	}
}

func (u *Undo) endAnnouncement(ctx context.Context, group shard.GroupID, d *health.Deletion) {
	mark := markOf(u.plan.run, u.view.shardOf(group), undomark.Undone, []string{d.First})
	_, _, _ = u.target.transact(ctx, client.Since{Name: mark}, [][][]byte{resp.Words("SET ? 1", mark), resp.Words("DEL ?", mark)})
}

// place names a write in a cluster.
type place struct {
	group shard.GroupID
	slot  string // SLOT.N
}

// endOwnAnnouncements ends the announcements that this undo has caused, as when it takes an import back. A group cannot
// leave them out by itself, because any client may send a mark. A failure only leaves the announcement.
func (u *Undo) endOwnAnnouncements(ctx context.Context) {
	if u.tally.report.Deleted == 0 {
		return
	}
	live, err := u.target.survey(ctx)
	if err != nil || !slices.ContainsFunc(live.groups, u.hasNewDeletion) {
		return
	}
	present, err := u.logs.catchUp(ctx)
	if err != nil {
		return
	}
	u.view = present
	for _, g := range present.groups {
		for _, d := range g.facts.Deletions {
			if u.plan.restores[place{g.id, d.First}] && u.plan.restores[place{g.id, d.Last}] {
				u.endAnnouncement(ctx, g.id, &d)
			}
		}
	}
}

// hasNewDeletion reports whether a group announces a deletion that has begun after the selection was read.
func (u *Undo) hasNewDeletion(g *liveGroup) bool {
	return slices.ContainsFunc(g.facts.Deletions, func(d health.Deletion) bool {
		first, _ := history.ParsePosition(d.First)
		return first.Slot > u.plan.ends[g.id]
	})
}
