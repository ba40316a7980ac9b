package pipeline

import (
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
)

// Redis runs one command at a time, so a client gets the messages of a command between its reply and the next one.
// Here a batch runs as a whole, and messages have their own queue. For a client that listens, the event loop therefore
// notes the moments of each request, and the replies are merged with the queue by those moments.
//
// A forwarded write has its reply before this member has applied it, and so before its messages exist. The member
// then catches up with the leader before it answers the next command of a listener, or changes what a client listens to.

var _ pubsub.Request = (*request)(nil)

// Published implements [pubsub.Request].
func (req *request) Published() {
	if req.batch.listens {
		req.published = push.Now()
	}
}

// orderPushes prepares the merge for the requests of an executed batch.
func (w *Replies) orderPushes(reqs []request) {
	w.collectPushes()
	for i := 1; i < len(reqs); i++ {
		reqs[i].follows = max(reqs[i].follows, reqs[i-1].published)
	}
	// A read may have run after a later one. No invalidation may precede the reply that it makes stale.
	earliest := push.Now()
	for i := len(reqs) - 1; i >= 0; i-- {
		if reqs[i].follows != 0 {
			earliest = min(earliest, reqs[i].follows)
		}
		// With tracking, a request without a moment has not run on the loop. The early replies before it need one all the same.
		if reqs[i].follows != 0 || w.session.Tracker != nil {
			reqs[i].follows = earliest
		}
	}
}

// collectPushes brings the messages of all applied commands into the client's queue, in the order of their causes.
func (w *Replies) collectPushes() {
	if w.session.Subscribed() {
		w.session.Broker.Flush()
		w.out.SortPushes()
	}
}

// withinReply reports whether a message would split a reply, or would be taken for that to a step.
func (w *Replies) withinReply() bool { return w.capturing || w.session.InExec }

// takePushes appends the messages that precede the next command of a listener. All executed commands have their replies.
func (w *Replies) takePushes() {
	if !w.session.Listens() || w.withinReply() {
		return
	}
	w.catchUpBriefly()
	if w.out.Detached() { // its answer follows them in the queue
		w.session.Broker.Flush()
		return
	}
	w.out.LockWriter()
	w.collectPushes()
	w.out.TakePushes()
}

// noteForwarded records that another member has executed a request.
func (w *Replies) noteForwarded(p *kv.Prepared) {
	if p.Write {
		w.wroteAway = true
		w.ahead = w.ahead || w.member.inOwnGroup(p)
	}
}
func (m *Member) inOwnGroup(p *kv.Prepared) bool { return !p.Keyed || m.Router.View().Serves(p.Shard) }

// changesListening reports whether a command decides which messages its client gets.
func changesListening(cmd *command.Command) bool {
	return changesSubscriptions(cmd) || cmd.Handler == "client|tracking"
}

func changesSubscriptions(cmd *command.Command) bool {
	const subscription = kv.PubSub | kv.WhileSubscribed
	return cmd.Spec.Flags&subscription == subscription
}

// isHealthCheck reports whether a command is a subscriber's PING, with a short argument at most.
func (p *Pipeline) isHealthCheck(cmd *command.Command) bool {
	const longest = 256
	return cmd.Handler == "ping" && len(cmd.Args[len(cmd.Args)-1]) <= longest && p.session.Subscribed()
}

// Detachable implements [conn.Service]. A proxy would gain nothing, because it awaits its confirmations.
func (p *Pipeline) Detachable() bool {
	if p.err != nil || p.next.Spec == nil {
		return false
	}
	if !changesSubscriptions(&p.next) && !p.isHealthCheck(&p.next) {
		return false
	}
	follows := p.session.Tx.Open || len(p.executor.batch.reqs) > 0
	return !follows && !p.session.Relay
}

const (
	// briefCatchUp is the longest wait for the mere position of messages.
	briefCatchUp = time.Second
	// lowDiskCatchUp replaces it at a member that may get no more writes. Its proxies leave, and wait only 500 ms for their replies.
	lowDiskCatchUp = 300 * time.Millisecond
	// lagTime is the time without such waits after one has failed. A member that lags far must still serve its clients.
	lagTime = 10 * time.Second
)

// catchUpBriefly is catchUp where no message would be lost without it.
func (w *Replies) catchUpBriefly() {
	m := w.member
	if !w.ahead || m.Node.Uptime() < time.Duration(m.lagsUntil.Load()) {
		return
	}
	limit := briefCatchUp
	if _, low := m.Node.LowDisk(); low {
		limit = lowDiskCatchUp
	}
	w.catchUp(limit)
	if w.ahead {
		m.lagsUntil.Store(int64(m.Node.Uptime() + lagTime))
	}
}

// catchUp waits until this member has applied the client's forwarded writes, or for the limit. A member that
// forwards takes no linearizable reads, so it cannot use a barrier.
func (w *Replies) catchUp(limit time.Duration) {
	if !w.ahead {
		return
	}
	m, end := w.member, time.Now().Add(limit)
	info := resp.InfoFields(m.Router.QueryLeader(limit, command.Args("INFO", "diskv")).Str)
	commit, known := resp.ParseInt([]byte(info["slot_commit"]))
	for pause := time.Millisecond; known && time.Now().Before(end); pause += pause / 4 {
		var applied paxos.Slot
		err := m.Node.Do(func(r *replica.Replica) { applied = r.Applied() })
		if err != nil || applied >= paxos.Slot(commit) {
			w.ahead = false
			w.wrote = max(w.wrote, applied)
			return
		}
		time.Sleep(pause)
	}
}
