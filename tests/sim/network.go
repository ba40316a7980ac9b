package sim

import (
	"bytes"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// network carries encoded messages between the members of a group.
type network struct {
	w    *group
	dice dice
	cut  [paxos.MaxReplicas][paxos.MaxReplicas]bool          // broken links, by sender and receiver
	last [paxos.MaxReplicas][paxos.MaxReplicas]time.Duration // newest delivery on an ordered link
	free [paxos.MaxReplicas][paxos.MaxReplicas]time.Duration // end of the last large message on a link
	trap [paxos.MaxReplicas][paxos.MaxReplicas]bool          // links that an ambush has cut
	kept [paxos.MaxReplicas][]keptMessage                    // the adversary's delayed messages, by sender

	scratch []byte // buffer for the encoding of a message
}

// send sends messages of one sender.
func (n *network) send(messages []paxos.Envelope) {
	for _, e := range messages {
		n.w.check.sent(e)
		n.sendOne(e)
	}
}

func (n *network) sendOne(e paxos.Envelope) {
	w := n.w
	n.scratch = paxos.AppendEnvelope(n.scratch[:0], e)
	frame := bytes.Clone(n.scratch)
	w.trace.note(w.now, noteSend, uint64(e.From)<<8|uint64(e.To), hash(frame))
	if w.verbose() {
		w.printf("member %d to %d: %s", e.From, e.To, describeMessage(e.Message))
	}
	if _, ok := e.Message.(paxos.Started); w.nodes[e.From].disk.fork && !ok {
		w.printf("  lost, of an old copy")
		return
	}
	copies := 1
	if !w.calm {
		if n.keep(e, frame) {
			return
		}
		if w.scene.drops(e, frame) || n.cut[e.From][e.To] || n.trap[e.From][e.To] || n.dice.chance(w.plan.loss) {
			w.printf("  lost")
			w.mark("message lost")
			n.lost(e.From, e.To)
			return
		}
		if n.dice.chance(w.plan.double) {
			copies = 2
			w.mark("message doubled")
		}
	}
	sent := w.now
	// Older messages arrive only for a short time after the faults have stopped, also in part.
	arrives := func() bool { return !w.calm || sent >= w.calmAt || w.now <= w.calmAt+maxLate }
	for range copies {
		at := w.now + n.delay()
		if w.plan.ordered || w.calm { // the streams of origins need a time in which links keep the order
			last := &n.last[e.From][e.To]
			at = max(at, *last)
			*last = at
		}
		if free := &n.free[e.From][e.To]; paxos.Bulk(e.Message) && !w.calm { // small messages overtake it
			*free = max(*free, w.now) + w.transmit(len(frame))
			at += *free - w.now
		}
		w.after(at-w.now, func() {
			if arrives() {
				n.deliver(e.From, e.To, frame)
			}
		})
		if paxos.Bulk(e.Message) && n.dice.chance(0.5) {
			// The first bytes of a large message arrive before the last ones.
			w.after((at-w.now)/2, func() {
				if to := w.nodes[e.To]; arrives() && !n.cut[e.From][e.To] && !n.trap[e.From][e.To] {
					to.put(func(r *replica.Replica) { r.Heard(e.From) })
				}
			})
		}
	}
}

func (n *network) delay() time.Duration {
	w := n.w
	t := n.dice.between(w.plan.delay/4, 2*w.plan.delay)
	if !w.calm && n.dice.chance(w.plan.tail) {
		t += n.dice.around(w.plan.late)
		w.mark("message late")
	}
	return t
}

// clientDelay returns the delay of a message between a client and a member.
func (n *network) clientDelay() time.Duration {
	return n.dice.between(n.w.plan.delay/4, 2*n.w.plan.delay)
}

// lost sometimes tells the sender that a message may be lost.
func (n *network) lost(from, to paxos.ReplicaID) {
	if n.dice.chance(n.w.plan.lostSig) {
		sender := n.w.nodes[from]
		sender.later(n.dice.between(0, 10*time.Millisecond), func() {
			sender.put(func(r *replica.Replica) { r.Lost(to) })
		})
	}
}

func (n *network) deliver(from, to paxos.ReplicaID, frame []byte) {
	w := n.w
	node := w.nodes[to]
	if node.rep == nil || (n.cut[from][to] || n.trap[from][to]) && !w.calm {
		w.mark("message lost")
		n.lost(from, to)
		return
	}
	e := must(paxos.DecodeEnvelope(frame))
	w.trace.note(w.now, noteDeliver, uint64(from)<<8|uint64(to), hash(frame))
	w.check.delivered(e)
	node.put(func(r *replica.Replica) { r.Receive(e) })
}

// calm shortens the delays of ordered links, because some older messages will never arrive.
func (n *network) calm() {
	for from := range n.last {
		for to := range n.last[from] {
			n.last[from][to] = min(n.last[from][to], n.w.calmAt+maxLate)
		}
	}
}

// heal restores every link.
func (n *network) heal() { n.cut = [paxos.MaxReplicas][paxos.MaxReplicas]bool{} }

// isolate cuts all links of a member.
func (n *network) isolate(id paxos.ReplicaID) {
	for o := range n.cut {
		n.cut[id][o], n.cut[o][id] = true, true
	}
}

// split separates the members in set from the others.
func (n *network) split(set uint) {
	for a := range n.cut {
		for b := range n.cut {
			if set>>a&1 != set>>b&1 {
				n.cut[a][b] = true
			}
		}
	}
}
