package redis

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/route"
)

// forwarded implements DISKV.FORWARDED: another member forwards its clients' commands
// on this connection.
func forwarded(c *client, _ [][]byte) {
	if !c.isMember() {
		c.fail(errNoMember)
		return
	}
	c.forwarded, c.state.noEvict, c.state.member, c.state.link = true, true, true, true
	c.refusing = false
	c.out = resp.AppendSimple(c.out, "OK")
}

// forwards reports whether this member forwards the client's commands.
func (c *client) forwards() bool {
	return c.server.router.View().Forwards && !c.server.opts.Shardmaster() && !c.forwarded
}

// repeatsElsewhere reports whether a member repeats the writes of a connection that miss their shard, and the log
// can keep their order. A client that gets MOVED orders its commands itself, as in Redis Cluster.
func repeatsElsewhere(v *route.View, forwarded bool) bool {
	return v.Sharded() && v.Level >= release.OrderedPipelines && (v.Forwards || forwarded)
}

// endForwarded closes a forwarded connection after a command that may not be executed.
// The other member repeats this command and all later ones in order, so none of them may be
// executed now.
func (c *client) endForwarded() { c.quit = c.quit || c.forwarded }

// refuseWrite returns the error for a write that the state of the disks forbids, or "".
// After such a refusal a forwarded connection executes no write until the next
// DISKV.FORWARDED. The other member may repeat the refused write, and no later one may
// overtake it. Pollers call it, so it must not block.
func (c *client) refuseWrite(req *request) string {
	refusal := c.server.tooFull(req)
	if refusal == "" && c.refusing && req.Write {
		return "TRYAGAIN an earlier write of this connection was refused; this one was not executed"
	}
	return refusal
}

// forwardsTo reports whether this member forwards a command with that destination.
func (c *client) forwardsTo(d route.Destination) bool {
	return c.forwards() && (d.Addr != "" || d.Soon)
}

// forward has other members execute requests in order, and answers them. overtaken means that a
// later write of the pipeline has been executed.
func (c *client) forward(reqs []request, overtaken bool) {
	commands := make([]*kv.Prepared, len(reqs))
	for i := range reqs {
		commands[i] = &reqs[i].Prepared
	}
	relay := func(i int, reply *route.LongReply) {
		c.hold()
		c.relay(&reqs[i], reply)
	}
	c.server.router.ForwardInParts(commands, relay, func(i int, reply resp.Value) {
		req := &reqs[i]
		if c.hold(); overtaken {
			reply = route.WithoutRetry(reply)
		}
		req.reply, req.away = resp.AppendValue(nil, reply), true
		c.wroteAway = c.wroteAway || req.Write
		req.stats.Forwarded()
		c.complete(req, c.server.node.Uptime())
		c.untracked(req.keys)
		c.flushIfLarge()
	})
}

// forwardUndone sends requests to another member after this one has lost their shard, or can no
// longer execute them. It takes the first requests that were certainly not executed, or all reads, and returns
// their number.
func (c *client) forwardUndone(reqs []request) int {
	n := 0
	for n < len(reqs) && reqs[n].undone() && reqs[n].outcome != replica.Overloaded && reqs[n].outcome != replica.NoLeader {
		n++
	}
	if c.halts(&reqs[0]) {
		c.fail(c.halt.refusal)
		return 1
	}
	if c.batch.kind != writes {
		n = len(reqs) // a later read must not show an older state
	}
	if n == len(reqs) { // no reply waits behind them
		c.letPushesPass()
	}
	c.forward(reqs[:n], slices.ContainsFunc(reqs[n:], func(later request) bool { return later.Write && !later.undone() }))
	return n
}
