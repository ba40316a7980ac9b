package sim

import (
	"bytes"
	"slices"

	entries "diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/dispatch"
)

// A blocked client is served directly after the write that wakes it. Scripts push jobs that the leader can only guess, and
// readers wait for an entry that the same pipeline removes. The rules:
//
//   - Once an attempt within a counted pipeline has found nothing, no further write of that pipeline runs while one of its queues has a job.
//   - A blocked reader gets the first entry that its member adds in a later slot.

// readersKey is the stream of the readers.
const readersKey = "qs"

const pushArguments = "if #ARGV > 0 then return redis.call('RPUSH', KEYS[1], unpack(ARGV)) end return 0"

// pushOrScript is [world.push], or a script that names the queue and adds up to two jobs.
// In a run with backlogs, that script refills the second list with a burst.
func (w *world) pushOrScript(queue string) *operation {
	if w.backlog != nil && queue == secondList && len(w.jobs.queued[queue]) < burstJobs/2 {
		return w.pushingScript(queue, burstJobs)
	}
	turn := len(w.history) % 6
	if turn > 2 || queue == sortedSet {
		return w.push(queue)
	}
	return w.pushingScript(queue, turn)
}

// pushingScript returns a script that names a list, and adds some new jobs to it.
func (w *world) pushingScript(queue string, jobs int) *operation {
	op := w.literal(keyQueue, "EVAL", pushArguments, "1", queue)
	for range jobs {
		j := w.jobs.add(queue)
		op.words = append(op.words, j.name)
		op.adds = append(op.adds, j)
	}
	return op
}

// pushesNothing reports whether the operation is such a script without jobs.
func (o *operation) pushesNothing() bool {
	return len(o.words) > 1 && o.words[1] == pushArguments && o.adds == nil
}

// misleadLeader returns writes for which the leader attempts a worker too early.
func (w *world) misleadLeader() []*operation {
	return []*operation{w.pushingScript(firstList, 0), w.push(firstList), w.push(secondList)}
}

// missedQueues has the queues of the attempts that have found nothing since the last pipeline opened its count.
type missedQueues []string

// noteMissed handles the first application of a command with a head.
func (c *checker) noteMissed(h origin.Head, command, reply []byte) {
	if h.Kind != origin.Attempt || !origin.Missed(reply) {
		return
	}
	if op := c.commandOf(command); op != nil && op.wait != nil {
		c.w.jobs.missed = append(c.w.jobs.missed, op.wait.queues...)
	}
}

// checkPrecedence checks the first application of a write of a pipeline, before the ledger has its jobs.
func (l *ledger) checkPrecedence(m *machine, op *operation, reply []byte) {
	if !op.counted {
		l.missed = nil
		return
	}
	owes := slices.ContainsFunc(l.missed, func(queue string) bool { return len(l.queued[queue]) > 0 })
	switch {
	case !owes || m.store.Level() < release.WaitersFirst:
	case sentBack(reply):
		l.w.mark("members: write sent back for a blocked worker")
	case !wrongShard(reply):
		l.w.fail("%v overtakes a worker that waits for one of the queues %v", op, l.missed)
	}
}

// Yields tells the replica whether the riders of the next command must wait.
func (m keyMachine) Yields(command []byte) bool { return m.store.Yields(command) }

// streamReader is a blocked XREAD at one process.
type streamReader struct {
	kv.Waiter
	at      *node
	produce func() // sends the pipeline with its entry

	machine *machine // when it has blocked; nil: it has not
	slot    uint64   // of that machine
	after   entries.ID
	due     []byte // the ID of the entry that it must get; nil: none yet
}

// followStream blocks a reader at a member. Then a pipeline adds an entry and removes it, and the reader leaves.
func (w *group) followStream(n, producer *node) {
	p, _ := kv.Prepare(words("XREAD", "BLOCK", "0", "STREAMS", readersKey, "$"))
	t := &streamReader{at: n}
	t.Waiter = kv.Waiter{Prepared: p, Wait: p.Wait(), Client: t}
	process := n.process
	leave := func() {
		if n.process == process {
			n.put(func(*replica.Replica) { n.loop.Dispatcher().Waiters.Leave(&t.Waiter) })
		}
	}
	t.produce = func() {
		if w.calm || w.hushed {
			leave()
			return
		}
		add := w.literal(keyQueue, "XADD", readersKey, "*", "state", "done")
		w.pipeline(producer, []*operation{add, w.literal(keyQueue, "XTRIM", readersKey, "MAXLEN", "0")}, leave)
	}
	n.put(func(r *replica.Replica) {
		if r.Serves() && r.Numbers() && !r.Paused() && n.reader == nil {
			n.reader = t
			now, _ := r.LeaderTime()
			n.loop.Dispatcher().Waiters.Enter(&t.Waiter, dispatch.Ticket(now))
		}
	})
}

// Attempt implements kv.WaitingClient.
func (t *streamReader) Attempt(query []byte, _ bool) {
	t.at.rep.ReadHere(t, query, &replica.Allowance{Bytes: 1 << 20})
}

// Finish takes the outcome of an attempt.
func (t *streamReader) Finish(r replica.Reply) {
	t.at.loop.Dispatcher().Waiters.Finish(&t.Waiter, r.Data)
}

// Blocked implements kv.WaitingClient.
func (t *streamReader) Blocked(ids []byte) {
	t.machine = t.at.machine()
	t.slot = t.machine.slot
	t.after, _ = entries.ParseID(ids, 0)
	t.at.later(t.at.w.net.clientDelay(), t.produce)
}

// Answer implements kv.WaitingClient.
func (t *streamReader) Answer(reply []byte) {
	n := t.at
	n.reader = nil
	switch {
	case t.due == nil:
	case bytes.Contains(reply, t.due):
		n.w.mark("members: blocked reader gets an entry within its slot")
	default:
		n.w.fail("a reader at member %d gets %q, and has missed the entry %s", n.id, reply, t.due)
	}
}

// Gone implements kv.WaitingClient.
func (*streamReader) Gone() bool { return false }

// awaitsEntry reports whether a reader must get the next entry that a machine adds. t may be nil.
func (t *streamReader) awaitsEntry(m *machine) bool {
	return t != nil && t.machine == m && m.slot > t.slot && t.due == nil
}

// noteEntry handles the execution of a request at any member.
func (m *machine) noteEntry(op *operation, reply []byte) {
	t := m.node.reader
	if !t.awaitsEntry(m) || len(op.words) == 0 || op.words[0] != "XADD" || isError(reply) {
		return
	}
	text := must(parseReply(reply)).Str
	if id, _ := entries.ParseID(text, 0); t.after.Less(id) {
		t.due = bytes.Clone(text)
	}
}
