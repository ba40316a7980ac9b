package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/replica"
)

// The limits in virtual time.
const (
	// maxDoomed is the duration of the faults after a majority has lost its disks.
	maxDoomed = 3 * time.Second
	// maxSpeech is the time limit until every member of a group without a majority names
	// the lost disks.
	maxSpeech = 5 * time.Second
	// maxTakeOver is the time limit for the first answers after the largest tolerated
	// number of members has died at once.
	maxTakeOver = 10 * time.Second
)

// startDoom destroys the disks of a majority, in the runs whose plan has that.
func (w *group) startDoom() {
	if w.plan.doom == 0 {
		return
	}
	var look func()
	look = func() {
		switch {
		case w.calm:
		case w.choose(func(n *node) bool { return !n.joined }) != nil:
			w.after(50*time.Millisecond, look) // a member that has not received the genesis may still become a voter
		default:
			w.doom()
		}
	}
	w.after(w.plan.doom, look)
}

// doom kills every process and destroys disks until no majority remains. All processes must
// die. Otherwise a member that is about to be readmitted could complete a majority.
func (w *group) doom() {
	d := w.faultDice
	w.mark("majority lost")
	w.doomed, w.doomAt = true, w.now
	for _, n := range w.nodes {
		n.crash()
	}
	left := d.IntN(w.plan.size/2 + 1)
	if w.plan.size == 2 && w.nodes[0].bestBuild >= release.Floor && w.nodes[1].bestBuild >= release.Floor {
		left = 0 // one of two would go on; see survivorOf
	}
	w.printf("a majority loses its disks, %d members keep theirs at most", left)
	survivors := min(left, len(w.members((*node).intact)))
	kept := 0
	for _, i := range d.Perm(len(w.nodes)) {
		n := w.nodes[i]
		switch {
		case n.intact() && kept < survivors:
			kept++
		case n.intact() || n.disk.stale || d.chance(0.5):
			// Without survivors, members that were all told to form a new group would
			// correctly do so.
			w.loseDisk(n, survivors > 0 && d.chance(0.4))
		case survivors == 0 && n.disk.id.Phase == replica.PhaseForming:
			w.loseDisk(n, false)
		}
		w.restartLater(n)
	}
}

// standStill stops the faults in a group whose majority has lost its disks. The group must
// not answer any client, and every member must report the reason.
func (w *group) standStill() {
	w.stopFaults()
	w.runUntil(maxSettle, func() bool { return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.busy }) })
	w.runUntil(maxSpeech, func() bool { return false })
	for _, n := range w.nodes {
		w.checkSpeech(n)
	}
	for _, c := range w.clients {
		if c.op != nil {
			c.op.ret = never
		}
	}
}

// checkSpeech checks a member's explanation after the loss of a majority. It must name
// every member without its disk, however that member was started.
func (w *group) checkSpeech(viewer *node) {
	ok, why := viewer.rep.Ready()
	if ok {
		w.fail("member %d says that it is ready, though a majority has lost its disks", viewer.id)
	}
	var intact, lost []string
	for _, n := range w.nodes {
		if n.intact() {
			intact = append(intact, fmt.Sprint(n.id))
		} else {
			lost = append(lost, fmt.Sprint(n.id))
		}
	}
	w.checkNamed(viewer, why, intact, "has its data", "have their data")
	w.checkNamed(viewer, why, lost, "lost its disk", "lost their disks")
}

// checkNamed checks that a member names others, each and no more, with what one or
// several of them do.
func (w *group) checkNamed(viewer *node, why string, members []string, does, do string) {
	if len(members) == 0 {
		return
	}
	last := len(members) - 1
	want := "member " + members[last] + " " + does
	if last > 0 {
		want = "members " + strings.Join(members[:last], ", ") + " and " + members[last] + " " + do
	}
	if !strings.Contains(why, want) {
		w.fail("member %d says %q, want %q in it", viewer.id, why, want)
	}
}

// victims returns the largest tolerated number of members in random order. Members that
// never lost their disks come first.
func (w *group) victims() []*node {
	victims := slices.Clone(w.nodes)
	w.faultDice.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	slices.SortStableFunc(victims, func(a, b *node) int {
		return int(a.disk.id.Incarnation.Epoch) - int(b.disk.id.Incarnation.Epoch)
	})
	return victims[:(len(victims)-1)/2]
}

// tolerate kills the largest tolerated number of members in every group at the end of a
// run. The remaining members must continue to serve.
func (w *world) tolerate() {
	if w.moves != nil {
		each(w.stores, w.operator.announce)
	}
	var victims []*node
	for _, g := range w.groups {
		if len(g.nodes) >= 3 {
			victims = append(victims, g.victims()...)
		}
	}
	if len(victims) == 0 {
		return
	}
	for _, n := range victims {
		n.crash()
	}
	if w.moves != nil {
		w.operator.tell(w.operator.move(w.moves.newest()))
	}
	c := w.clients[0]
	var ops []*operation
	for _, k := range w.keys {
		ops = append(ops, &operation{key: k.name})
		if k.kind == keyRegister {
			put := &operation{key: k.name, verb: verbPut, arg: w.marker(c.dice)}
			c.once(put)
			ops = append(ops, put, &operation{key: k.name})
		}
	}
	if !w.finish(ops, maxTakeOver, nil) {
		w.fail("%v after %d members have died, the others do not serve: %s", maxTakeOver, len(victims), w.state())
	}
	w.mark("served without a minority")
	for _, n := range victims {
		n.w.revive(n)
	}
	if !w.runUntil(maxSettle, w.whole) {
		w.fail("%v after %d members are back, the groups do not agree: %s", maxSettle, len(victims), w.state())
	}
}
