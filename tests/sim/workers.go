package sim

import (
	"slices"
	"time"

	"diskv/kv"
	"diskv/replica"
)

// Workers take jobs from queues with blocking pops, at any member. They time out and close
// their connections at random moments. check_jobs.go counts the jobs.

// The queues: two lists and a sorted set.
const (
	firstList  = "q1"
	secondList = "q2"
	sortedSet  = "qz"
)

// emptyList never gets a job. The pops in the pipelines of plain clients ask for it.
const emptyList = "q0"

var queues = []string{firstList, secondList, sortedSet}

// pop is a blocking command.
type pop struct {
	words  []string
	queues []string
}

var pops = []pop{
	{[]string{"BLPOP", firstList, "0"}, []string{firstList}},
	{[]string{"BRPOP", firstList, secondList, "0"}, []string{firstList, secondList}},
	{[]string{"BLMPOP", "0", "2", secondList, firstList, "LEFT", "COUNT", "2"}, []string{firstList, secondList}},
	{[]string{"BZPOPMIN", sortedSet, "0"}, []string{sortedSet}},
}

// wait is a blocking command at one process. It waits at one leader after the other, with a
// new request for each.
type wait struct {
	pop
	at      *node
	request *request // the newest
	handle  *replica.Wait
	ticket  int64
	blocked bool // the newest request has got Blocked
	expired bool // the timeout has passed
	gone    bool // the worker has closed its connection
	ended   bool
	then    func() // nil: none

	taken []*job // by the log
}

// Gone tells a leader about its own clients.
func (t *wait) Gone() bool { return t.gone }

// open reports whether the command may still take a job.
func (t *wait) open() bool { return !t.ended && t.request.alive() }

// worker runs one blocking command after the other.
func (w *group) worker(d dice) {
	w.whenDue(d, func() {
		w.issued++
		t := w.await(w.drawNode(d), pops[d.IntN(len(pops))])
		t.then = func() { w.worker(d) }
		switch patience := d.around(2 * w.load.think); d.IntN(3) {
		case 0:
			w.after(patience, t.expire)
		case 1:
			w.after(patience, t.disconnect)
		}
	})
}

// push returns a command that adds a new job to a queue.
func (w *world) push(queue string) *operation {
	j := w.jobs.add(queue)
	op := w.literal(keyQueue, "RPUSH", queue, j.name)
	if queue == sortedSet {
		op.words = []string{"ZADD", queue, "1", j.name}
	}
	op.adds = []*job{j}
	return op
}

// list returns a query for all jobs in a queue.
func (w *world) list(queue string) *operation {
	op := w.literal(keyQueue, "LRANGE", queue, "0", "-1")
	if queue == sortedSet {
		op.words[0] = "ZRANGE"
	}
	op.verb = verbGet
	return op
}

// await starts a blocking command at a member.
func (w *group) await(n *node, p pop) *wait {
	t := &wait{pop: p, at: n}
	w.waits = append(w.waits, t)
	if t.enter(); !n.runs() {
		w.after(w.net.clientDelay(), t.end)
	}
	return t
}

// enter passes the command to the replica. Only a member that numbers its commands takes it.
func (t *wait) enter() {
	w := t.at.w
	op := w.literal(keyQueue, t.words...)
	q := w.newRequest(t.at, op)
	op.request, op.wait, t.request, t.handle, t.blocked = q, t, q, nil, false
	t.at.put(func(r *replica.Replica) {
		if !r.Serves() || !r.Numbers() || t.gone || t.expired {
			t.end()
			return
		}
		command := op.encode(0)
		t.at.markColdWait(command)
		t.handle = r.Await(t, command, t.ticket)
	})
}

// expire handles the timeout. Its null states that the queues are empty, so the member first
// confirms with a read that it has a leader, like diskvd.
func (t *wait) expire() {
	if !t.open() {
		return
	}
	t.at.w.pipeline(t.at, []*operation{t.at.w.list(t.queues[0])}, nil).answered = func(r replica.Reply) {
		t.expired = true
		t.leave(r.Outcome == replica.Done)
	}
}

// disconnect closes the worker's connection.
func (t *wait) disconnect() {
	t.gone = true
	t.leave(false)
}

func (t *wait) leave(expired bool) {
	if !t.open() {
		return
	}
	t.at.put(func(r *replica.Replica) {
		if t.handle != nil {
			t.request.claimsEmpty = expired && !t.gone
			r.Leave(t.handle, expired)
		}
	})
}

// finish handles a reply of the replica.
func (t *wait) finish(r replica.Reply) {
	w, q := t.at.w, t.request
	if r.Outcome == replica.Blocked {
		t.ticket, t.blocked = t.handle.Ticket, true
		return
	}
	q.close(r)
	w.check.waited(t, r)
	t.handle = nil
	switch {
	case len(t.taken) > 0 && t.gone:
		t.refund(r.Data)
	case len(t.taken) > 0:
		w.jobs.deliver(t)
	case r.Outcome != replica.Done:
		t.at.later(t.at.dice.between(0, w.plan.tick), t.enter)
		return
	}
	t.end()
}

// refund returns the jobs of a reply to their queue.
func (t *wait) refund(reply []byte) {
	w := t.at.w
	p, _ := kv.Prepare(words(t.words...))
	op := w.literal(keyQueue)
	for _, arg := range new(p.Wait()).Refund(must(parseReply(reply))) {
		op.words = append(op.words, string(arg))
	}
	op.adds, op.wait = t.taken, t
	op.request = w.newRequest(t.at, op)
	op.request.pipe = &pipeline{requests: []*request{op.request}, left: 1}
	w.open = append(w.open, op.request)
	t.at.put(func(r *replica.Replica) { r.SubmitForGood(op.request, op.encode(0)) })
}

// end lets the worker go on.
func (t *wait) end() {
	w := t.at.w
	t.ended = true
	w.waits = slices.DeleteFunc(w.waits, func(o *wait) bool { return o == t })
	if then := t.then; then != nil {
		t.then = nil
		then()
	}
}

// dropClients ends the requests and waits of a process that has died.
func (n *node) dropClients() {
	w := n.w
	n.reader = nil
	w.open = slices.DeleteFunc(w.open, func(q *request) bool { return q.at == n })
	for _, t := range slices.Clone(w.waits) {
		if t.at == n {
			t.end()
		}
	}
}

// stalled reports whether a wait should have ended: its worker has left, or a job is there.
func (t *wait) stalled() bool {
	return t.gone || t.expired || slices.ContainsFunc(t.queues, func(q string) bool { return len(t.at.w.jobs.queued[q]) > 0 })
}

// feedWorkers gives a job to each worker that still waits after the faults.
func (w *group) feedWorkers() {
	const patience = 2 * time.Second
	for end := w.now + maxFinal + time.Duration(len(w.waits))*patience; len(w.waits) > 0; {
		w.pipeline(w.waits[0].at, []*operation{w.push(w.waits[0].queues[0])}, nil)
		if !w.runUntil(end-w.now, w.answeredAll) {
			w.fail("after the faults have stopped, workers get no jobs: %s", w.world.state())
		}
	}
}

// answeredAll reports whether no request of a plain client is open, and workers wait only for
// empty queues.
func (w *world) answeredAll() bool {
	return len(w.open) == 0 && !slices.ContainsFunc(w.waits, (*wait).stalled)
}
