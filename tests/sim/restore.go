package sim

import (
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// genesis is the beginning of a new group, as diskvctl restore and diskvlog recover install it. The rule: a
// disk that is restored after its group has served votes only after a readmission.
type genesis struct {
	cluster paxos.ClusterID
	header  replica.SnapshotHeader
	file    []byte
	served  bool // the group has acknowledged writes
}

// beginAnew starts all members from a genesis with a state.
func (w *group) beginAnew(state *image) {
	hard := paxos.HardState{Commit: paxos.Slot(state.slot)}
	for i, n := range w.nodes {
		hard.Vector[i].Nonce = n.nonce()
	}
	h := replica.SnapshotHeader{Slot: hard.Commit, LogTime: state.logTime, Level: state.level, Digest: 1, State: paxos.AppendHardState(nil, hard)}
	m := machineOf(must(decodeSnapshot(w.nodes[0], must(encodeSnapshot(h, state)))).Machine)
	m.store.BeginAnew()
	w.genesis = &genesis{cluster: paxos.ClusterID(w.nodes[0].nonce()), header: h, file: must(encodeSnapshot(h, m.Image().(*image)))}
	each(w.nodes, w.genesis.install)
	w.check = newChecker(w)
	w.check.through = h.Slot
	each(w.nodes, (*node).start)
}

// install replaces the disk of a member that is down.
func (g *genesis) install(n *node) {
	n.disk.format(replica.PhaseForming)
	n.disk.storeSnapshot(g.header, g.file)
	id := n.disk.id
	id.Cluster = g.cluster
	id.Phase = replica.PhaseRestored
	n.disk.store(id)
}

// checkVoter checks a restored member that has become a voter.
func (g *genesis) checkVoter(n *node) {
	if g.served {
		n.w.fail("member %d votes with a disk that was restored after its group had served", n.id)
	}
}

// restoreAgain repeats the restore at a minority, while some of the other members are down. No register may change.
func (w *group) restoreAgain(d dice) {
	minority := (len(w.nodes) - 1) / 2
	if w.genesis == nil || minority == 0 {
		return
	}
	w.mark("cluster: member restored again")
	w.genesis.served = true
	w.keys = slices.DeleteFunc(w.keys, func(k keyUse) bool { return k.kind != keyRegister })
	before := w.useKeys(verbGet)
	each(w.nodes, (*node).crash)
	for rank, i := range d.Perm(len(w.nodes)) {
		n := w.nodes[i]
		if rank < minority {
			w.lost(n)
			w.genesis.install(n)
		}
		w.revive(n)
		w.sleep(d.between(0, time.Second))
	}
	if !w.runUntil(maxSettle, w.whole) {
		w.fail("%v after a repeated restore: %s", maxSettle, w.world.state())
	}
	for k, op := range w.useKeys(verbGet) {
		if op.reply != before[k].reply {
			w.fail("%v: %q, and %q before the repeated restore", op, op.reply, before[k].reply)
		}
	}
}
