package sim

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica"
)

// Plain clients are programs written for Redis. They connect to any member, send pipelines,
// use no session and repeat nothing. So every outcome that a member reports can be compared
// with the log; see check_requests.go.

// maxPipeline is the largest number of commands in a random pipeline.
const maxPipeline = 4

// request is an operation of a plain client at one process.
type request struct {
	op      *operation
	at      *node
	process int
	pipe    *pipeline
	outcome replica.Outcome // 0: none yet

	// Of a write.
	numbering *numbering
	place     int           // in the stream of the process, from 1; 0: not in the stream
	slot      paxos.Slot    // in which it was executed; 0: none
	rank      int64         // among the requests that were executed at the same instant
	ranAt     time.Duration // time of that execution
	riders    []*rider
	executed  bool       // by its own process, so not in a snapshot that the process loaded
	passedBy  *operation // a later write that got its refusal first, which is right only if this one never runs

	allow       *replica.Allowance // of a read
	claimsEmpty bool               // of a wait: its timeout asks for a null

	// At the arrival.
	floor      paxos.Slot   // the highest slot that any member had applied
	ballot     paxos.Ballot // of the member
	term       paxos.Ballot // of a leader; zero: none
	leaderTime int64        // that leader's estimate of log time
}

// alive reports whether the process of the request still runs.
func (q *request) alive() bool { return q.at.process == q.process }

// pipeline is a series of writes, or of reads, that a client sends at once.
type pipeline struct {
	requests  []*request
	left      int // requests without an outcome
	terms     origin.Terms
	isRun     bool       // the group had the level for runs at its arrival
	split     bool       // begins with a command in pieces
	tentative bool       // of trials; see trials.go
	refusable bool       // full memory may refuse these; see refusals.go
	earlier   []*request // writes that were under way at the arrival of such trials
	then      func()     // nil once the client has stopped waiting

	answered func(replica.Reply) // sees each outcome, unless nil
}

// end lets the client go on.
func (p *pipeline) end() {
	if then := p.then; then != nil {
		p.then = nil
		then()
	}
}

// startPlainClients starts the plain clients and the workers of a group that owns every shard.
func (w *group) startPlainClients() {
	for i := range w.load.plain {
		w.plainClient(w.newDice(300 + uint64(i)))
	}
	for i := range w.load.workers {
		w.worker(w.newDice(400 + uint64(i)))
	}
	w.startSearcher()
}

// whenDue calls do after a client's pause, until the faults stop or all operations are issued.
func (w *world) whenDue(d dice, do func()) {
	w.after(d.around(w.load.think), func() {
		switch {
		case w.issued >= w.ops || w.calm:
		case w.hushed:
			w.whenDue(d, do)
		default:
			do()
		}
	})
}

// plainClient sends one pipeline after the other, each to a random member.
func (w *group) plainClient(d dice) {
	w.whenDue(d, func() {
		if w.aboutScripts && d.chance(0.7) {
			w.tryPipeline(d, func() { w.plainClient(d) })
			return
		}
		ops := w.drawPipeline(d)
		w.issued += len(ops)
		if w.load.workers > 0 && ops[0].number%16 == 5 {
			w.followStream(w.drawNode(d), w.drawNode(d))
		}
		w.pipeline(w.drawNode(d), ops, func() { w.plainClient(d) })
	})
}

// drawPipeline draws some reads or some writes.
func (w *group) drawPipeline(d dice) []*operation {
	ops := make([]*operation, 1+d.IntN(1+d.IntN(maxPipeline)))
	reads := d.chance(0.45)
	for i := range ops {
		switch {
		case reads && w.load.workers > 0 && d.chance(0.2):
			ops[i] = w.list(queues[d.IntN(len(queues))])
		case reads:
			ops[i] = w.plainRead(w.drawKey(d).name)
		case w.load.workers > 0 && d.chance(0.3):
			ops[i] = w.pushOrScript(queues[d.IntN(len(queues))])
		default:
			ops[i] = w.plainWrite(d)
		}
	}
	if !reads && w.load.workers > 0 && ops[0].number%8 == 0 {
		ops = slices.Insert(ops, len(ops)/2, w.literal(keyQueue, "BLPOP", emptyList, "0"))
	}
	if !reads && w.load.workers > 0 && ops[0].number%8 == 4 {
		ops = append(w.misleadLeader(), ops...)
	}
	return ops
}

func (w *world) plainRead(key string) *operation {
	op := &operation{key: key}
	w.record(op)
	return op
}

func (w *group) plainPut(key string) *operation {
	op := &operation{key: key, verb: verbPut, arg: w.marker(w.faultDice)}
	w.record(op)
	return op
}

// literal returns a command that the history does not model. kind is the kind of its keys.
func (w *world) literal(kind byte, words ...string) *operation {
	op := &operation{key: string(kind), verb: verbLiteral, words: words}
	w.record(op)
	return op
}

// plainWrite draws a write that consists of one command.
func (w *world) plainWrite(d dice) *operation {
	op := &operation{key: w.drawKey(d).name}
	for op.reads() || op.verb == verbTransact {
		op.drawVerb(d)
	}
	w.drawValue(op, d)
	w.record(op)
	return op
}

func (w *group) anyMember() *node { return w.nodes[w.faultDice.IntN(len(w.nodes))] }

// pipeline sends operations to a member. It calls then, unless that is nil, when all of
// them have an outcome or the client has lost its patience.
func (w *group) pipeline(n *node, ops []*operation, then func()) *pipeline {
	p := &pipeline{then: then}
	w.sendPipeline(n, p, ops)
	return p
}

// sendPipeline fills an empty pipeline with operations, and sends it to a member.
func (w *group) sendPipeline(n *node, p *pipeline, ops []*operation) {
	for _, op := range ops {
		op.request = w.newRequest(n, op)
		op.request.pipe = p
		p.requests = append(p.requests, op.request)
	}
	if !n.runs() {
		w.after(w.net.clientDelay(), p.end)
		return
	}
	p.left = len(ops)
	w.open = append(w.open, p.requests...)
	w.after(w.load.timeout, p.end)
	n.put(func(r *replica.Replica) {
		if ops[0].reads() || p.tentative {
			n.read(r, p)
		} else {
			n.write(r, p)
		}
	})
}

// newRequest notes the call of an operation. The operation has no result until a member
// reports one.
func (w *group) newRequest(n *node, op *operation) *request {
	op.call, op.ret = w.now, never
	w.trace.note(w.now, noteCall, uint64(n.id), uint64(op.number))
	w.printf("a plain client: %v, to member %d", op, n.id)
	q := &request{op: op, at: n, process: n.process, floor: w.check.highest, ballot: n.ballot}
	if leader := w.leader(); leader != nil {
		q.term = leader.ballot
		q.leaderTime, _ = leader.rep.LeaderTime()
	}
	return q
}

// write passes a pipeline of writes to the replica. A member that cannot serve refuses it,
// unless it leads.
func (n *node) write(r *replica.Replica, p *pipeline) {
	p.nameClient(r)
	p.markOrder(r)
	p.split = r.Serves() && r.Splits(len(p.requests[0].op.encode(0)))
	n.w.markCount(p, r)
	if !r.Serves() {
		n.propose(r, p)
		return
	}
	n.w.addRiders(p)
	p.isRun = r.Level() >= release.Runs
	run := newRun(&replica.Allowance{Bytes: 1 << n.w.riderDice.IntN(12)})
	run.Terms = p.terms
	for _, q := range p.requests {
		if r.Numbers() {
			n.numbering.submitted++
			q.numbering, q.place = n.numbering, n.numbering.submitted
		}
		for _, rider := range q.riders {
			run.add(rider, rider.op.encode(0), replica.Rides)
		}
		run.add(q, q.op.encode(0), replica.Logged)
	}
	r.SubmitRun(run, &run.Run)
}

// propose passes the writes of a pipeline to a member as if that led.
func (n *node) propose(r *replica.Replica, p *pipeline) {
	propose := r.Propose
	for i, q := range p.requests {
		propose(q, n.machine().store.Marked(q.op.encode(0), &p.terms, i == 0))
		propose = r.ProposeNext
	}
}

// read passes a pipeline of reads to the replica.
func (n *node) read(r *replica.Replica, p *pipeline) {
	way := replica.AtLeader
	if r.Serves() {
		way = replica.Here
	}
	allow := &replica.Allowance{Bytes: 1 << 20, Long: len(p.requests) == 1, Local: true, Tentative: p.tentative, Refusals: p.refusable}
	if p.refusable {
		n.noteEarlierWrites(p)
	}
	run := newRun(allow)
	for _, q := range p.requests {
		q.allow = allow
		run.add(q, q.op.encode(0), way)
	}
	r.ReadRun(run, &run.Run)
}

// finish handles the outcome of a request.
func (q *request) finish(r replica.Reply) {
	w, op := q.at.w, q.op
	q.close(r)
	w.check.outcome(q, r)
	w.check.checkRiders(q, r)
	if r.Outcome == replica.Done && !isError(r.Data) {
		op.ret, op.reply = w.now, string(r.Data)
	}
	if q.pipe.answered != nil {
		q.pipe.answered(r)
	}
	q.pipe.left--
	if q.pipe.left == 0 {
		w.after(w.net.clientDelay(), q.pipe.end)
	}
}

// close records the only outcome of a request.
func (q *request) close(r replica.Reply) {
	w := q.at.w
	w.trace.note(w.now, noteReturn, uint64(q.op.number)<<8|uint64(r.Outcome), hash(r.Data))
	w.printf("member %d answers %v: outcome %d, %q", q.at.id, q.op, r.Outcome, r.Data)
	if q.outcome != 0 {
		w.fail("member %d answers %v twice, with the outcomes %d and %d", q.at.id, q.op, q.outcome, r.Outcome)
	}
	q.outcome = r.Outcome
	w.open = slices.DeleteFunc(w.open, func(o *request) bool { return o == q })
}

// useEveryMember writes and reads at each member of a group that has recovered. A member
// that does not serve by then would leave its clients to the slower path.
func (w *group) useEveryMember() {
	for _, n := range w.nodes {
		if !n.rep.Numbers() {
			continue
		}
		key := w.keyOf(keyRegister)
		w.mustServe(n, func() *operation { return w.plainPut(key) })
		w.mustServe(n, func() *operation { return w.plainRead(key) })
	}
}

// mustServe runs new operations at a member until one succeeds, and returns that one. A member
// that has just caught up refuses them until it has measured its pace.
func (w *group) mustServe(n *node, next func() *operation) *operation {
	for end := w.now + maxFinal; ; w.sleep(w.plan.replica.Heartbeat) {
		op := next()
		p := w.pipeline(n, []*operation{op}, nil)
		if w.runUntil(end-w.now, func() bool { return p.left == 0 }) && op.ret != never {
			return op
		}
		if w.now >= end {
			w.fail("%v after the group has settled, member %d does not serve %v: %s", maxFinal, n.id, op, w.world.state())
		}
	}
}

// mustRead returns the reply to a read that the history does not model, from a member of a group that has recovered.
func (w *group) mustRead(n *node, words ...string) resp.Value {
	op := w.mustServe(n, func() *operation {
		op := w.literal(keyQueue, words...)
		op.verb = verbGet
		return op
	})
	return must(parseReply([]byte(op.reply)))
}

// soon returns a time in which a few messages and syncs pass.
func (w *group) soon() time.Duration { return 6*w.plan.delay + 4*w.plan.sync }
