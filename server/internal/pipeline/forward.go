package pipeline

import (
	"bytes"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/route"
)

// BeginForwarded makes the connection one on which another member forwards the commands of its clients.
func (p *Pipeline) BeginForwarded() {
	p.session.Forwarded = true
	p.session.State.NoEvict = true
	p.session.State.Member = true
	p.session.State.Link = true
	p.replies.stop.Resume()
}

// repeatsElsewhere reports whether a member repeats the writes of a connection that miss their shard, and the log
// can keep their order. A client that gets MOVED orders its commands itself, as in Redis Cluster.
func repeatsElsewhere(v *route.View, forwarded bool) bool {
	return v.Sharded() && (v.Forwards || forwarded)
}

// forwardsTo reports whether this member forwards a command with that destination.
func (e *executor) forwardsTo(d route.Destination) bool {
	return e.session.Forwards() && (d.Addr != "" || d.Soon)
}

// takesForLeader reports whether a follower that does not forward passes a request to its leader all the same. Replicas of Redis
// Cluster take SCRIPT LOAD and SCRIPT FLUSH, so libraries send them to every member, and expect no redirect.
func (e *executor) takesForLeader(req *command.Request, d route.Destination) bool {
	return e.writesToWholeGroup(req, d) && bytes.EqualFold(req.Command.Args[0], []byte("script"))
}

// writesToWholeGroup reports whether a cluster client has sent a write without keys to a follower.
func (e *executor) writesToWholeGroup(req *command.Request, d route.Destination) bool {
	if d.Addr == "" || req.Keyed || !req.Write {
		return false
	}
	return !e.session.Forwarded && !e.session.Native && e.member.Router.View().Sharded()
}

// redirect returns the error for a request that belongs elsewhere. A flush or a change of functions gets that of a replica of Redis.
// After MOVED, node-redis would repeat it at any group, and report success although this one has missed it.
func (e *executor) redirect(req *command.Request, d route.Destination) string {
	if e.writesToWholeGroup(req, d) && (namesFlush(req.Command.Args[0]) || bytes.EqualFold(req.Command.Args[0], []byte("function"))) {
		return "READONLY You can't write against a read only replica. The leader of this group is " + d.Addr
	}
	return req.Redirect(d)
}

// forward has other members execute requests in order, and answers them. overtaken means that a
// later write of the pipeline has been executed.
func (e *executor) forward(reqs []request, overtaken bool) {
	for len(reqs) > 0 && !e.relayEnded() {
		n := 1
		refusal := e.replies.stop.refusalElsewhere(&reqs[0].Request)
		if refusal == "" {
			refusal = e.refusalBehindTrial(&reqs[0].Request)
		}
		if refusal != "" {
			e.out.LockWriter()
			e.replies.begin(&reqs[0])
			e.replies.refuse(&reqs[0].Request, refusal)
		} else {
			n = e.unstoppable(reqs)
			e.forwardPart(reqs[:n], overtaken)
		}
		reqs = reqs[n:]
	}
}

// unstoppable returns how many of the first requests the router gets together. The router knows no stop. So a write waits for the
// replies to earlier reads, and one that may publish waits for all replies, unless it travels with all these requests. Each
// would take a round trip of its own anyway.
func (e *executor) unstoppable(reqs []request) int {
	reqs = reqs[:max(e.replies.stop.admitted(reqs), 1)]
	view, oneTrip := e.member.Router.View(), true
	first := view.Locate(&reqs[0].Prepared)
	for i := 1; i < len(reqs); i++ {
		followsRead := !reqs[i-1].Write
		oneTrip = oneTrip && !followsRead && view.Locate(&reqs[i].Prepared) == first
		if followsRead && reqs[i].Write || !oneTrip && reqs[i].MayPublish() && !e.session.Native {
			return i
		}
	}
	return len(reqs)
}

// forwardPart is forward for requests that no earlier reply can stop any more.
func (e *executor) forwardPart(reqs []request, overtaken bool) {
	defer e.noteStall(time.Now())
	commands := make([]*kv.Prepared, len(reqs))
	for i := range reqs {
		commands[i] = &reqs[i].Prepared
	}
	relay := func(i int, reply *route.LongReply) {
		e.out.LockWriter()
		e.replies.begin(&reqs[i])
		e.replies.noteForwarded(&reqs[i].Prepared)
		e.replies.relay(&reqs[i], reply)
		if e.out.Staged() > 0 || !e.out.FitsReads(0) {
			e.replies.flushStaged()
		}
	}
	answer := func(i int, reply resp.Value) {
		req := &reqs[i]
		e.out.LockWriter()
		e.replies.begin(req)
		if overtaken {
			reply = route.WithoutRetry(reply)
		}
		e.replies.noteForwarded(&req.Prepared)
		e.replies.completeForwarded(req, resp.AppendValue(nil, reply))
		e.replies.flushIfLarge()
	}
	if e.outlastsMoves() { // such a client repeats each command by itself
		e.moveWaits.Reset()
	}
	defer e.conn.AwaitOthers()()
	e.member.Router.ForwardPipelined(commands, len(reqs) == 1 && reqs[0].Fresh, &e.moveWaits, relay, answer)
}

// forwardFirst takes the steps of the first requests that go to another member, and returns their number.
func (e *executor) forwardFirst(reqs []request) int {
	n := 0
	for n < len(reqs) && reqs[n].step.Action == settle.Forward {
		n++
	}
	if n == len(reqs) { // no reply waits behind them
		e.replies.letPushesPass()
	}
	e.forward(reqs[:n], reqs[0].step.Overtaken)
	return n
}

// fromOwnGroup reports whether another member of this group forwards the commands.
func (c *client) fromOwnGroup() bool {
	return c.session.Forwarded && c.session.State.Name == c.member.Router.LinkName()
}
