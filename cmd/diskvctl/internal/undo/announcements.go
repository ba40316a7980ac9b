package undo

import (
	"context"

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
	for _, g := range u.view.groups {
		for _, d := range g.facts.Deletions {
			if u.plan.writes.include(g.id, &d) && back+r.Conflicts >= d.Keys {
				mark := markOf(u.view.shardOf(g.id), undomark.Undone, []string{d.First})
				_, _, _ = u.target.transact(ctx, client.Since{Name: mark}, [][][]byte{resp.Words("SET ? 1", mark), resp.Words("DEL ?", mark)})
			}
		}
	}
}

// include reports whether the selected writes of a group span a mass deletion.
func (s *selected) include(group shard.GroupID, d *health.Deletion) bool {
	first, _ := history.ParsePosition(d.First)
	last, _ := history.ParsePosition(d.Last)
	span, known := s.spans[group]
	return known && span.first.Compare(first) <= 0 && span.last.Compare(last) >= 0
}
