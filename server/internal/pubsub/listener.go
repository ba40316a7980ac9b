package pubsub

import (
	"bytes"

	"diskv/internal/redis/resume"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// Listener passes the publications of logged commands to the broker. Only the event loop
// uses it.
type Listener struct {
	node   *node.Node
	broker *Broker

	store *kv.Store // nil until the member knows its first leader
	// missed is the last slot of the group at that moment. Up to it, the member only
	// catches up. Its subscribers may have got these messages from another member.
	missed paxos.Slot
	// inherited is the last slot of earlier leaders, while this member leads.
	inherited paxos.Slot
	leading   bool

	last    resume.ID  // of the last logged message
	applied paxos.Slot // as the feed knows it
}

// Request is the token of a client's command.
type Request interface {
	// Published follows each message of the command.
	Published()
}

// NewListener returns the listener of a member.
func NewListener(n *node.Node, b *Broker) *Listener { return &Listener{node: n, broker: b} }

// Follow connects the listener to the replica's present store and role.
func (l *Listener) Follow(r *replica.Replica) {
	_, known, leading := r.Leader()
	if leading && !l.leading {
		l.inherited = r.Status().Last
	}
	l.leading = leading
	if !known || l.node.Options().Shardmaster() {
		return
	}
	if l.store == nil {
		l.missed = max(l.inherited, l.node.LeaderCommit())
	}
	if store := node.StoreOf(r); store != l.store {
		l.replaceStore(store)
		store.Listen(func(p kv.Publication) { l.publish(r, p) })
	}
	if applied := r.Applied(); applied != l.applied {
		l.applied = applied
		l.broker.feed.reach(resume.EndOfSlot(uint64(applied)))
	}
	l.broker.keeper.sharded.Store(l.store.Sharded())
	if r.Level() >= release.ResumedSubscribers {
		l.broker.keeper.atLevel.Store(true)
	}
}

// Inherited returns the last slot of earlier leaders, if this member leads.
func (l *Listener) Inherited() (slot paxos.Slot, leading bool) { return l.inherited, l.leading }

// CaughtUp reports whether a store has reached the slots that the group chose while this
// member was away.
func (l *Listener) CaughtUp(store *kv.Store) bool {
	return l.store != nil && paxos.Slot(store.Slot()) >= l.missed
}

// replaceStore changes the store. The replacement of a wrong state applies old slots again,
// and their messages must not repeat.
func (l *Listener) replaceStore(store *kv.Store) {
	if l.store != nil {
		l.missed = max(l.missed, paxos.Slot(l.store.Slot()))
		if paxos.Slot(store.Slot()) > l.missed {
			l.broker.feed.skip()
		}
	}
	l.store = store
	l.broker.feed.lose(resume.EndOfSlot(max(uint64(l.missed), store.Slot())))
}

// fresh reports whether subscribers may get the messages of the store's present slot.
func (l *Listener) fresh() bool { return paxos.Slot(l.store.Slot()) > l.missed }

// publish delivers a publication of the store. Each member serves its own subscribers. Only
// the leader that proposed the command tells the other groups.
func (l *Listener) publish(r *replica.Replica, p kv.Publication) {
	if !l.fresh() {
		return
	}
	id := l.name(p)
	if l.broker.Listens() {
		l.broker.feed.post(p, id)
		if req, ok := r.Running().(Request); ok {
			req.Published()
		}
	} else {
		l.broker.feed.lose(id)
	}
	_, _, leading := r.Leader()
	proposed := leading && l.leading && paxos.Slot(l.store.Slot()) > l.inherited
	if proposed && (p.Scope == kv.ToCluster && l.store.Sharded() || p.Scope == kv.ToGroup && l.store.ClusterScope()) {
		l.broker.outgoing.post(p, resume.ID{})
	}
}

// name returns the next ID of the log for a publication. The event keymiss gets none, because a read may raise it at one member alone.
func (l *Listener) name(p kv.Publication) resume.ID {
	const event = "keymiss"
	if p.Scope == kv.ToGroup && (string(p.Payload) == event || bytes.HasSuffix(p.Channel, []byte("__:"+event))) {
		return resume.ID{}
	}
	l.last = l.last.NextInLog(l.store.Slot())
	return l.last
}
