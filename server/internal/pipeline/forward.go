package pipeline

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/route"
)

// BeginForwarded makes the connection one on which another member forwards the commands of its clients.
func (p *Pipeline) BeginForwarded() {
	p.session.Forwarded = true
	p.session.State.NoEvict = true
	p.session.State.Member = true
	p.session.State.Link = true
	p.replies.refusing = false
}

// repeatsElsewhere reports whether a member repeats the writes of a connection that miss their shard, and the log
// can keep their order. A client that gets MOVED orders its commands itself, as in Redis Cluster.
func repeatsElsewhere(v *route.View, forwarded bool) bool {
	return v.Sharded() && v.Level >= release.OrderedPipelines && (v.Forwards || forwarded)
}

// endForwarded closes a forwarded connection after a command that may not be executed.
// The other member repeats this command and all later ones in order, so none of them may be
// executed now.
func (w *Replies) endForwarded() {
	if w.session.Forwarded {
		w.conn.Quit()
	}
}

// refuseWrite returns the error for a write that the state of the disks forbids, or "".
// After such a refusal a forwarded connection executes no write until the next
// DISKV.FORWARDED. The other member may repeat the refused write, and no later one may
// overtake it. Pollers call it, so it must not block.
func (e *executor) refuseWrite(req *command.Request) string {
	refusal := e.member.tooFull(req)
	if refusal == "" && e.replies.refusing && req.Write {
		return "TRYAGAIN an earlier write of this connection was refused; this one was not executed"
	}
	return refusal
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
		if req := &reqs[0]; e.replies.haltsForwarded(&req.Request) {
			e.out.LockWriter()
			e.replies.begin(req)
			req.Stats.Reject()
			e.replies.Fail(e.replies.halt.refusal)
		} else {
			n = e.unhalted(reqs)
			e.forwardPart(reqs[:n], overtaken)
		}
		reqs = reqs[n:]
	}
}

// unhalted returns how many of the first requests the router gets together. The router knows no halt. So a write that may publish
// waits for the earlier replies, unless it travels with all these requests. It would take a round trip of its own anyway.
func (e *executor) unhalted(reqs []request) int {
	view, oneTrip := e.member.Router.View(), true
	first := view.Locate(&reqs[0].Prepared)
	for i := 1; i < len(reqs) && !e.session.Native; i++ {
		oneTrip = oneTrip && reqs[i-1].Write && view.Locate(&reqs[i].Prepared) == first
		if e.replies.halts(&reqs[i].Request) || !oneTrip && reqs[i].MayPublish() {
			return i
		}
	}
	return len(reqs)
}

// forwardPart is forward for requests that no halt can stop any more.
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
	e.member.Router.ForwardPipelined(commands, len(reqs) == 1 && reqs[0].Fresh, &e.moveWaits, relay, answer)
}

// forwardUndone sends requests to another member after this one has lost their shard, or can no
// longer execute them. It takes the first requests that were certainly not executed, or all reads up to the next write, and returns
// their number.
func (e *executor) forwardUndone(reqs []request) int {
	n := 0
	for n < len(reqs) && reqs[n].undone() && reqs[n].outcome != replica.Overloaded && reqs[n].outcome != replica.NoLeader {
		n++
	}
	if e.batch.kind != writes {
		for n < len(reqs) && reqs[n].isRead() {
			n++ // a later read must not show an older state
		}
	}
	if n == len(reqs) { // no reply waits behind them
		e.replies.letPushesPass()
	}
	e.forward(reqs[:n], slices.ContainsFunc(reqs[n:], func(later request) bool { return later.kind == writes && later.mayHaveRun() }))
	return n
}

// fromOwnGroup reports whether another member of this group forwards the commands.
func (c *client) fromOwnGroup() bool {
	return c.session.Forwarded && c.session.State.Name == c.member.Router.LinkName()
}
