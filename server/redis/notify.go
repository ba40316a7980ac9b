package redis

import (
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// listener passes the publications of logged commands to the broker. It belongs to the
// loop.
type listener struct {
	store *kv.Store // nil until the member knows its first leader
	// missed is the last slot of the group at that moment. Up to it, the member only
	// catches up. Its subscribers may have got these messages from another member.
	missed paxos.Slot
	// inherited is the last slot of earlier leaders, while this member leads.
	inherited paxos.Slot
	leading   bool
}

// listen follows the replica's store and role.
func (srv *Server) listen(r *replica.Replica) {
	l := &srv.listener
	_, known, leading := r.Leader()
	if leading && !l.leading {
		l.inherited = r.Status().Last
	}
	if l.leading = leading; !known || srv.opts.Shardmaster() {
		return
	}
	if l.store == nil {
		l.missed = max(l.inherited, srv.node.LeaderCommit())
	}
	if store := node.StoreOf(r); store != l.store {
		l.follow(store)
		store.Listen(func(p kv.Publication) { srv.publishLogged(r, p) })
	}
}

// follow changes the store. The replacement of a wrong state applies slots again whose
// messages have left already.
func (l *listener) follow(store *kv.Store) {
	if l.store != nil {
		l.missed = max(l.missed, paxos.Slot(l.store.Slot()))
	}
	l.store = store
}

// fresh reports whether subscribers may get the messages of the store's present slot.
func (l *listener) fresh() bool { return paxos.Slot(l.store.Slot()) > l.missed }

// publishLogged delivers a publication of the store. Each member serves its own
// subscribers. Only the leader that proposed the command tells the other groups.
func (srv *Server) publishLogged(r *replica.Replica, p kv.Publication) {
	l := &srv.listener
	slot := paxos.Slot(l.store.Slot())
	if !l.fresh() {
		return
	}
	if srv.broker.bytes.Load() > 0 {
		srv.broker.feed.post(p)
	}
	if _, _, leading := r.Leader(); p.Scope != kv.ToCluster || !leading || !l.leading || slot <= l.inherited {
		return
	}
	if srv.opts.Service == paxos.ServiceSharded {
		srv.outgoing.post(p)
	}
}

// dispatch does the work for subscribers that must not run on the event loop, until the
// server closes.
func (srv *Server) dispatch() {
	for view := srv.router.View(); ; {
		select {
		case <-srv.broker.feed.filled:
			srv.broker.do(func() {})
		case <-srv.outgoing.filled:
			others := srv.router.View().Strangers()
			for _, p := range srv.outgoing.take() {
				srv.router.RelayLater(others, resp.AppendCommand(nil, []byte("PUBLISH"), p.Channel, p.Payload))
			}
		case <-view.Replaced():
			old := view
			if view = srv.router.View(); old.HadLeader && old.Leader != view.Leader {
				srv.announceLeader(old.Leader, view.Leader)
			}
			srv.unsubscribeMigrated()
		case <-srv.closed:
			return
		}
	}
}

// expiryInterval is the shortest interval between two batches that only remove expired
// keys.
const expiryInterval = 20 * time.Millisecond

// expire removes expired keys at a leader. In an idle group they would otherwise stay, and
// clients at any member would wait for their invalidations and notifications.
func (srv *Server) expire(r *replica.Replica, now time.Duration) {
	if now-srv.expired < expiryInterval || srv.opts.Shardmaster() || srv.lazyExpiry.Load() || srv.pause.Load().lasts(now) {
		return
	}
	srv.expired = now
	if clock, leading := r.LeaderTime(); leading {
		if at, ok := node.StoreOf(r).NextExpiry(); ok && at <= clock {
			r.AdvanceTime()
		}
	}
}
