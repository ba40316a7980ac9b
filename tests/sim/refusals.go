package sim

import (
	"time"

	"diskv/internal/state/diskspace"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// In runs about scripts, half of the trials may get the refusal of full memory. Any write may have freed some, so the state of
// such a refusal must have each write that another member had applied, or that was under way at its own member, when it arrived.

// fillMemory gives all members too little memory for a while.
func (w *group) fillMemory(d dice) {
	leader := w.leader()
	if leader == nil {
		return
	}
	small := replica.Resources{MemoryLimit: uint64(float64(leader.machine().Memory()) * (1.8 + 0.3*d.Float64()))}
	for _, n := range w.nodes {
		w.printf("member %d has %+v", n.id, small)
		n.resources = small
		w.after(d.around(3*time.Second), func() { n.resources = replica.Resources{} })
	}
}

// noteEarlierWrites records the numbered writes that are under way when a pipeline arrives at their member.
func (n *node) noteEarlierWrites(p *pipeline) {
	for _, q := range n.w.open {
		if q.at == n && q.alive() && q.place != 0 && !q.pipe.split {
			p.earlier = append(p.earlier, q)
		}
	}
}

// refusedEarly checks the state in which a query has got that refusal.
func (c *checker) refusedEarly(m *machine, query []byte) {
	op, slot := c.commandOf(query), paxos.Slot(m.slot)
	if op == nil || op.request == nil || op.reads() {
		return
	}
	q := op.request
	if slot < q.floor {
		c.w.fail("member %d refuses %v in the state of slot %d; slot %d had been applied before", m.node.id, op, slot, q.floor)
	}
	for _, earlier := range q.pipe.earlier {
		c.w.mark("scripts: refusal waits for an earlier write")
		applied := earlier.outcome != 0 || earlier.slot != 0 && earlier.slot <= slot
		switch {
		case applied || m.node.timedOut(op):
		case earlier.slot == 0: // the leader may have replaced it by an error, whose reply is on its way
			earlier.passedBy = op
		default:
			c.w.fail("member %d refuses %v before it has applied %v", m.node.id, op, earlier.op)
		}
	}
}

// judge returns the verdict of a member with a low disk on a write that can neither have a trial nor wait. Its dry runs must leave no trace.
func (n *node) judge(command []byte) diskspace.Verdict {
	m, d := n.machine(), n.loop.Dispatcher()
	p, ok := kv.PrepareEncoded(command)
	if !ok || m.store == nil {
		return diskspace.Log
	}
	before := m.extent()
	verdict, _ := d.Judge(diskspace.Write{Command: command, IsPlain: p.Spec != nil && !p.Spec.RunsScript()})
	n.w.mark("write judged on a low disk")
	if verdict == diskspace.Try || verdict == diskspace.Wait {
		n.w.fail("member %v puts off a write that needs a final verdict", n)
	}
	if after := m.extent(); after != before {
		n.w.fail("a verdict of member %v changes its state from %+v to %+v", n, before, after)
	}
	return verdict
}
