package sim

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica"
)

// This file checks the requests of plain clients against the log:
//
//   - A request gets one outcome, unless its process dies.
//   - A write is executed at most once, and Done carries the reply of that execution.
//   - After an outcome that means "not executed", no write of the pipeline is ever executed.
//   - A pipeline is executed in one slot and in order. So it runs whole or not at all. Only a
//     long command may leave the rest of its slot to a later one.
//   - The numbered writes of a process are executed in the order of their submission. Only a
//     pipeline with a command in pieces may lose its place.
//   - A write whose slot a snapshot covers gets its reply too.
//   - A read sees every slot that any member had applied at its arrival; see also leases.go.
//   - A read returns no key that had expired by the leader's clock at its arrival.

// requestFacts is the checker's knowledge about origins and their commands.
type requestFacts struct {
	origins   [paxos.MaxReplicas]origin.ID // registered, by member
	retired   map[origin.ID]bool           // replaced by a later registration
	refusals  int                          // numbered commands that a leader has replaced
	deadlines map[string]int64             // of values with a time to live, in log time

	ranAt time.Duration // time of the last execution of a request
	rank  int64         // of that request

	lastBatch paxos.Slot   // the highest applied one
	creator   paxos.Ballot // the highest ballot that has created an applied batch
}

// numbering counts the numbered writes of a process.
type numbering struct {
	submitted int
	executed  int // place of the last one
}

// lowDiskError is the error with which a leader refuses writes while disks are low.
const lowDiskError = "NOROOM the disks are low"

// refusedForRoom reports whether a reply is that error, or the one of the state for a script with the leader's stamp.
func refusedForRoom(reply []byte) bool {
	return string(reply) == "-"+lowDiskError+"\r\n" || strings.HasPrefix(string(reply), "-MISCONF ")
}

// markRefusal records why the store of a leader has kept a write out of the log, if it has.
func (w *group) markRefusal(reply []byte) {
	switch text := string(reply); {
	case strings.Contains(text, "nearly full"):
		w.mark("members: write refused for a nearly full disk")
	case strings.HasPrefix(text, "-MISCONF "):
		w.mark("scripts: leader refuses a call after its trial")
	}
}

// notExecuted reports whether an outcome promises that a command will never be executed.
func notExecuted(o replica.Outcome) bool {
	return o == replica.NotLeader || o == replica.NoLeader || o == replica.Overloaded
}

// runs reports whether a command with a head has executed a client's command. An attempt that
// finds nothing does not count.
func runs(h origin.Head, reply []byte) bool {
	return len(reply) > 0 && (h.Kind == origin.Command || h.Kind == origin.Attempt && !origin.Missed(reply))
}

// headed handles the first application of a command with a head.
func (c *checker) headed(h origin.Head, reply []byte) {
	w := c.w
	c.markStep(h, reply)
	switch skipped := len(reply) == 0; {
	case skipped && h.Step.IsLater():
	case h.Kind == origin.Upload || h.Kind == origin.Piece:
	case h.Kind == origin.Mark:
		w.mark("members: slot for the reads of a follower")
	case skipped && h.Kind == origin.Register:
		w.mark("members: late registration skipped")
	case skipped && h.Kind == origin.Attempt:
		w.mark("members: attempt of a fenced wait skipped")
	case skipped && c.retired[h.Origin]:
		w.mark("members: command of an earlier process skipped")
	case skipped:
		w.mark("members: repeated or early number skipped")
	case h.Kind == origin.Register:
		c.retired[c.origins[h.Number]] = true
		c.origins[h.Number] = h.Origin
		if c.retired[h.Origin] {
			w.fail("an origin of member %d is registered a second time", h.Number)
		}
	case h.Kind == origin.Refusal:
		w.mark("members: numbered command refused by the leader")
		c.refusals++
	}
}

// ballotOf follows the ballots that created the applied batches.
func (c *checker) ballotOf(e paxos.Entry, _ replica.Position, _ release.Level) {
	if e.Kind != paxos.KindBatch || e.Slot <= c.lastBatch {
		return
	}
	b := must(replica.ReadBatch(e.Value))
	c.lastBatch = e.Slot
	if !b.Origin.Less(c.creator) {
		c.creator = b.Origin
	} else if len(b.Commands) > 0 {
		c.w.mark("members: old slot outlived its predecessor")
	}
}

// ran checks the execution of a request at a member. first means that no other was earlier.
func (c *checker) ran(m *machine, q *request, reply []byte, first bool) {
	w, op, s := c.w, q.op, paxos.Slot(m.slot)
	q.executed = q.executed || m.node == q.at && q.alive()
	m.noteEntry(op, reply)
	switch {
	case !first:
		return
	case q.slot != 0:
		w.fail("%v is executed in slot %d, and was applied before, in slot %d", op, s, q.slot)
	case q.passedBy != nil:
		w.fail("member %d refuses %v before it has applied %v", q.at.id, q.passedBy, op)
	case q.outcome != 0 && q.outcome != replica.Unknown:
		w.fail("%v is executed in slot %d, after member %d has reported the outcome %d", op, s, q.at.id, q.outcome)
	case q.pipe != nil && q.pipe.split:
	case q.place != 0 && q.place < q.numbering.executed:
		w.fail("%v is executed in slot %d, after a later write of member %d", op, s, q.at.id)
	case q.place != 0:
		q.numbering.executed = q.place
	}
	if c.ranAt != w.now {
		c.ranAt, c.rank = w.now, 0
	}
	c.rank += 2 // leaves a place for the riders
	q.slot, q.rank, op.outcome = s, c.rank, string(reply)
	q.ranAt = w.now
	if q.pipe == nil {
		w.jobs.taken(op, reply)
		return
	}
	w.jobs.checkPrecedence(m, op, reply)
	if op.adds != nil {
		w.jobs.added(m, op, reply)
	}
	i := slices.Index(q.pipe.requests, q)
	m.checkOrder(op, q.pipe.requests[:i])
	c.checkCount(q, q.pipe.requests[:i])
	if sentBack(reply) {
		m.checkEnd(op)
	}
	for k, other := range q.pipe.requests {
		refused := other.slot == 0 && c.refusals > 0
		together := other.slot == s || other.slot != 0 && other.slot <= c.skippedAt && !q.pipe.isRun
		if notExecuted(other.outcome) || k < i && !together && !refused || k > i && other.slot != 0 {
			w.fail("%v is executed in slot %d without the rest of its pipeline in order: %v has slot %d and the outcome %d",
				op, s, other.op, other.slot, other.outcome)
		}
	}
}

// queried checks the state from which a member answers a read.
func (c *checker) queried(m *machine, query []byte) {
	op := c.commandOf(query)
	if op == nil || op.request == nil {
		return
	}
	if c.stale(query, paxos.Slot(m.slot), op.request.floor) {
		c.w.fail("member %d answers %v from the state of slot %d; slot %d had been applied before it was asked",
			m.node.id, op, m.slot, op.request.floor)
	}
}

// outcome checks the outcome that a member reports for a request.
func (c *checker) outcome(q *request, r replica.Reply) {
	w, op := c.w, q.op
	switch {
	case r.Outcome == replica.Done && w.doomed:
		w.fail("member %d answers %v, though a majority has lost its disks", q.at.id, op)
	case q.pipe != nil && q.pipe.tentative:
		c.tried(q, r)
	case r.Outcome == replica.Done && op.reads():
		c.inOrder(q)
		c.read(q, r.Data)
	case r.Outcome == replica.Done:
		c.written(q, r.Data)
	case op.wait != nil:
		w.fail("member %d gives up the refund %v with the outcome %d", q.at.id, op, r.Outcome)
	case op.reads():
		w.mark("members: plain read refused")
	case r.Outcome == replica.Unknown:
		w.mark("members: plain write with an unknown outcome")
		if q.place != 0 && q.slot != 0 && q.slot <= paxos.Slot(q.at.machine().slot) && !q.executed && !q.at.timedOut(op) {
			w.fail("member %d has lost the reply to %v, whose slot %d its snapshot covers", q.at.id, op, q.slot)
		}
	default:
		w.mark("members: plain write not executed")
		for _, other := range q.pipe.requests {
			if other.slot != 0 {
				w.fail("member %d reports the outcome %d for %v; %v of its pipeline was executed in slot %d",
					q.at.id, r.Outcome, op, other.op, other.slot)
			}
		}
	}
}

// inOrder checks that a read has not overtaken an earlier one of its pipeline.
func (c *checker) inOrder(q *request) {
	for _, earlier := range q.pipe.requests[:slices.Index(q.pipe.requests, q)] {
		if earlier.outcome == 0 {
			c.w.fail("member %d answers %v before %v of its pipeline", q.at.id, q.op, earlier.op)
		}
	}
}

// timedOut reports whether the member may have given up an operation for its age.
func (n *node) timedOut(op *operation) bool {
	return time.Duration(float64(n.w.now-op.call)*n.clock.rate) >= n.opts.RequestTimeout
}

// written checks the reply to a write.
func (c *checker) written(q *request, reply []byte) {
	w, op := c.w, q.op
	switch {
	case q.slot == 0 && (refusedForRoom(reply) || incomplete(reply)):
		w.markRefusal(reply)
		return
	case q.slot == 0 && sentBack(reply) && q != q.pipe.requests[0]:
		w.mark("members: step behind the prefix of its run")
		return
	case q.slot == 0:
		w.fail("member %d gives a result of %v, which no member has applied", q.at.id, op)
	case c.droppedAll(q, reply):
	case op.outcome != string(reply):
		w.fail("member %d answers %v with %q; in the log it has %q", q.at.id, op, reply, op.outcome)
	case sentBack(reply):
	case isError(reply) && !outOfMemory(reply) && !refusedForRoom(reply) && (w.moves == nil || !wrongShard(reply)) && !w.mayOverrun(op, reply):
		w.fail("member %d answers %v with %q", q.at.id, op, reply)
	case q.place == 0:
		return
	case !q.executed:
		w.mark("members: reply found in a snapshot")
	}
	if !q.at.led {
		w.mark("members: write answered by a follower")
	}
	if q.ballot != q.at.ballot {
		w.mark("members: write answered across an election")
	}
}

// read checks the reply to a read.
func (c *checker) read(q *request, reply []byte) {
	w := c.w
	if isError(reply) && !w.mayOverrun(q.op, reply) {
		w.fail("member %d answers %v with %q", q.at.id, q.op, reply)
	}
	if !q.at.led {
		w.mark("members: read answered by a follower")
	}
	if q.op.key[0] != keyVolatile || q.term != q.at.ballot {
		return
	}
	_, text, _ := strings.Cut(strings.TrimSpace(string(reply)), "\r\n")
	if end, ok := c.deadlines[text]; ok && end+int64(time.Millisecond) < q.leaderTime {
		w.fail("member %d answers %v with a value that had expired %v earlier", q.at.id, q.op, time.Duration(q.leaderTime-end))
	}
}
