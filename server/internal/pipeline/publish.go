package pipeline

import (
	"math"
	"runtime"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
	"diskv/server/route"
)

var replyUndelivered = resp.AppendError(nil, verdict.UnknownResult+" the message may have reached only some subscribers, "+
	"because no majority of the members has confirmed it: see diskvctl status")

// publishesHere reports whether the channel of a publication belongs to this group. Then it needs a majority, but no leader.
func (e *executor) publishesHere(req *command.Request) bool {
	return !req.Keyed || e.session.Forwarded || e.member.Router.View().HasChannels(req.Shard)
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
	if w.ordered == w.wrote && !w.ahead {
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
	fromProxy := messages[0].Message != nil
	deadline := time.Now().Add(2 * e.member.Options.Replica.RequestTimeout) // as for a write without a leader
	switch {
	case e.session.Forwarded:
		e.deliverRelayed(messages)
	case e.member.Router.LacksMajority():
		e.deliverAfterOutage(messages, deadline)
	case fromProxy && e.conn.Gone(): // it sends them to the next member
		e.refuseMessages(messages)
	default:
		e.deliverOwn(messages, deadline)
	}
}

// deliverAfterOutage holds messages like writes. They would reach only the subscribers of this member.
func (e *executor) deliverAfterOutage(messages []*request, deadline time.Time) {
	begun := time.Now()
	givenUp := func() bool { return (e.session.Relay || time.Since(begun) >= relay.GivesUpAfter) && e.conn.Gone() }
	stop := e.conn.AwaitOthers()
	ended := e.member.Router.AwaitMajority(deadline, givenUp)
	stop()
	if ended {
		e.deliverOwn(messages, deadline)
	} else {
		e.refuseMessages(messages)
	}
}

func (e *executor) refuseMessages(messages []*request) {
	for _, req := range messages {
		req.outcome = replica.Done
		req.reply = resp.AppendError(nil, req.errorFor(e.member.noLeader()))
	}
}

// count gives a message its reply.
func (req *request) count(receivers int64) {
	req.outcome = replica.Done
	req.reply = resp.AppendInt(nil, receivers)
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
func (e *executor) deliverRelayed(messages []*request) {
	for _, req := range messages {
		message := e.publicationOf(req)
		outcome := e.session.Broker.PublishRelayed(message, req.label())
		if req.Replicated != nil && !outcome.IsCopy && e.member.Replicas.Wanted() {
			e.member.Replicas.Add(message)
		}
		req.count(outcome.Receivers)
	}
}

// deliverOwn delivers the messages of a client, and waits for the other members.
func (e *executor) deliverOwn(messages []*request, deadline time.Time) {
	router := e.member.Router
	others := router.Siblings()
	if messages[0].kind == publications || router.View().SharesShardChannels() {
		others = append(others, router.OtherGroups()...)
	}
	if len(others) > 0 {
		e.orderMessages()
	}
	replicates, leader := e.replicator()
	receivers := make([]int64, len(messages))
	labels := make([]resume.Label, len(messages))
	publisher := e.session.Broker.BeginPublishing(messages[0].label().Turn)
	for i, req := range messages {
		message := e.publicationOf(req)
		var outcome pubsub.Outcome
		outcome, labels[i] = publisher.Publish(message, req.label().Turn)
		receivers[i] = outcome.Receivers
		if replicates && !outcome.IsCopy {
			e.member.Replicas.Add(message)
		}
	}
	if len(others) == 0 {
		publisher.End()
		for i, req := range messages {
			req.count(receivers[i])
		}
		return
	}
	await := router.BeginRelay(envelopes(others, leader, messages, labels), deadline)
	publisher.End()
	for i, delivery := range await() {
		if e.session.CountsAll() {
			receivers[i] += delivery.Receivers
		}
		messages[i].count(receivers[i])
		if !delivery.HasMajority() {
			messages[i].reply = replyUndelivered
			e.session.Broker.Abandon(labels[i].ID)
		}
	}
}

// envelopes encodes messages for other members. One of them may be the replicator.
func envelopes(others []string, replicator string, messages []*request, labels []resume.Label) (all []route.Envelope) {
	encode := func(addrs []string, replicates bool) {
		commands := make([][]byte, len(messages))
		for i, req := range messages {
			var turn *resume.Turn
			if replicates {
				turn = &labels[i].Turn
			}
			commands[i] = AppendRelayed(nil, turn, labels[i], req.Command.Args...)
		}
		all = append(all, route.Envelope{Addrs: addrs, Commands: commands})
	}
	if i := slices.Index(others, replicator); i >= 0 {
		others = slices.Delete(others, i, i+1)
		encode([]string{replicator}, true)
	}
	if len(others) > 0 {
		encode(others, false)
	}
	return all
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

// label returns the label with which a message has come. A member of release 0.7 may name only its turn.
func (req *request) label() resume.Label {
	switch {
	case req.Message != nil:
		return *req.Message
	case req.Replicated != nil:
		return resume.Label{Turn: *req.Replicated}
	}
	return resume.Label{}
}
