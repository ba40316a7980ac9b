package sim

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/clienttag"
	"diskv/paxos"
	"diskv/replica"
)

// While shards move, a client sends pipelines of writes to any group. A member of diskvd repeats the writes that miss their
// shard elsewhere, so the rule is that no later write of such a pipeline runs.

// pipelineClient sends one pipeline after the other, each to a random member of a random group.
func (w *world) pipelineClient(d dice) {
	w.whenDue(d, func() {
		ops := make([]*operation, 2+d.IntN(maxPipeline-1))
		for i := range ops {
			ops[i] = w.plainWrite(d)
		}
		g := w.stores[d.IntN(len(w.stores))]
		g.pipeline(g.drawNode(d), ops, func() {
			w.after(d.around(w.load.change/4), func() { w.pipelineClient(d) })
		})
	})
}

// nameClient gives the writes of a pipeline their client as diskvd does. In some pipelines it changes, as after CONFIG SET log-clients.
func (p *pipeline) nameClient(r *replica.Replica) {
	for _, q := range p.requests {
		if r.Level() >= release.LoggedClients && q.op.number%16 != 0 {
			q.op.clientTag = clienttag.New("h:1", "sim")
		}
	}
}

// markOrder marks the later writes of a pipeline as diskvd does, which sends a command in pieces alone.
func (p *pipeline) markOrder(r *replica.Replica) {
	if !machineOf(r.Machine()).store.Sharded() || r.Level() < release.OrderedPipelines || p.mayNeedPieces(r) {
		return
	}
	for _, q := range p.requests[1:] {
		q.op.follows = true
	}
}

// mayNeedPieces reports whether a command of the pipeline goes in pieces, if it gets both marks.
func (p *pipeline) mayNeedPieces(r *replica.Replica) bool {
	return slices.ContainsFunc(p.requests, func(q *request) bool { return r.Splits(len(q.op.encode(0)) + 2) })
}

// checkOrder checks a marked write that a member has applied behind the earlier ones of its pipeline.
func (m *machine) checkOrder(op *operation, earlier []*request) {
	missed := slices.IndexFunc(earlier, func(q *request) bool { return wrongShard([]byte(q.op.outcome)) })
	if !op.follows || missed < 0 {
		return
	}
	if !wrongShard([]byte(op.outcome)) {
		m.node.w.fail("%v overtakes %v of its pipeline, which has missed its shard", op, earlier[missed].op)
	}
	if m.store.Shards().ShardState(op.shard()).Serves() {
		m.node.w.mark("cluster: pipeline stopped")
	}
}

// framedBatch is the first byte of a batch in which the commands of a pipeline share a frame.
const framedBatch = 3

// markFrames records that the checks of requests have covered such a batch.
func (c *checker) markFrames(e paxos.Entry) {
	if e.Value[0] != framedBatch {
		return
	}
	c.w.mark("members: pipeline in one frame")
	if c.skippedAt == e.Slot {
		c.w.mark("members: stall in a slot with frames")
	}
}
