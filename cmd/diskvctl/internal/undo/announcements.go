package undo

import (
	"context"
	"slices"

	"diskv/client"
	"diskv/cmd/internal/history"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/state/undomark"
	"diskv/shard"
)

// endAnnouncements tells each group of its mass deletions that this undo has taken back, so that status and the alert
// fall silent. A failure only leaves the announcement.
func (u *Undo) endAnnouncements(ctx context.Context) {
	r := &u.tally.report
	back := r.Restored + r.Merged + r.Done + r.Expired
	if u.Into != "" || r.Refused > 0 || u.awaitsMerge || back <= r.Conflicts {
		return
	}
	if !slices.ContainsFunc(u.view.groups, func(g *liveGroup) bool { return len(g.facts.Deletions) > 0 }) {
		return
	}
	live, err := u.target.survey(ctx) // a loop may have gone on during the undo
	if err != nil {
		return
	}
	for _, g := range live.groups {
		for _, d := range g.facts.Deletions {
			if u.plan.writes.include(g.id, &d) && back+r.Conflicts >= d.Keys {
				u.endAnnouncement(ctx, g.id, &d)
			}
		}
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

// include reports whether the selected writes of a group span a mass deletion.
func (s *selected) include(group shard.GroupID, d *health.Deletion) bool {
	first, _ := history.ParsePosition(d.First)
	last, _ := history.ParsePosition(d.Last)
	span, known := s.spans[group]
	return known && span.first.Compare(first) <= 0 && span.last.Compare(last) >= 0
}
