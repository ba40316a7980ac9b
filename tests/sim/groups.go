package sim

import (
	"slices"
	"time"

	"diskv/paxos"
	"diskv/shard"
)

// drawGroups creates several groups and the shardmasters.
func (w *world) drawGroups(d dice) {
	for id := range shard.GroupID(2 + d.IntN(3)) {
		w.add(id+1, paxos.ServiceSharded)
	}
	w.add(0, paxos.ServiceShardmaster)
	w.moves = newMoves(w)
	w.operator = &operator{w: w, dice: newDice(w.seed, 7)}
	w.drawConversion(newDice(w.seed, 31))
}

// drawLoad draws the frequency of the operator's commands and of late copies.
func (w *world) drawLoad(d dice) {
	w.load.change = d.between(50*time.Millisecond, 1500*time.Millisecond)
	w.load.back = 0.1 + 0.7*d.Float64()
	w.load.late = d.Float64() * 0.5
}

// startMoves moves shards and isolates groups until the faults stop.
func (w *world) startMoves() {
	w.operator.start()
	w.pipelineClient(newDice(w.seed, 41))
	w.startApart(newDice(w.seed, 9))
}

// maxDrift returns the largest deviation of a clock rate from 1 in all groups, because
// shards carry their log time to other groups.
func (w *world) maxDrift() float64 {
	drift := 0.0
	for _, g := range w.groups {
		drift = max(drift, g.plan.drift)
	}
	return drift
}

// startApart isolates or stops whole groups now and then.
func (w *world) startApart(d dice) {
	if d.chance(0.4) {
		return
	}
	every := d.between(500*time.Millisecond, 4*time.Second)
	halts := d.Float64() * 0.6
	w.sometimes(d, every, func() {
		g := w.groups[d.IntN(len(w.groups))]
		if outside := w.outside(); outside != nil && halts > 0.2 {
			outside.halt(d.around(4 * every)) // the shardmasters may create and drop configs meanwhile
		} else if d.chance(halts) {
			g.halt(d.around(every))
		} else {
			g.cutOff(d.around(every / 2))
		}
	})
}

// outside returns a group that has left and that the shardmasters have forgotten, or nil.
func (w *world) outside() *group {
	leader := w.masters.leader()
	if leader == nil {
		return nil
	}
	known := groupsOf(leader.machine().masters)
	for _, g := range w.stores {
		if w.moves.had(g.id) && !slices.ContainsFunc(known, func(f groupFacts) bool { return f.id == g.id }) {
			return g
		}
	}
	return nil
}

// cutOff isolates a group from all others.
func (w *group) cutOff(d time.Duration) {
	w.mark("cluster: group cut off")
	w.printf("cut off from the other groups")
	w.apart = true
	w.after(d, func() { w.apart = false })
}

// halt stops every member of a group.
func (w *group) halt(d time.Duration) {
	w.mark("cluster: group halted")
	w.printf("halted for %v", d)
	w.halted = w.now + d
	for _, n := range w.nodes {
		w.kill(n)
	}
}
