package redis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
	"diskv/server/route"
)

// batchHere adds an ordinary command for this member to the batch. It returns false in
// every other case. Pollers call it, so it must not block.
func (c *client) batchHere(cmd *command, view *route.View) bool {
	req := &cmd.req
	c.showCommand(cmd)
	return cmd.err == nil && cmd.handler == nil && cmd.refusal == "" && !c.paused(cmd) && !c.server.monitors.Any() &&
		c.permitted(cmd) && !req.publishes() && !c.waits(cmd) && !c.waitsForPrograms(req) && !c.spansGroups(req) &&
		c.halt.refusal == "" && c.runsHere(req, view.Locate(&req.Prepared)) && c.refuseWrite(req) == "" && c.batch.add(req, req.kindHere())
}

// runsHere reports whether this member executes a request and answers it from its own state.
func (c *client) runsHere(req *request, d route.Destination) bool {
	return d.Here || d.Own && !c.forwarded && !c.readsStale(req, d)
}

// readsStale reports whether a follower answers a request without asking the leader.
func (c *client) readsStale(req *request, d route.Destination) bool {
	return d.Applied && c.state.readOnly && !req.Write && !c.watching(req)
}

// kindHere returns the kind of the batch for a request that runs here.
func (req *request) kindHere() batchKind {
	if req.Write {
		return writes
	}
	return reads
}

// execute adds a command of the state machine to the batch, or refuses it.
func (c *client) execute(cmd *command) {
	switch req := &cmd.req; {
	case cmd.refusal != "":
		c.reject(req, c.abort(cmd))
	case c.spansGroups(req):
		c.executeInAllGroups(req)
	case c.waitsForPrograms(req):
		c.executeWithPrograms(req)
	default:
		c.place(req)
	}
}

// place adds a request to the batch for its destination, or refuses it.
func (c *client) place(req *request) {
	d := c.server.router.View().Locate(&req.Prepared)
	if d.Arriving {
		c.finishBatch() // the commands before it need not wait
		d = c.server.router.Await(&req.Prepared)
	}
	if req.publishes() && c.publishHere(req) {
		return
	}
	if !c.runsHere(req, d) {
		c.elsewhere(req, d)
	} else if refusal := c.refuseWrite(req); refusal != "" {
		c.refusing = c.forwarded
		c.reject(req, refusal)
	} else {
		c.enqueue(req, req.kindHere())
	}
}

// elsewhere handles a request that belongs to another member or group.
func (c *client) elsewhere(req *request, d route.Destination) {
	c.ordinary = 0
	switch {
	case c.readsStale(req, d):
		c.enqueue(req, staleReads)
	case req.fixed && c.answerFixed(req):
	case c.forwardsTo(d):
		c.enqueue(req, forwards)
	default:
		c.reject(req, redirect(req, d))
		c.endForwarded()
	}
}

// redirect returns the error that tells a client where to repeat a request.
func redirect(req *request, d route.Destination) string {
	switch {
	case d.Here:
		return "TRYAGAIN leadership or a shard has gone and come back; the command was not executed"
	case d.Addr != "":
		return "MOVED " + strconv.Itoa(int(req.Shard)) + " " + req.movedAddress(d.Addr)
	default:
		return d.Refusal
	}
}

// tooFull returns the error for a growing write while disk space is low, and otherwise an
// empty string.
func (srv *Server) tooFull(req *request) string {
	if !req.Grows || !req.Write || req.Command.Purpose == kv.ForRefund {
		return ""
	}
	return srv.noRoom()
}

// noRoom returns the error for growing writes while disk space is low, or "".
func (srv *Server) noRoom() string {
	member, low := srv.node.LowDisk()
	if !low {
		return ""
	}
	disk := srv.opts.Dir
	if member != srv.opts.Index {
		disk = fmt.Sprintf("member %d, %s,", member, srv.router.PeerAddr(paxos.ReplicaID(member)))
	}
	return fmt.Sprintf("MISCONF the disk of %s has less than %d bytes free (--min-free-bytes): writes that need more are refused until there is room",
		disk, srv.opts.MinFreeBytes)
}

// reject answers a request with an error, after the requests before it.
func (c *client) reject(req *request, refusal string) {
	c.ordinary = 0
	c.finishBatch()
	req.stats.Reject()
	c.fail(refusal)
}

// enqueue adds a request to this batch or to the next one, unless its pipeline has halted.
func (c *client) enqueue(req *request, kind batchKind) {
	for !c.halts(req) {
		if c.batch.add(req, kind) {
			return
		}
		c.finishBatch()
	}
	c.reject(req, c.halt.refusal)
}

// finishBatch executes the requests of the batch and answers them.
func (c *client) finishBatch() {
	b := &c.batch
	if len(b.reqs) == 0 {
		return
	}
	defer b.reset()
	if c.hold(); b.kind == forwards {
		c.letPushesPass()
		c.forward(b.reqs, false)
		return
	}
	if c.quit && c.forwarded {
		return // see endForwarded
	}
	if b.kind == publications || b.kind == shardPublications {
		c.publish(b)
		return
	}
	for start := len(c.out); !c.quit; b.polled = false {
		if !b.polled && !c.awaitBatch() {
			for i := range b.reqs {
				b.reqs[i].stats.Reject()
				c.fail("CLUSTERDOWN " + node.ErrStopped.Error() + "; the command was not executed")
			}
			c.endForwarded()
			return
		}
		answered := c.outcomes()
		b.endLongRead() // one that has not run begins again with its request
		b.reqs = slices.Delete(b.reqs, 0, answered)
		if len(b.reqs) == 0 {
			return
		}
		// These replies reach the memory limit of a batch. Send them before the rest is
		// executed.
		if c.mute != muteNothing {
			c.out = c.out[:start]
		} else if !c.asking && !c.flush() {
			c.quit = true
		}
	}
}

// awaitBatch submits the batch, and waits until it is finished or the node ends. It
// returns false if the node had ended before.
func (c *client) awaitBatch() bool {
	c.hold()
	c.setUnsent(0) // a parked batch sends nothing
	var late <-chan time.Time
	if c.pushes.urgent.Load() {
		c.batch.passed, late = true, time.After(pushPatience)
		defer c.takeBack()
	}
	if !c.server.node.Post(c.submit) {
		return false
	}
	for {
		select {
		case <-c.batch.done:
			return true
		case <-c.server.node.Done():
			return true
		case <-late:
			c.letPushesPass()
		}
	}
}

// outcomes answers the finished requests of the batch, and returns their number. The
// caller submits the remaining ones again.
func (c *client) outcomes() int {
	reqs, now := c.batch.reqs, c.server.node.Uptime()
	for i := 0; i < len(reqs); i++ {
		req := &reqs[i]
		switch {
		case req.outcome == replica.Deferred, req.outcome == replica.NotLeader && c.runsAtFollower(req):
			return i
		case req == c.batch.long.req:
			c.stream()
		case req.lacksCounts():
			c.recount(req)
			return i
		case req.executed():
			c.complete(req, now)
		case req.outcome == replica.Overloaded:
			req.stats.Reject()
			c.fail(route.Overloaded)
			c.endForwarded()
		case req.outcome == replica.NoLeader:
			req.stats.Reject()
			c.fail(c.server.noLeader())
			c.endForwarded()
		case !req.undone():
			req.reply = replyUnknown
			c.complete(req, now)
			c.endForwarded()
		case c.forwards():
			i += c.forwardUndone(reqs[i:]) - 1
			continue
		default:
			req.stats.Reject()
			c.fail(redirect(req, c.server.router.Await(&req.Prepared)))
			c.endForwarded()
		}
		if !req.recorded || req.undone() {
			c.untracked(req.keys)
		}
		c.flushIfLarge()
	}
	return len(reqs)
}

// runsAtFollower reports whether this member can still execute a request after it has lost the
// leadership.
func (c *client) runsAtFollower(req *request) bool {
	d := c.server.router.View().Locate(&req.Prepared)
	return !d.Here && c.batch.kind != staleReads && c.runsHere(req, d)
}

// noLeader returns the error for a command that has waited for a leader in vain.
func (srv *Server) noLeader() string {
	return "CLUSTERDOWN the command was not executed: " + cmp.Or(srv.router.View().Why, "the leader does not answer")
}

var replyUnknown = resp.AppendError(nil, "UNKNOWNRESULT the command may have been executed, or may yet be: its outcome could not be learned in time")

// complete appends the reply of a request, and counts the request. Pollers call it, so it
// must not block.
func (c *client) complete(req *request, now time.Duration) {
	if !c.state.resp3 {
		req.reply = req.Reshape(req.reply)
	}
	start := len(c.out)
	c.reply(req.reply)
	c.count(req, now, len(c.out)-start, isError(req.reply))
	req.reply = nil
	if req.Write {
		c.wrote = max(c.wrote, req.slot)
	}
}

// count adds an answered request to the statistics and the logs of commands. These show no frame
// of DISKV.ONCE, because the id of a session is a secret.
func (c *client) count(req *request, now time.Duration, replyBytes int, failed bool) {
	req.stats.Done(now-req.begun, failed)
	if req.step {
		req.stats.Step()
	}
	if req.Spec == usersSpec { // an ACL command has its own entries, without hashes
		return
	}
	if c.recordLatency(now-req.begun) && c.hasOwnEntry(req) {
		c.logSlow(kv.WithoutSecrets(req.Command.Args), now, req.stages(now))
	}
	switch large := &c.server.metrics.LargeReplies; {
	case c.asking || c.migrating: // a step of a handler, which counts itself
	case req.Spec != transactionSpec:
		c.answered.Add(1)
		c.logSizes(req.Command.Args, replyBytes, func() [][]byte { return kv.WithoutSecrets(req.Command.Args) })
	case large.WantsSize(replyBytes):
		large.AddSized(arguments("EXEC"), replyBytes, c.addr, c.state.name)
	}
}
