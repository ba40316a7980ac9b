package pipeline

import (
	"math"
	"runtime"
	"slices"
	"strconv"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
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

// orderMessages tells the other members of the group which slot must precede the client's next messages. A member that lags
// behind the client's forwarded writes does not know their slot, and names the largest one. The others then apply all acknowledged writes.
func (e *executor) orderMessages() {
	w, router := e.replies, e.member.Router
	view := router.View()
	if w.ordered == w.wrote && !w.ahead || view.Level < release.OrderedMessages && !view.Stateless {
		return
	}
	w.ordered = w.wrote
	slot := int64(w.wrote)
	if w.ahead {
		slot = math.MaxInt64
	}
	router.RelayLater(router.Siblings(), resp.AppendCommand(nil, command.Args("DISKV.MEMBER", "AFTER", strconv.FormatInt(slot, 10))...))
}

// deliver delivers messages of one kind here and at the other members, and gives them their outcome.
func (e *executor) deliver(messages []*request) {
	e.replies.catchUpBriefly() // the messages of the client's earlier scripts come first
	// Go resumes the connection with the newest input first. An earlier SUBSCRIBE or UNSUBSCRIBE
	// should usually win, as in Redis.
	runtime.Gosched()
	receivers := make([]int64, len(messages))
	switch {
	case e.session.Forwarded:
		e.deliverRelayed(messages, receivers)
	case messages[0].Message == nil:
		e.deliverOwn(messages, receivers)
	case !e.conn.Gone(): // a proxy awaits them
		e.deliverOwn(messages, receivers)
		e.member.Router.AwaitLeaving()
	}
	for i, req := range messages {
		req.outcome, req.reply = replica.Done, resp.AppendInt(nil, receivers[i])
	}
}

// publicationOf returns the message of a request, which is about to be delivered.
func (e *executor) publicationOf(req *request) kv.Publication {
	if e.batch.listens && !e.batch.mixed { // otherwise the invalidations of later writes would precede the replies of riders
		req.follows = push.Now()
	}
	p := kv.Publication{Scope: kv.ToShard, Channel: req.Command.Args[1], Payload: req.Command.Args[2]}
	if req.kind == publications {
		p.Scope = kv.ToCluster
	}
	return p
}

// deliverRelayed delivers the messages of another member.
func (e *executor) deliverRelayed(messages []*request, receivers []int64) {
	for i, req := range messages {
		message := e.publicationOf(req)
		receivers[i] = e.session.Broker.PublishRelayed(message, req.label())
		if req.Replicated != nil && e.member.Replicas.Wanted() {
			e.member.Replicas.Add(message, *req.Replicated)
		}
	}
}

// deliverOwn delivers the messages of a client, and waits for the other members.
func (e *executor) deliverOwn(messages []*request, receivers []int64) {
	router := e.member.Router
	others := router.Siblings()
	if messages[0].kind == publications {
		others = append(others, router.OtherGroups()...)
	}
	if len(others) > 0 {
		e.orderMessages()
	}
	replicates, leader := e.replicator()
	all := []recipients{{addrs: others}}
	if i := slices.Index(others, leader); i >= 0 {
		all = []recipients{{addrs: slices.Delete(others, i, i+1)}, {addrs: []string{leader}, replicate: true}}
	}
	publisher := e.session.Broker.BeginPublishing()
	for i, req := range messages {
		message := e.publicationOf(req)
		var label resume.Label
		receivers[i], label = publisher.Publish(message, req.label().Turn)
		if replicates {
			e.member.Replicas.Add(message, req.label().Turn)
		}
		for j := range all {
			all[j].add(label, req)
		}
	}
	for j := range all {
		all[j].begin(router)
	}
	publisher.End()
	for j := range all {
		for i, n := range all[j].end() {
			if e.session.CountsAll() {
				receivers[i] += n
			}
		}
	}
}

// replicator returns the member that adds the next messages to the replication stream: this one, the leader at an address, or none.
// The publisher's member chooses it, because two leaders in a row might both get a message. One that lags cannot know whether the
// stream is on, and leaves that to the leader.
func (e *executor) replicator() (self bool, leader string) {
	view := e.member.Router.View()
	mayBeWanted := view.ReplicatePublish && !view.Leading && !view.Reading
	switch {
	case !e.member.Replicas.Wanted() && !mayBeWanted:
		return false, ""
	case view.Leading:
		return true, ""
	case view.Known:
		return false, view.LeaderAddr
	}
	return false, ""
}

// label returns the label with which a message has come.
func (req *request) label() resume.Label {
	if req.Message == nil {
		return resume.Label{}
	}
	return *req.Message
}
