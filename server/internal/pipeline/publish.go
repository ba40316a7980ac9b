package pipeline

import (
	"runtime"
	"strconv"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
)

// publishesHere reports whether the channel of a publication belongs to this group. Then it needs no leader.
func (e *executor) publishesHere(req *command.Request) bool {
	return !req.Keyed || e.session.Forwarded || e.member.Router.View().Serves(req.Shard)
}

func (e *executor) enqueuePublication(req *command.Request) {
	e.conn.DelayPolling()
	if req.Keyed {
		e.enqueue(req, shardPublications)
	} else {
		e.enqueue(req, publications)
	}
}

// publish delivers the messages of a batch of publications, and answers them.
func (e *executor) publish(b *batch) {
	e.publishDue(b.reqs)
	now := e.member.Node.Uptime()
	for i := range b.reqs {
		if e.session.Forwarded {
			b.reqs[i].Stats.Forwarded() // the publisher's member counts it
		}
		e.replies.begin(&b.reqs[i])
		e.replies.complete(&b.reqs[i], now)
	}
}

// publishDue delivers the messages among some requests, up to the first other request that has not been executed. It
// delivers none that the stop refuses.
func (e *executor) publishDue(reqs []request) {
	var due []*request
	for i := 0; i < len(reqs) && (e.batch.messages != 0 || reqs[0].isMessage()); i++ {
		req := &reqs[i]
		if req.isMessage() && e.replies.stop.refusal(&req.Request) == "" {
			due = append(due, req)
		} else if !req.isPlainlyAnswered() {
			break
		} else if req.kind == writes {
			e.replies.wrote = max(e.replies.wrote, req.slot)
		}
	}
	if len(due) > 0 {
		e.deliver(due)
	}
}

// orderMessages tells the other members of the group which slot must precede the client's next messages.
func (e *executor) orderMessages() {
	w, router := e.replies, e.member.Router
	if w.ordered == w.wrote || router.View().Level < release.OrderedMessages {
		return
	}
	w.ordered = w.wrote
	slot := strconv.FormatUint(uint64(w.wrote), 10)
	router.RelayLater(router.Siblings(), resp.AppendCommand(nil, command.Args("DISKV.MEMBER", "AFTER", slot)...))
}

// deliver delivers messages of one kind here and at the other members, and gives them their outcome.
func (e *executor) deliver(messages []*request) {
	scope, others := kv.ToShard, e.member.Router.Siblings()
	if messages[0].kind == publications {
		scope, others = kv.ToCluster, append(others, e.member.Router.OtherGroups()...)
	}
	e.replies.catchUpBriefly() // the messages of the client's earlier scripts come first
	// Go resumes the connection with the newest input first. An earlier SUBSCRIBE or UNSUBSCRIBE
	// should usually win, as in Redis.
	runtime.Gosched()
	receivers := make([]int64, len(messages))
	for i, req := range messages {
		if e.batch.listens && !e.batch.mixed { // otherwise the invalidations of later writes would precede the replies of riders
			req.follows = push.Now()
		}
		args := req.Command.Args
		receivers[i] = e.session.Broker.Publish(kv.Publication{Scope: scope, Channel: args[1], Payload: args[2]})
	}
	if len(others) > 0 && !e.session.Forwarded {
		commands := make([][]byte, len(messages))
		for i, req := range messages {
			commands[i] = resp.AppendCommand(nil, req.Command.Args...)
		}
		e.orderMessages()
		for i, n := range e.member.Router.RelayBeside(others, commands, e.member.Subscribers.Directory.HasSilentPeer) {
			if e.session.CountsAll() {
				receivers[i] += n
			}
		}
	}
	for i, req := range messages {
		req.outcome, req.reply = replica.Done, resp.AppendInt(nil, receivers[i])
	}
}
