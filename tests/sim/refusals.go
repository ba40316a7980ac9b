package sim

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// In runs about scripts, half of the trials may get the refusal of full memory. Any write may have freed some, so the state of
// such a refusal must have each write that another member had applied, or that was under way at its own member, when it arrived.

// AllowRefusals implements replica.Refusing.
func (m keyMachine) AllowRefusals(allowed bool, nextLimit int64) {
	m.store.AllowRefusals(allowed, nextLimit)
}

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
		if !applied && !m.node.timedOut(op) {
			c.w.fail("member %d refuses %v before it has applied %v", m.node.id, op, earlier.op)
		}
	}
}
