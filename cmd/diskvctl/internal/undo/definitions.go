package undo

import (
	"context"
	"fmt"
	"slices"

	"diskv/client"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/resp"
	"diskv/internal/state/undomark"
	"diskv/kv"
	"diskv/shard"
)

// Indexes and function libraries have no guard. But the commands that create them fail if the name is taken, which is as
// good for one that was dropped. One that exists in another form is a conflict.

// definition is an index or a function library that the selected writes have dropped or replaced.
type definition struct {
	name   string               // for messages, and unique
	index  *indexdef.Definition // the former one; nil for a library
	source string               // of the former library
	memory int64                // of the former index
	first  *Write
	run    uint64   // the random id of this run
	shard  shard.ID // routes its transaction to the group of first, in whose log a repeated undo looks for the mark

	exists, equal bool // at the end of the log
	earlier       earlierUndo
	conflict      *Write
	late          *Write               // a change after the preview
	replaces      bool                 // the present one must go
	present       *indexdef.Definition // of an index at the end of the log; may be nil
	dropped       bool                 // it has been absent since the first selected write
	aliases       []string             // the only ones to write, because the index is back otherwise
}

func (d *definition) counter(r *Report) *int64 {
	if d.index != nil {
		return &r.Indexes
	}
	return &r.Libraries
}

// transaction returns the commands that bring the definition back. An alias that names another index by now stays there.
func (d *definition) transaction() (since client.Since, commands [][][]byte) {
	since.Name = markOf(d.run, d.shard, undomark.Restore, []string{d.first.Slot})
	switch {
	case d.index == nil && d.replaces:
		return since, [][][]byte{resp.Words("FUNCTION LOAD REPLACE ?", d.source)}
	case d.index == nil:
		return since, [][][]byte{resp.Words("FUNCTION LOAD ?", d.source)}
	case d.replaces:
		commands = append(commands, indexdef.Command(indexdef.Drop, d.index.Name))
	}
	since.DB = d.index.DB
	aliases := d.aliases
	if aliases == nil {
		aliases = d.index.Aliases
		commands = append(commands, indexdef.Command("FT.CREATE", slices.Concat([]string{d.index.Name}, d.index.Words)...))
	}
	for _, alias := range aliases {
		commands = append(commands, indexdef.Command("FT._ALIASADDIFNX", alias, d.index.Name))
	}
	return since, commands
}

// definitions is the part of a plan for indexes and libraries.
type definitions struct {
	all     []*definition
	pending []*definition
	created map[string]bool  // by the selected writes
	aliases map[keyName]bool // those that the indexes have which were changed since the first selected write
	drops   []uint64         // the slots of those that have dropped an index
	sizes   []kv.IndexStatus // before the present write
	unseen  bool             // a gap of the log may hide their changes
	lateGap bool             // such a gap ends after the preview
}

// visit takes the next write, and reports whether it has selected a definition.
func (ds *definitions) visit(v *visit, p *plan, selecting bool) (selects bool) {
	if selecting && v.selected && len(v.Indexes) > 0 {
		ds.drops = append(ds.drops, v.Slot)
	}
	selecting = selecting && v.selected && !p.namesKeys() && p.selection.HasDeletions()
	if p.seeksOnlyFlushes() {
		selecting = selecting && len(v.Indexes) > 0 && p.selection.HasKind(v.Write)
	}
	ds.followAliases(v.Indexes)
	anyKind := len(p.selection.Kinds) == 0
	for _, c := range v.Indexes {
		index := c.Before
		if index == nil {
			index = c.After
		}
		name := index.String()
		if selecting && (anyKind || c.After == nil) && (len(p.selection.DBs) == 0 || slices.Contains(p.selection.DBs, index.DB)) {
			former := &definition{name: name, run: p.run, index: c.Before, memory: ds.sizeOf(index)}
			ds.add(v, p, former, c.Before != nil)
		}
		if d := ds.find(name); d != nil {
			d.present = c.After
			d.dropped = d.dropped || c.After == nil
			d.observe(v, p, c.After != nil, c.After != nil && slices.Equal(c.After.Words, d.index.Words) && slices.Equal(c.After.Aliases, d.index.Aliases))
			selects = selects || selecting && !d.earlier.holds()
		}
	}
	for _, c := range v.Libraries {
		name := fmt.Sprintf("function library %.100q", c.Name)
		if selecting && anyKind && len(p.selection.DBs) == 0 {
			ds.add(v, p, &definition{name: name, run: p.run, source: c.Before}, c.Before != "")
		}
		if d := ds.find(name); d != nil && d.first.Group == v.group { // the other groups copy each change
			d.observe(v, p, c.After != "", c.After == d.source)
		}
		if d := ds.find(name); d != nil && selecting && !d.earlier.holds() {
			selects = true
		}
	}
	return selects
}

// followAliases records which aliases some changes have freed or taken.
func (ds *definitions) followAliases(changes []kv.IndexChange) {
	if ds.aliases == nil {
		ds.aliases = map[keyName]bool{}
	}
	mark := func(index *indexdef.Definition, taken bool) {
		for i := 0; index != nil && i < len(index.Aliases); i++ {
			ds.aliases[keyName{index.DB, index.Aliases[i]}] = taken
		}
	}
	for _, c := range changes {
		mark(c.Before, false)
	}
	for _, c := range changes {
		mark(c.After, true)
	}
}

// lostAliases returns the former aliases that an index lacks: the free ones, and those that name another index by now.
func (ds *definitions) lostAliases(d *definition) (free, taken []string) {
	for i := 0; d.index != nil && i < len(d.index.Aliases); i++ {
		switch alias := d.index.Aliases[i]; {
		case d.present != nil && slices.Contains(d.present.Aliases, alias):
		case ds.aliases[keyName{d.index.DB, alias}]:
			taken = append(taken, alias)
		default:
			free = append(free, alias)
		}
	}
	return free, taken
}

// isRecreated reports whether a client has created a dropped index again, with its former schema.
func (d *definition) isRecreated() bool {
	return d.dropped && d.present != nil && slices.Equal(d.present.Words, d.index.Words)
}

// dropping reports whether a selected FT.DROPINDEX DD has keys left to delete in the state of a group.
func (ds *definitions) dropping(group shard.GroupID, s *kv.Store) bool {
	return group == 0 && slices.ContainsFunc(ds.drops, s.DroppingSince) // only a plain group has indexes
}

func (ds *definitions) find(name string) *definition {
	if i := slices.IndexFunc(ds.all, func(d *definition) bool { return d.name == name }); i >= 0 {
		return ds.all[i]
	}
	return nil
}

func (ds *definitions) sizeOf(index *indexdef.Definition) int64 {
	for _, s := range ds.sizes {
		if s.Database == index.DB && s.Name == index.Name {
			return s.Bytes
		}
	}
	return 0
}

// shrinkage returns the memory that the indexes have freed, without those that were dropped or created.
func shrinkage(before, after []kv.IndexStatus) (bytes int64) {
	for _, b := range before {
		if i := slices.IndexFunc(after, func(a kv.IndexStatus) bool { return a.Database == b.Database && a.Name == b.Name }); i >= 0 {
			bytes += b.Bytes - after[i].Bytes
		}
	}
	return bytes
}

// add records the change of a selected write, unless its definition has an earlier one.
func (ds *definitions) add(v *visit, p *plan, former *definition, existed bool) {
	switch {
	case ds.find(former.name) != nil || ds.created[former.name]:
	case !existed:
		if ds.created == nil {
			ds.created = map[string]bool{}
		}
		ds.created[former.name] = true
		p.note(NeverUndone, "the creation of %s in %v", former.name, v.described())
	default:
		former.first = v.described()
		ds.all = append(ds.all, former)
	}
}

// observe records a change of the definition.
func (d *definition) observe(v *visit, p *plan, exists, equal bool) {
	if v.Origin.Compare(d.first.origin) < 0 {
		return
	}
	d.exists, d.equal = exists, equal
	d.earlier.observe(v, &event{moment: moment{Position: v.Position}}, d.first, p, v.selected)
	if v.selected || v.undoes(d.first.Slot) {
		return
	}
	if d.conflict == nil {
		d.conflict = v.described()
	}
	if p.preview.missesSlot(v.group, v.Slot) {
		d.late = v.described()
	}
}

// decide reports the conflicts, and keeps the other definitions that need a write.
func (ds *definitions) decide(live *survey, overwrite bool, t *tally) {
	for _, d := range ds.all {
		free, taken := ds.lostAliases(d)
		lost := ""
		if all := slices.Concat(free, taken); len(all) > 0 {
			lost = fmt.Sprintf("; it lacks its former aliases %.100q, which FT.ALIASUPDATE returns", all)
		}
		switch {
		case d.earlier.holds() && d.earlier.followed && !d.exists:
			t.find(Finding{Kind: Conflict, Text: d.name + ": an earlier undo has restored it, and it was removed again: to take that back, begin the selection after that undo"})
		case d.earlier.holds() || d.equal:
		case overwrite && d.late != nil:
			t.find(Finding{Kind: Conflict, Text: d.name + ": " + d.late.asConflict() + "; " + advicePreview})
		case d.isRecreated() && !ds.unseen:
			d.aliases = free
			d.memory = 0
			if len(free) > 0 {
				ds.schedule(d, live)
			}
			d.noteTaken(taken, t)
		case overwrite || d.conflict == nil && !d.exists:
			d.replaces = overwrite && (d.exists || ds.unseen) && !ds.lateGap
			ds.schedule(d, live)
			d.noteTaken(taken, t)
		case d.conflict != nil:
			t.find(Finding{Kind: Conflict, Text: d.name + ": " + d.conflict.asConflict() + lost})
		default:
			t.find(Finding{Kind: Conflict, Text: d.name + ": it exists in another form, which only --overwrite replaces" + lost})
		}
	}
}

func (ds *definitions) schedule(d *definition, live *survey) {
	d.shard = live.shardOf(d.first.Group)
	ds.pending = append(ds.pending, d)
}

// noteTaken tells of the former aliases that stay with other indexes.
func (d *definition) noteTaken(aliases []string, t *tally) {
	if len(aliases) > 0 {
		t.find(Finding{Risk: Omitted, Count: len(aliases), Text: fmt.Sprintf("%s: its former aliases %.100q name another index now, and stay there", d.name, aliases)})
	}
}

// restore writes the pending definitions.
func (ds *definitions) restore(ctx context.Context, to *target, t *tally) error {
	for _, d := range ds.pending {
		since, commands := d.transaction()
		replies, _, err := to.transact(ctx, since, commands)
		if err != nil && !isRefusal(err) {
			return err
		}
		if err == nil {
			err = firstError(replies)
		}
		if err != nil {
			t.find(Finding{Kind: Refused, Text: fmt.Sprintf("%s: %v", d.name, err)})
		} else {
			t.add(d.counter(&t.report))
		}
	}
	return nil
}
