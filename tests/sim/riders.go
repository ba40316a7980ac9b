package sim

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// The writes of a pipeline carry reads, which their member runs in the middle of a slot. The rules:
//
//   - The next command that the member applies after a rider is its carrier.
//   - The history has a rider directly before its carrier, in the order of the log. So it must show all earlier writes of its
//     pipeline, and no later one. That also holds if it runs on a view, much later.
//   - A rider has run when its member answers the carrier from its own execution, unless that was sent back.
//   - The other members do not run it, and must get the same state.
//   - No write runs behind one of its pipeline that the store has sent back, or behind a counted pop that has to wait.

// rider is a read between two writes of a pipeline.
type rider struct {
	op      *operation
	carrier *request
	slot    paxos.Slot // in which it has run; 0: none
	ranAt   time.Duration
}

// addRiders puts reads between the writes of a pipeline, of the keys on both sides.
func (w *group) addRiders(p *pipeline) {
	d := w.riderDice
	for i := 1; i < len(p.requests); i++ {
		q := p.requests[i]
		for _, beside := range p.requests[i-1 : i+1] {
			if !beside.op.mayHaveRider() || d.chance(0.4) {
				continue
			}
			op := w.plainRead(beside.op.key)
			op.work = 0 // a script does not ride
			op.call, op.ret = w.now, never
			op.rider = &rider{op: op, carrier: q}
			read, _ := kv.PrepareEncoded(op.encode(0))
			if rides, _ := read.MayRide(); rides {
				q.riders = append(q.riders, op.rider)
			}
		}
	}
}

func (o *operation) mayHaveRider() bool {
	return o.modelled() && slices.Contains([]byte{keyRegister, keyCounter, keyList, keyVolatile, keyBacklog}, o.key[0])
}

// Ride answers a rider for the replica.
func (m keyMachine) Ride(dst, query []byte, onView bool) (reply []byte, long replica.LongRead) {
	w, r := m.node.w, m.check.commandOf(query).rider
	if !m.open || m.store.Stalled() != 0 || m.carrier != nil && m.carrier != r.carrier {
		w.fail("member %d runs %v where its write cannot follow", m.node.id, r.op)
	}
	m.carrier = r.carrier
	r.slot, r.ranAt = paxos.Slot(m.slot), w.now
	w.mark("members: read rides")
	if first := r.carrier.pipe.requests[0]; first.slot != 0 && first.slot < r.slot {
		w.mark("members: rider behind a stall")
	}
	m.cost(query)
	allowance := 1 << (6 + w.riderDice.IntN(14))
	if onView {
		allowance = 0
	}
	reply, begun := m.store.Ride(dst, query, allowance)
	if begun == nil {
		return reply, nil
	}
	return reply, begun
}

// Finish takes the reply to a rider, unless that is on a view.
func (r *rider) Finish(reply replica.Reply) {
	switch n := r.carrier.at; {
	case reply.Data == nil:
	case wrongShard(reply.Data):
		n.w.mark("cluster: rider misses its shard")
	case isError(reply.Data):
		n.w.fail("member %d answers %v with %q", n.id, r.op, reply.Data)
	default:
		r.op.ret, r.op.reply = r.ranAt, string(reply.Data)
	}
}

// RidesOnView takes the long read of a rider. The replica calls it.
func (r *rider) RidesOnView(long replica.LongRead) {
	n := r.carrier.at
	n.later(n.w.riderDice.between(0, n.w.soon()), func() {
		defer long.Close()
		var whole []byte
		for part := range long.Parts {
			whole = append(whole, part...)
		}
		n.w.mark("members: rider on a view")
		r.Finish(replica.Reply{Data: whole})
	})
}

// checkCarrier checks the command that a member applies next after some riders.
func (m *machine) checkCarrier(command []byte) {
	q, w := m.carrier, m.node.w
	if q == nil {
		return
	}
	m.carrier = nil
	switch h, body, _ := origin.Cut(command); {
	case h.Kind == origin.Refusal:
		w.mark("members: rider of a refused write")
	case h.Kind != origin.Whole && m.check.commandOf(body) != q.op:
		w.fail("member %d applies another command between %v and its riders", m.node.id, q.op)
	}
}

// checkRiders checks the riders of a write that has its outcome.
func (c *checker) checkRiders(q *request, r replica.Reply) {
	switch {
	case !slices.ContainsFunc(q.riders, func(r *rider) bool { return r.slot == 0 }), sentBack(r.Data):
	case wrongShard(r.Data) && q.followsSentBack():
	case r.Outcome == replica.Done && q.executed:
		c.w.fail("member %d has executed %v without its riders", q.at.id, q.op)
	case r.Outcome == replica.Done && q.slot != 0:
		c.w.mark("members: rider lost to a snapshot")
	}
}

// followsSentBack reports whether the store has sent back an earlier write of the pipeline. It then runs no later one, but may name its shard.
func (q *request) followsSentBack() bool {
	earlier := q.pipe.requests[:slices.Index(q.pipe.requests, q)]
	return slices.ContainsFunc(earlier, func(e *request) bool { return sentBack([]byte(e.op.outcome)) })
}

// place returns the instant in the history at which a rider has run. ok is false if its carrier has not run there.
func (r *rider) place() (instant int64, ok bool) {
	q := r.carrier
	return int64(q.ranAt)*ranks + q.rank - 1, q.slot == r.slot
}

// markCount lets the store count the replies of some pipelines, as diskvd does if they return values or have a logged read.
func (w *group) markCount(p *pipeline, r *replica.Replica) {
	switch {
	case slices.ContainsFunc(p.requests, func(q *request) bool { return q.op.loggedRead }):
		p.terms.Bound = drawReplyBound(w.archive.dice)
	case r.Level() < release.CountedReplies || len(p.requests) == 1 || p.split || w.riderDice.chance(0.5):
		return
	case p.requests[0].op.number%4 == 0: // the member is short of memory
		p.terms.Bound = 8
	default:
		p.terms.Bound = 4 << 20
	}
	p.terms.Counted = true
	for i, q := range p.requests {
		q.op.opensCount, q.op.counted = i == 0, i > 0
	}
}

func sentBack(reply []byte) bool { return string(reply) == kv.SentBack }

// checkCount checks a write that a member has applied behind the earlier ones of its pipeline.
func (c *checker) checkCount(q *request, earlier []*request) {
	back := slices.IndexFunc(earlier, func(e *request) bool { return sentBack([]byte(e.op.outcome)) })
	waits := slices.IndexFunc(earlier, (*request).hasToWait)
	switch reply := []byte(q.op.outcome); {
	case sentBack(reply) && waits >= 0:
		c.w.mark("members: write sent back behind a pop")
	case sentBack(reply):
		c.w.mark("members: write sent back")
	case back >= 0 && !wrongShard(reply):
		c.w.fail("%v overtakes %v of its pipeline, which was sent back", q.op, earlier[back].op)
	case waits >= 0:
		c.w.fail("%v overtakes %v of its pipeline, which has to wait", q.op, earlier[waits].op)
	}
}

// hasToWait reports whether a request is a counted pop that has found nothing.
func (q *request) hasToWait() bool {
	op := q.op
	return (op.opensCount || op.counted) && slices.Contains(op.words, emptyList) && op.outcome != "" && kv.StillWaits([]byte(op.outcome))
}
