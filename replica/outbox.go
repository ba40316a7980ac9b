package replica

import (
	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// outbox collects the next [Output]. It is all that the parts of a replica know of the world: they
// put messages, replies and events here, in the order in which these arise. So a test of a part needs
// no group, only an outbox to look into.
type outbox struct {
	Output
	self *Identity // the sender of the messages
}

// take returns the collected work, and begins the next Output.
func (o *outbox) take() Output {
	out := o.Output
	o.Output = Output{}
	return out
}

// send adds a message for another member.
func (o *outbox) send(to paxos.ReplicaID, m paxos.Message) { o.sendAs(o.self.Cluster, to, m) }

// broadcast sends a message to each of some members.
func (o *outbox) broadcast(to paxos.Members, m paxos.Message) {
	for id := range to.All() {
		o.send(id, m)
	}
}

// sendAs is send with the given cluster. The hello of an empty member has none.
func (o *outbox) sendAs(cluster paxos.ClusterID, to paxos.ReplicaID, m paxos.Message) {
	o.Messages = append(o.Messages, paxos.Envelope{
		Cluster: cluster, Group: o.self.Group, From: o.self.Index, To: to, Incarnation: o.self.Incarnation, Message: m,
	})
}

// reply gives a request its outcome. Origins and followers repeat their own requests.
func (o *outbox) reply(t Token, outcome Outcome, data []byte) {
	switch t.(type) {
	case relayed, readIndexRequest:
	default:
		o.answer(Reply{Token: t, Outcome: outcome, Data: data})
	}
}

// answer adds a reply. The steps of a run share one.
func (o *outbox) answer(r Reply) {
	done := true
	if step, ok := r.Token.(*Step); ok {
		r, done = step.finish(r)
	}
	if done {
		o.Replies = append(o.Replies, r)
	}
}

func (o *outbox) event(text string, attrs ...any) {
	o.Events = append(o.Events, Event{Text: text, Attrs: attrs})
}

func (o *outbox) warn(text string, attrs ...any) {
	o.Events = append(o.Events, Event{Text: text, Attrs: attrs, Warn: true})
}

// Recycle lets a later [Output] reuse the list of replies of an earlier one. Their data
// stays valid. The call is optional.
func (r *Replica) Recycle(replies []Reply) {
	if len(r.out.Replies) == 0 {
		r.out.Replies = reuse.Emptied(replies)
	}
}

// arena is the memory that the small replies of an Output share. A collection of a large heap is
// expensive, so requests leave as little garbage as possible.
type arena []byte

const (
	arenaBytes = 8 << 10
	// maxArena is the capacity from which the arena is not reused. It would keep a huge reply in memory until small ones had filled the rest.
	maxArena = 4 << 20
	// maxCopied is the length from which the arena is not reused either. The next large reply would copy it.
	maxCopied = 64 << 10
	// minRoom is the least [Allowance.Room] that is worth a try.
	minRoom = 64
)

// reserve makes room for a small reply, so that the arena rarely copies earlier ones.
func (a *arena) reserve() {
	if cap(*a)-len(*a) < arenaBytes/16 || cap(*a) >= maxArena || len(*a) >= maxCopied {
		*a = make([]byte, 0, arenaBytes)
	}
}

// roomFor returns the memory whose spare capacity takes the reply to a query.
func (a *arena) roomFor(allow *Allowance) *[]byte {
	if cap(allow.Room)-len(allow.Room) >= minRoom {
		return &allow.Room
	}
	a.reserve()
	return (*[]byte)(a)
}

// leastMoved is the length from which a reply costs more as garbage in the arena than as a copy.
const leastMoved = 16

// moveReply copies the reply to a step into the memory of its run, if that has enough.
func moveReply(t Token, reply []byte) (_ []byte, moved bool) {
	step, ok := t.(*Step)
	if !ok {
		return reply, false
	}
	room := &step.run.Allow.Room
	if cap(*room)-len(*room) < len(reply) {
		return reply, false
	}
	start := len(*room)
	*room = append(*room, reply...)
	return (*room)[start:len(*room):len(*room)], true
}
