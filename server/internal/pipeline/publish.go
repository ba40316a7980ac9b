package pipeline

import (
	"runtime"

	"diskv/internal/push"
	"diskv/internal/resp"
	"diskv/kv"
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

// publish delivers the messages of a batch here and at the other members, and answers them.
func (e *executor) publish(b *batch) {
	scope, others := kv.ToShard, e.member.Router.Siblings()
	if b.kind == publications {
		scope, others = kv.ToCluster, append(others, e.member.Router.OtherGroups()...)
	}
	e.replies.catchUpBriefly() // the messages of the client's earlier scripts come first
	// Go resumes the connection with the newest input first. An earlier SUBSCRIBE or UNSUBSCRIBE
	// should usually win, as in Redis.
	runtime.Gosched()
	receivers := make([]int64, len(b.reqs))
	for i := range b.reqs {
		if b.listens {
			b.reqs[i].follows = push.Now()
		}
		args := b.reqs[i].Command.Args
		receivers[i] = e.session.Broker.Publish(kv.Publication{Scope: scope, Channel: args[1], Payload: args[2]})
	}
	if len(others) > 0 && !e.session.Forwarded {
		commands := make([][]byte, len(b.reqs))
		for i := range b.reqs {
			commands[i] = resp.AppendCommand(nil, b.reqs[i].Command.Args...)
		}
		for i, n := range e.member.Router.Relay(others, commands) {
			if e.session.CountsAll() {
				receivers[i] += n
			}
		}
	}
	now := e.member.Node.Uptime()
	for i, n := range receivers {
		b.reqs[i].reply = resp.AppendInt(nil, n)
		if e.session.Forwarded {
			b.reqs[i].Stats.Forwarded() // the publisher's member counts it
		}
		e.replies.begin(&b.reqs[i])
		e.replies.complete(&b.reqs[i], now)
	}
}
