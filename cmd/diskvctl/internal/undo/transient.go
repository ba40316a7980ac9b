package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// After RENAME a b and DEL b, the undo of both has nothing to write to b. But unless the log shows that the DEL is taken back, a
// later undo of it returns the value a second time. So the transaction of a unit also deletes its transient keys, which
// are absent then and now. That changes nothing, and a later plan finds it in the arguments.

// withTransient adds the transient keys of a run to its pending ones, as far as they fit into their transaction.
func (u *Undo) withTransient(pending, run []*entry) []*entry {
	if len(pending) == 0 {
		return nil
	}
	first := pending[0]
	for _, e := range run {
		if e.transient && e.db == first.db && (e.shard == first.shard || !u.view.sharded()) {
			pending = append(pending, e)
		}
	}
	return pending
}

// noteTransient records the restore of each key of the plan that an undo has deleted while it was absent.
func (p *plan) noteTransient(v *visit, mark undomark.Mark) {
	if mark.Kind != undomark.Restore {
		return
	}
	watched, commands, _ := kv.ReadTransaction(v.Args())
	deleted := map[string]bool{}
	for _, args := range commands {
		if len(args) == 2 && slices.Equal(args[0], wordDelete) {
			deleted[string(args[1])] = true
		}
	}
	v.mark = mark
	for i := range watched {
		e := p.keys[watched[i].DB()][string(watched[i].Key)]
		if e == nil || !deleted[e.key] {
			continue
		}
		at := v.eventOf(watched[i].Key).moment
		changed := len(e.trail) > 0 && e.trail[len(e.trail)-1].moment == at
		if e.first.before(at) && !changed {
			e.trail.add(v, step{moment: at, foreign: true}, new(history.Change))
		}
	}
}
