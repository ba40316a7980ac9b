package undo

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"diskv/cmd/internal/history"
	"diskv/shard"
)

// A key's history continues in each group that gets its shard, and the shardmasters forget those groups. But every group
// takes every config, so the logs that an undo reads name the logs that it lacks.
//
// The rule: a stretch of history that no log shows is never taken as empty. Its key is a conflict, for a restore and for a
// merge. A copy under a prefix gets a note. A selection that may have writes in such a group is refused.

// owners has the configs that the logs have shown, by their numbers.
type owners map[uint64]takenConfig

type takenConfig struct {
	*shard.Config
	taken time.Time // by the last group
}

// note records the present config of a reader.
func (o owners) note(r *history.Reader) {
	c := r.Store().Migration().Config
	if c == nil {
		return
	}
	if known, found := o[c.Num]; !found || known.taken.Before(r.Last().Time) {
		o[c.Num] = takenConfig{c, r.Last().Time}
	}
}

// follow records the configs that a reader passes, until the call of its result.
func (o owners) follow(r *history.Reader) (stop func()) {
	step, version, num := r.Step, r.Store().Shards().Version(), configOf(r.Store())
	if _, known := o[num]; !known {
		o.note(r)
	}
	check := func() {
		if version == r.Store().Shards().Version() {
			return
		}
		version = r.Store().Shards().Version()
		if present := configOf(r.Store()); present != num {
			num = present
			o.note(r)
		}
	}
	r.Step = func() error {
		check()
		if step == nil {
			return nil
		}
		return step()
	}
	return func() {
		check()
		r.Step = step
	}
}

// newest returns the highest number of a config, or 0.
func (o owners) newest() (num uint64) {
	for n := range o {
		num = max(num, n)
	}
	return num
}

// unread returns the stand-in for the writes to a shard, from one config to another, in a group that is not read. It
// returns nil if there is no such group.
func (o owners) unread(id shard.ID, first, last uint64, read []shard.GroupID) *Write {
	for num := first; num <= last; num++ {
		c, known := o[num]
		switch {
		case !known && num > first:
			return &Write{unread: true}
		case known && c.Owner[id] != 0 && !slices.Contains(read, c.Owner[id]):
			return &Write{Group: c.Owner[id], unread: true}
		}
	}
	return nil
}

// since returns the groups that may have served a shard after a time.
func (o owners) since(t time.Time) []shard.GroupID {
	groups := map[shard.GroupID]bool{}
	for num, c := range o {
		if next, known := o[num+1]; known && next.taken.Before(t.Add(-clockSkew)) {
			continue
		}
		for _, id := range &c.Owner {
			groups[id] = true
		}
	}
	delete(groups, 0)
	return slices.Sorted(maps.Keys(groups))
}

// distrustUnread makes a conflict of each key whose shard has been in a group that is not read.
func (l *logs) distrustUnread(read []shard.GroupID) {
	newest := l.owners.newest()
	for e := range l.plan.each {
		if e.first.tenure >= newest {
			continue
		}
		if preview := &l.plan.preview; preview.missesConfig(newest) {
			if unseen := l.owners.unread(e.shard, max(e.first.tenure, preview.config), newest, read); unseen != nil {
				l.plan.noteUnseen(e, unseen, true)
			}
		}
		if e.unseen != nil {
			continue
		}
		if unseen := l.owners.unread(e.shard, e.first.tenure, newest, read); unseen != nil {
			l.plan.noteUnseen(e, unseen, false)
		}
	}
}

// checkUnreadCopies returns an error if a copy may have been in a group that is not read.
func (l *logs) checkUnreadCopies(read []shard.GroupID) error {
	newest := l.owners.newest()
	for e := range l.plan.each {
		if unseen := l.owners.unread(e.shard, e.first.tenure, newest, read); unseen != nil {
			return fmt.Errorf("%v: %s", e, unseen.asConflict())
		}
	}
	return nil
}

// checkFormerGroups refuses a selection by time if the location lacks a group that has left since.
func (l *logs) checkFormerGroups(live *survey) error {
	s := l.plan.selection
	if s.Group != 0 || s.HasSlots() {
		return nil
	}
	for _, id := range l.owners.since(s.Since) {
		if !slices.ContainsFunc(l.source.Groups, func(g *history.Group) bool { return live.idOf(g) == id }) {
			return fmt.Errorf("%s has no history of group %d, which has given up its shards and may have selected writes: use the archive of the cluster, "+
				"or add --group to undo only the writes of one group", l.source.Location, id)
		}
	}
	return nil
}
