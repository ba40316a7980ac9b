package sim

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/clienttag"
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

// nameClient gives a pipeline its client as diskvd does. Some writes have another one, as on the link of a member.
func (p *pipeline) nameClient(r *replica.Replica) {
	if r.Level() < release.LoggedClients {
		return
	}
	p.terms.Client = clienttag.New("h:1", "sim")
	for _, q := range p.requests {
		if q.op.number%16 == 0 || r.Splits(len(q.op.encode(0))) {
			q.op.clientTag = clienttag.New("h:2", "sim")
		}
	}
}

// markOrder orders a pipeline as diskvd does.
func (p *pipeline) markOrder(r *replica.Replica) {
	if !machineOf(r.Machine()).store.Sharded() || r.Level() < release.OrderedPipelines {
		return
	}
	p.terms.Ordered = true
	for _, q := range p.requests[1:] {
		q.op.follows = true
	}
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
