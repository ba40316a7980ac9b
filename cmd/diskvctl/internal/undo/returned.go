package undo

import (
	"fmt"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/cli"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// One undo may return a key in place, and another one under a prefix. If workers run on both, each job runs twice. So a
// plan tells of the keys that another undo has returned under another name, and holds back such a queue of BullMQ. It knows
// only what the logs that it reads show.

// returnedKey is the write with which another undo has returned the former value of a key, under another name than this one would.
type returnedKey struct {
	*Write
	of      *entry
	name    string
	inPlace bool
	late    bool // the preview of the command has not seen it
}

func (r *returnedKey) String() string {
	if r.inPlace {
		return "in place, in slot " + r.Place()
	}
	return fmt.Sprintf("as %.100q, in slot %s", r.name, r.Place())
}

// keyName identifies a key.
type keyName struct {
	db   int
	name string
}

// returns has what other undos have returned.
type returns struct {
	keys     map[keyName]*returnedKey // by the name that they have written
	counters map[keyName]*returnedKey // those of them whose names fit a counter of job ids, while they exist
}

// noteReturns records the keys that a write of another undo has returned, or taken away again.
func (p *plan) noteReturns(v *visit, mark undomark.Mark) {
	copies := mark.Kind == undomark.Into
	if !copies && len(p.returns.counters) == 0 && (mark.Kind == "" || p.prefix == "" && len(p.returns.keys) == 0) {
		return
	}
	for c := range v.Changes() {
		name := keyName{c.DB, string(c.Key)}
		if r := p.returns.keys[name]; r != nil && mark.Lists(undomark.Restore, r.Slot) {
			delete(p.returns.keys, name)
			delete(p.returns.counters, name)
		}
		if !c.After.Exists() {
			delete(p.returns.counters, name)
			continue
		}
		e := p.returnedBy(mark.Of(c.Key), name, c.After)
		if e == nil || e.key == name.name {
			continue
		}
		r := &returnedKey{Write: v.described(), of: e, name: name.name, inPlace: !copies, late: p.preview.missesSlot(v.group, v.Slot)}
		p.returns.keys[name] = r
		if jobs.MayCountIDs(e.key) {
			p.returns.counters[name] = r
		}
	}
}

// returnedBy returns the entry whose former value a marked write has given to a key, or nil.
func (p *plan) returnedBy(mark undomark.Mark, key keyName, value kv.Value) *entry {
	listed := func(name string) *entry {
		e := p.keys[key.db][p.prefix+name]
		if e == nil || !e.before.Exists() || e.before.Type() != value.Type() || !mark.Lists(mark.Kind, e.first.Slot) {
			return nil
		}
		return e
	}
	if mark.Kind == undomark.Restore || mark.Kind == undomark.Merge {
		return listed(key.name)
	}
	if mark.Kind != undomark.Into {
		return nil
	}
	if own := p.keys[key.db][key.name]; own != nil && own.copies {
		return own
	}
	for i := 1; i <= len(key.name); i++ { // a mark does not name its prefix
		if e := listed(key.name[i:]); e != nil && (value.Type() != kv.TypeString || value.Bytes() == e.before.Bytes()) {
			return e
		}
	}
	return nil
}

// returnedQueues returns the queues that must stay, because another undo has returned them.
func (u *Undo) returnedQueues() map[*jobs.Queue]*returnedKey {
	queues := map[*jobs.Queue]*returnedKey{}
	for _, r := range u.plan.returns.counters {
		if r.of.isCounter() && (!u.Force || r.late) {
			queues[r.of.queue] = r
		}
	}
	return queues
}

// noteReturned tells of the pending keys that another undo has returned.
func (u *Undo) noteReturned() {
	returned := map[*entry]*returnedKey{}
	for _, r := range u.plan.returns.keys {
		if known := returned[r.of]; known == nil || r.name < known.name {
			returned[r.of] = r
		}
	}
	var first *returnedKey
	count := 0
	for _, e := range u.pending {
		if returned[e] == nil {
			continue
		}
		if count == 0 {
			first = returned[e]
		}
		count++
	}
	if count == 0 {
		return
	}
	example := describeKey(int(first.of.db), first.of.key[first.of.prefix:])
	u.tally.find(Finding{Kind: Note, Risk: RunAgain, Count: count, Text: fmt.Sprintf("another undo has already returned %s, such as %s %v; this one returns them a second time, "+
		"so jobs run twice if workers take both: --key and --prefix select fewer keys", cli.Count(count, "key"), example, first)})
}
