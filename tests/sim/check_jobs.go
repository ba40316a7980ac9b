package sim

import (
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica"
)

// ledger follows every job through the log and to its worker. It checks these rules:
//
//   - A blocking command takes jobs at most once, and never after its member has reported
//     that it took nothing.
//   - A member reports exactly the jobs that the log has taken. It never reports Unknown.
//   - A job is delivered at most once.
//   - A pop takes the outermost jobs of its list, and the list keeps the order of the others.
//   - A refund succeeds, also above the memory limit.
//   - A command that times out has seen each of its queues empty.
//   - In the end a job is delivered, or is in its queue. Otherwise the process that held it
//     for a worker has died.
type ledger struct {
	w      *world
	all    []*job
	queued map[string][]*job     // by queue; those of a list are in its order
	filled map[string]paxos.Slot // the last slot that added a job to the empty queue
	missed missedQueues
}

// job is a unique element of a queue.
type job struct {
	name, queue string
	queued      bool
	holder      *wait // for which the log has taken it; nil: none
	delivered   bool
}

func newLedger(w *world) *ledger {
	return &ledger{w: w, queued: make(map[string][]*job), filled: make(map[string]paxos.Slot)}
}

// add creates a job that is not in its queue yet.
func (l *ledger) add(queue string) *job {
	j := &job{name: jobPrefix + strconv.Itoa(len(l.all)), queue: queue}
	if l.w.aboutValues && len(l.all)%4 != 0 { // long enough for its queue to spill
		j.name += strings.Repeat(".", cold.MinValue)
	}
	l.all = append(l.all, j)
	return j
}

// in returns the jobs that a reply names.
func (l *ledger) in(v resp.Value) (jobs []*job) {
	if strings.HasPrefix(string(v.Str), jobPrefix) {
		return []*job{l.all[must(strconv.Atoi(strings.TrimRight(string(v.Str[1:]), ".")))]}
	}
	for _, e := range v.Elems {
		jobs = append(jobs, l.in(e)...)
	}
	return jobs
}

// added handles the execution of a push or a refund.
func (l *ledger) added(m *machine, op *operation, reply []byte) {
	w := l.w
	if isError(reply) {
		if op.wait != nil {
			w.fail("the refund %v is refused: %q", op, reply)
		}
		return
	}
	if op.wait != nil {
		w.mark("members: job returned for a worker that had left")
		if m.limit != 0 && m.Memory() > m.limit {
			w.mark("members: job returned to a full group")
		}
	}
	for _, j := range op.adds {
		if j.queued || j.delivered || j.holder != op.wait {
			w.fail("%v adds job %s a second time", op, j.name)
		}
		if len(l.queued[j.queue]) == 0 {
			l.filled[j.queue] = paxos.Slot(m.slot)
		}
		j.queued, j.holder = true, nil
	}
	switch queue := op.adds[0].queue; {
	case op.refunds() && op.wait.words[0] == "BRPOP": // each job returns to its place
		l.queued[queue] = slices.Concat(l.queued[queue], reversed(op.adds))
	case op.refunds():
		l.queued[queue] = slices.Concat(op.adds, l.queued[queue])
	default:
		l.queued[queue] = slices.Concat(l.queued[queue], op.adds)
	}
}

// taken handles an attempt of a blocking command that has found something.
func (l *ledger) taken(op *operation, reply []byte) {
	t := op.wait
	if len(t.taken) > 0 {
		l.w.fail("%v at member %d takes %q, and has taken job %s before", op, t.at.id, reply, t.taken[0].name)
	}
	t.taken = l.in(must(parseReply(reply)))
	for _, j := range t.taken {
		if !j.queued {
			l.w.fail("%v takes job %s, which is in no queue", op, j.name)
		}
		j.queued, j.holder = false, t
		queue := l.queued[j.queue]
		i, outermost := slices.Index(queue, j), 0
		if op.words[0] == "BRPOP" {
			outermost = len(queue) - 1
		}
		if i != outermost && j.queue != sortedSet {
			l.w.fail("%v takes job %s before job %s", op, j.name, queue[outermost].name)
		}
		l.queued[j.queue] = slices.Delete(queue, i, i+1)
	}
}

// deliver handles a reply that reaches its worker.
func (l *ledger) deliver(t *wait) {
	for _, j := range t.taken {
		if j.delivered {
			l.w.fail("job %s is delivered twice", j.name)
		}
		j.delivered = true
		l.w.mark("members: job delivered")
	}
}

// waited checks the final reply to one request of a wait.
func (c *checker) waited(t *wait, r replica.Reply) {
	w, q := c.w, t.request
	switch {
	case r.Outcome == replica.Unknown:
		w.fail("member %d does not know whether %v has taken a job", t.at.id, q.op)
	case q.op.outcome != string(r.Data):
		w.fail("member %d answers %v with the outcome %d and %q; in the log it has %q", t.at.id, q.op, r.Outcome, r.Data, q.op.outcome)
	case len(r.Data) > 0 && !q.executed:
		w.mark("members: job found in a snapshot")
	case r.Outcome != replica.Done && t.blocked:
		w.mark("members: blocked wait ended by its member")
	case r.Outcome == replica.Done && len(r.Data) == 0 && q.claimsEmpty:
		w.mark("members: wait timed out")
		for _, queue := range t.queues {
			if len(w.jobs.queued[queue]) > 0 && w.jobs.filled[queue] <= q.floor {
				w.fail("%v at member %d times out, though queue %s has had jobs all the time", q.op, t.at.id, queue)
			}
		}
	}
}

// countJobs compares the ledger with the queues of a group that has recovered.
func (w *group) countJobs() {
	l, reader := w.jobs, w.anyMember()
	if !reader.rep.Numbers() {
		return // no worker has waited
	}
	var found []*job
	for _, queue := range queues {
		op := w.mustServe(reader, func() *operation { return w.list(queue) })
		jobs := l.in(must(parseReply([]byte(op.reply))))
		if queue != sortedSet && !slices.Equal(jobs, l.queued[queue]) {
			w.fail("queue %s has other jobs than the log says, or another order: %q", queue, op.reply)
		}
		found = append(found, jobs...)
	}
	for _, j := range l.all {
		i := slices.Index(found, j)
		switch {
		case j.queued != (i >= 0) || slices.Contains(found[i+1:], j):
			w.fail("the queues do not have job %s as often as the log says; queued: %v", j.name, j.queued)
		case j.holder == nil || j.delivered:
		case j.holder.request.alive():
			w.fail("job %s is lost, though member %d, which took it for a worker, has not crashed", j.name, j.holder.at.id)
		default:
			w.mark("members: job lost with its worker's member")
		}
	}
}
