package sim

import (
	"bytes"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// maxHosts bounds the machines that a group has in the course of a run.
const maxHosts = 16

// links has a value for each sender and receiver, by their numbers as hosts.
type links[T any] [maxHosts][maxHosts]T

// network carries encoded messages between the machines of a group.
type network struct {
	w    *group
	dice dice
	cut  links[bool]                 // broken links
	last links[time.Duration]        // newest delivery on an ordered link
	free links[time.Duration]        // end of the last large message on a link
	trap links[bool]                 // links that an ambush has cut
	kept [paxos.MaxReplicas][]packet // the adversary's delayed messages, by the sender's place

	scratch []byte // buffer for the encoding of a message
}

// packet is a message on its way.
type packet struct {
	from, to *node
	address  string // which the sender knows for the receiver's place
	frame    []byte

	// Of the sender.
	process int
	since   uint64 // which it claims for its place
	member  bool   // it votes
	watches bool   // it may learn of a loss
}

// send sends the messages of a machine.
func (n *network) send(from *node, messages []paxos.Envelope) {
	for _, e := range messages {
		n.w.check.sent(from, e)
		from.markAskedCopy(e)
		n.sendOne(from, e)
	}
}

func (n *network) sendOne(from *node, e paxos.Envelope) {
	w := n.w
	n.scratch = paxos.AppendEnvelope(n.scratch[:0], e)
	// The transport reports the first loss to an absent member, not also that of the notice which follows.
	_, notice := e.Message.(paxos.MemberNotice)
	_, joined := e.Message.(paxos.Joined) // a part of the notice
	address := from.rep.Members().Places[e.To].Address
	p := packet{
		from: from, to: w.hostAt(address), address: address, frame: bytes.Clone(n.scratch),
		process: from.process, since: from.rep.Since(), member: from.disk.id.Phase == replica.PhaseMember, watches: !notice && !joined,
	}
	w.trace.note(w.now, noteSend, uint64(e.From)<<8|uint64(e.To), hash(p.frame))
	if w.verbose() {
		w.printf("member %v to %v: %s", from, p.to, describeMessage(e.Message))
	}
	if _, ok := e.Message.(paxos.Started); from.disk.fork && !ok {
		w.printf("  lost, of an old copy")
		return
	}
	if p.to == nil || p.to.id != e.To {
		w.mark("changes: message to an outdated address")
		return
	}
	copies := 1
	if !w.calm {
		if n.keep(e, p) {
			return
		}
		if w.scene.drops(e, p) || n.blocks(p) || n.dice.chance(w.plan.loss) {
			w.printf("  lost")
			w.mark("message lost")
			n.lost(p)
			return
		}
		if n.dice.chance(w.plan.double) {
			copies = 2
			w.mark("message doubled")
		}
	}
	for range copies {
		n.carry(p, paxos.Bulk(e.Message))
	}
}

// carry schedules the arrival of a packet.
func (n *network) carry(p packet, bulk bool) {
	w := n.w
	sent, at := w.now, w.now+n.delay()
	if w.plan.ordered || w.calm { // the streams of origins need a time in which links keep the order
		last := &n.last[p.from.host][p.to.host]
		at = max(at, *last)
		*last = at
	}
	if free := &n.free[p.from.host][p.to.host]; bulk && !w.calm { // small messages overtake it
		*free = max(*free, w.now) + w.transmit(len(p.frame))
		at += *free - w.now
	}
	w.after(at-w.now, func() {
		if n.arrives(sent) {
			n.deliver(p)
		}
	})
	if bulk && n.dice.chance(0.5) {
		// The first bytes of a large message arrive before the last ones.
		w.after((at-w.now)/2, func() {
			if n.arrives(sent) && !n.blocks(p) && p.to.listens == p.address {
				p.to.put(func(r *replica.Replica) { r.Heard(p.from.id) })
			}
		})
	}
}

// arrives reports whether a message can still arrive. Older messages do so only for a short time
// after the faults have stopped, also in part.
func (n *network) arrives(sent time.Duration) bool {
	w := n.w
	return !w.calm || sent >= w.calmAt || w.now <= w.calmAt+maxLate
}

// blocks reports whether the link of a packet is cut.
func (n *network) blocks(p packet) bool {
	return n.cut[p.from.host][p.to.host] || n.trap[p.from.host][p.to.host]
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
func (n *network) lost(p packet) {
	if p.watches && n.dice.chance(n.w.plan.lostSig) {
		p.from.later(n.dice.between(0, 10*time.Millisecond), func() {
			p.from.put(func(r *replica.Replica) { r.Lost(p.to.id) })
		})
	}
}

func (n *network) deliver(p packet) {
	w := n.w
	if p.to.asks() && !n.blocks(p) {
		p.to.outage.asking.Receive(must(paxos.DecodeEnvelope(p.frame)))
		return
	}
	if !p.to.runs() || p.to.listens != p.address || n.blocks(p) && (!w.calm || w.unchecked()) || n.refuses(p) {
		w.mark("message lost")
		n.lost(p)
		return
	}
	e := must(paxos.DecodeEnvelope(p.frame))
	if _, vote := e.Message.(paxos.Promise); vote && p.to.disk.fork {
		return // it answers a Prepare that the old copy has forgotten; see mayPutBack
	}
	w.trace.note(w.now, noteDeliver, uint64(e.From)<<8|uint64(e.To), hash(p.frame))
	w.check.delivered(p, e)
	p.to.put(func(r *replica.Replica) { r.Receive(e) })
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
func (n *network) heal() { n.cut = links[bool]{} }

// isolate cuts all links of a machine.
func (n *network) isolate(of *node) {
	for o := range n.cut {
		n.cut[of.host][o], n.cut[o][of.host] = true, true
	}
}

// split separates the hosts in set from the others.
func (n *network) split(set uint) {
	for a := range n.cut {
		for b := range n.cut {
			if set>>a&1 != set>>b&1 {
				n.cut[a][b] = true
			}
		}
	}
}
