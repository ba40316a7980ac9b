package sim

import (
	"slices"
	"time"

	"diskv/shard"
)

// disaster ends a run of several groups. One group loses its majority while shards move.
// The operator gives up its shards, or begins a new group from an older state of a survivor.
// Then exactly one group must serve each shard. Shards that the lost group did not own
// meanwhile must keep their values.
func (w *world) disaster(d dice) {
	first := w.moves.newest()
	if len(first.Groups) < 2 {
		return
	}
	i := d.IntN(len(first.Groups))
	victim, other := w.stores[first.Groups[i].ID-1], w.stores[first.Groups[(i+1)%len(first.Groups)].ID-1]
	before := w.useKeys(verbGet)
	w.moveAndWait(d)
	survivor := victim.nodes[0]
	w.runUntil(maxFinal, func() bool { return !survivor.machine().open && !survivor.rep.Paused() })
	state := survivor.machine().Image().(*image)
	state.level = survivor.rep.Level()
	w.moveAndWait(d)

	victim.printf("the majority is lost")
	w.mark("majority lost")
	each(victim.nodes, (*node).crash)
	w.moves.lossy = true
	if d.chance(0.5) || victim.membership().Number > 0 { // beginAnew needs the founders
		w.mark("cluster: shards forfeited")
		victim.gone = true
		w.order([]string{"forfeit", number(victim.id)})
	} else {
		w.mark("cluster: group begun anew")
		victim.beginAnew(state)
	}
	if limit := maxSettle + w.uploadDelay(); !w.runUntil(limit, w.whole) {
		w.fail("%v after the loss of group %d: %s", limit, victim.id, w.state())
	}
	w.moves.checkPlaces()
	clear(w.clients[0].places)
	w.clients[0].turn(other)
	for k, op := range w.useKeys(verbGet) {
		exposed := slices.ContainsFunc(w.moves.configs[first.Num:], func(c *shard.Config) bool { return c.Owner[op.shard()] == victim.id })
		if !exposed && op.key[0] != keyVolatile && op.reply != before[k].reply {
			w.fail("%v: %q, and %q before the loss of group %d", op, op.reply, before[k].reply, victim.id)
		}
	}
	w.useKeys(verbPut)
	victim.restoreAgain(d)
}

// order sends a command of the operator, and waits for its end.
func (w *world) order(args []string) {
	w.operator.tell(args)
	w.runUntil(maxFinal, func() bool { return !w.operator.busy })
}

// moveAndWait begins a migration, and lets it run for a random time.
func (w *world) moveAndWait(d dice) {
	w.order(w.operator.move(w.moves.newest()))
	w.runUntil(d.around(100*time.Millisecond), func() bool { return false })
}

// useKeys runs one operation on each key.
func (w *world) useKeys(v verb) []*operation {
	ops := make([]*operation, len(w.keys))
	for i, k := range w.keys {
		ops[i] = &operation{key: k.name, verb: v}
	}
	if !w.finish(ops, maxTakeOver, nil) {
		w.fail("keys are not served within %v: %s", maxTakeOver, w.state())
	}
	return ops
}
