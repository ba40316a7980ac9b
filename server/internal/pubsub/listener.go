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

	store    *kv.Store
	starting bool // the member has yet to know its first leader
	// missed is the last slot of the group at that moment. Up to it, the member only
	// catches up. Its subscribers may have got these messages from another member.
	missed paxos.Slot
	// inherited is the last slot of earlier leaders, while this member leads.
	inherited paxos.Slot
	leading   bool
	// early means that the member had subscribers while it was starting. The messages up to missed may be newer than their subscriptions.
	early bool

	last    resume.ID  // of the last logged message
	crossed resume.ID  // of the last one for other groups, as they know it
	applied paxos.Slot // as the feed knows it
}

// Request is the token of a client's command.
type Request interface {
	// Published follows each message of the command.
	Published()
}

// NewListener returns the listener of a member.
func NewListener(n *node.Node, b *Broker) *Listener {
	return &Listener{node: n, broker: b, starting: true}
}

// Follow connects the listener to the replica's present store and role.
func (l *Listener) Follow(r *replica.Replica) {
	_, known, leading := r.Leader()
	if leading && !l.leading {
		l.inherited = r.Status().Last
	}
	l.leading = leading
	if l.node.Options().Shardmaster() {
		return
	}
	l.followGroup(r)
	if l.starting {
		l.early = l.broker.Bytes() > 0
	}
	if l.starting && known {
		l.starting = false
		l.missed = max(l.missed, l.inherited, l.node.LeaderCommit())
	}
	if store := node.StoreOf(r); store != l.store {
		l.replaceStore(store)
		store.Listen(func(p kv.Publication) { l.publish(r, p) })
	}
	if applied := r.Applied(); applied != l.applied {
		l.applied = applied
		l.broker.feed.reach(resume.EndOfSlot(uint64(applied)), l.crossed)
	}
}

// followGroup tells the keeper what the group is, and what it can do.
func (l *Listener) followGroup(r *replica.Replica) {
	k := l.broker.keeper
	if sharded := node.StoreOf(r).Sharded(); sharded != k.sharded.Load() {
		k.sharded.Store(sharded)
	}
	if keeps := k.sharded.Load() && !sharesShardChannels(node.StoreOf(r)); keeps != k.keepsShards.Load() {
		k.keepsShards.Store(keeps)
	}
	if incarnation := uint64(r.Identity().Cluster); incarnation != k.incarnation.Load() {
		k.incarnation.Store(incarnation)
	}
	if !k.recovers.Load() && r.Level() >= release.RecoveredMessages {
		k.recovers.Store(true)
	}
}

// Inherited returns the last slot of earlier leaders, if this member leads.
func (l *Listener) Inherited() (slot paxos.Slot, leading bool) { return l.inherited, l.leading }

// CaughtUp reports whether a store has reached the slots that the group chose while this
// member was away.
func (l *Listener) CaughtUp(store *kv.Store) bool {
	return !l.starting && paxos.Slot(store.Slot()) >= l.missed
}

// replaceStore changes the store. The replacement of a wrong state applies old slots again,
// and their messages must not repeat.
func (l *Listener) replaceStore(store *kv.Store) {
	if l.store != nil {
		l.missed = max(l.missed, paxos.Slot(l.store.Slot()))
		if paxos.Slot(store.Slot()) > l.missed || l.early && store.Slot() > l.store.Slot() {
			l.early = false
			l.broker.feed.skip()
		}
	}
	l.store = store
	l.broker.feed.lose(resume.EndOfSlot(store.Slot()))
}

// fresh reports whether subscribers may get the messages of the store's present slot.
func (l *Listener) fresh() bool { return !l.starting && paxos.Slot(l.store.Slot()) > l.missed }

// publish delivers a publication of the store. Each member serves its own subscribers. Only
// the leader that proposed the command tells the other groups.
func (l *Listener) publish(r *replica.Replica, p kv.Publication) {
	id := l.name(p)
	crosses := l.crosses(p.Scope)
	var crossing resume.Label
	if crosses && id.Source == resume.Log && r.Level() >= release.RecoveredMessages {
		crossing = resume.Label{ID: resume.ID{Source: resume.LogOf(uint64(r.Identity().Cluster)), Seq: id.Seq}, After: l.crossed.Seq}
		l.crossed = crossing.ID
	}
	if !l.fresh() {
		l.skip(id)
		return
	}
	if l.broker.Listens() {
		l.broker.feed.post(p, id, crossing)
		if req, ok := r.Running().(Request); ok {
			req.Published()
		}
	} else {
		l.broker.feed.lose(id)
	}
	_, _, leading := r.Leader()
	proposed := leading && l.leading && paxos.Slot(l.store.Slot()) > l.inherited
	if proposed && crosses {
		l.broker.outgoing.post(p, resume.ID{}, crossing)
	}
}

// crosses reports whether the messages of a scope go to the other groups.
func (l *Listener) crosses(scope kv.Scope) bool {
	switch scope {
	case kv.ToGroup:
		return l.store.ClusterScope()
	case kv.ToShard:
		return sharesShardChannels(l.store)
	case kv.ToCluster:
	}
	return l.store.Sharded()
}

// sharesShardChannels reports whether all groups get each shard message.
func sharesShardChannels(store *kv.Store) bool {
	forwards, ofCluster := store.ClusterForward()
	return forwards && ofCluster
}

// skip leaves out a message from the time in which the member was away.
func (l *Listener) skip(id resume.ID) {
	l.broker.feed.lose(id)
	if l.early {
		l.early = false
		l.broker.feed.skip()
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
