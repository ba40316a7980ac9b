package workload

import (
	"fmt"
	"strconv"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/tests/support/process"
)

// Clients behind diskvd proxy know each reply in advance. Each writer has its own counter, and every reply must show exactly its
// earlier writes. Each job reaches one worker or stays in its queue, whatever happens to the members.

const (
	proxiedQueue   = "proxied-queue"
	proxiedClients = 2 // writers, and as many workers
)

// proxiedBooks is the knowledge of those clients.
type proxiedBooks struct {
	mu       sync.Mutex
	counters []*proxiedCounter
	jobs     []proxiedJob
	excuses  int // pops whose worker has stopped reading, so that it may have missed a job
	writes   int // acknowledged
}

// proxiedCounter is a key whose value may exceed known by unknown.
type proxiedCounter struct {
	key            string
	known, unknown int64
}

type proxiedJob struct {
	push      Outcome
	delivered bool
}

// addProxied starts the clients behind the proxy.
func (l *Load) addProxied(spawn func(func(*actor))) {
	const slow = 3
	for range proxiedClients {
		var n *proxiedCounter
		spawn(func(a *actor) { a.reside(l.o.Proxy, slow, func(v *visitor) { n = v.countThroughProxy(n) }) })
		spawn(func(a *actor) { a.reside(l.o.Proxy, 1, (*visitor).workThroughProxy) })
	}
}

func proxiedOutcome(reply resp.Value, broken error) Outcome {
	switch {
	case broken != nil || verdict.CodeOf(reply.Err()) == verdict.UnknownResult:
		return Unknown
	case reply.Err() != nil:
		return Refused
	}
	return OK
}

// countThroughProxy sends one pipeline, and returns the counter for the next. An unknown outcome ends a counter, so the next checks are exact again.
func (v *visitor) countThroughProxy(n *proxiedCounter) *proxiedCounter {
	b := &v.proxied
	b.mu.Lock()
	if n == nil || n.unknown > 0 {
		n = &proxiedCounter{key: "proxied-" + strconv.Itoa(len(b.counters))}
		b.counters = append(b.counters, n)
	}
	job := len(b.jobs)
	b.jobs = append(b.jobs, proxiedJob{push: Unknown})
	b.mu.Unlock()

	incr := []string{"INCR", n.key}
	replies, err := v.exchange(incr, []string{"GET", n.key}, []string{"MULTI"}, incr, []string{"EXEC"}, []string{"RPUSH", proxiedQueue, jobName(job)})
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, step := range []struct{ place, adds int }{{0, 1}, {1, 0}, {4, 1}} {
		reply, broken := replyAt(replies, step.place, err)
		switch proxiedOutcome(reply, broken) {
		case Unknown:
			n.unknown += int64(step.adds)
		case OK:
			n.known += int64(step.adds)
			b.writes += step.adds
			v.violateBehindProxy(n.check(reply))
		case Refused:
		}
	}
	b.jobs[job].push = proxiedOutcome(replyAt(replies, 5, err))
	return n
}

// jobName is long enough for the group to hold the reply to its pop.
func jobName(job int) string { return fmt.Sprintf("%040d", job) }

// check takes a reply that shows the counter.
func (n *proxiedCounter) check(reply resp.Value) error {
	if len(reply.Elems) == 1 {
		reply = reply.Elems[0]
	}
	value, _ := resp.ParseInt(reply.Str)
	value += reply.Int
	if value < n.known || value > n.known+n.unknown {
		return fmt.Errorf("the counter %s is %d after %d acknowledged increments and %d without an outcome", n.key, value, n.known, n.unknown)
	}
	return nil
}

// workThroughProxy takes one job. An error reply excuses nothing, because the proxy then has the job put back.
func (v *visitor) workThroughProxy() {
	replies, err := v.exchange([]string{"BLPOP", proxiedQueue, "0.4"})
	b := &v.proxied
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.excuses++
	} else if len(replies[0].Elems) == 2 {
		v.violateBehindProxy(deliver(b.jobs, replies[0].Elems[1]))
	}
}

// deliver marks a job as found.
func deliver(jobs []proxiedJob, name resp.Value) error {
	job, err := strconv.Atoi(string(name.Str))
	switch {
	case err != nil || job < 0 || job >= len(jobs):
		return fmt.Errorf("nobody pushed job %q", name.Str)
	case jobs[job].delivered:
		return fmt.Errorf("job %d exists twice", job)
	}
	jobs[job].delivered = true
	return nil
}

func (l *Load) violateBehindProxy(err error) {
	if err != nil && l.ctx.Err() == nil {
		l.o.Violate(&Violation{Kind: "proxy", Text: err.Error()})
	}
}

// verifyProxied reads the keys through the proxy after its clients have stopped. It waits, because a job may yet return.
func (l *Load) verifyProxied() {
	l.violateBehindProxy(process.Await(l.ctx, "the keys behind the proxy", func() error {
		return l.proxied.compare(func(command ...string) resp.Value { return ask(l.o.Proxy, command...) })
	}))
}

// compare checks the counters and the queue.
func (b *proxiedBooks) compare(read func(command ...string) resp.Value) error {
	for _, n := range b.counters {
		reply := read("GET", n.key)
		if reply.Kind == 0 || reply.Err() != nil {
			return fmt.Errorf("the proxy does not serve a read: %s", reply.Str)
		}
		if err := n.check(reply); err != nil {
			return err
		}
	}
	jobs := append([]proxiedJob(nil), b.jobs...)
	queue := read("LRANGE", proxiedQueue, "0", "-1")
	if queue.Kind != resp.KindArray {
		return fmt.Errorf("the proxy does not serve a read: %s", queue.Str)
	}
	for _, name := range queue.Elems {
		if err := deliver(jobs, name); err != nil {
			return err
		}
	}
	var lost []int
	for i, j := range jobs {
		if j.delivered && j.push == Refused {
			return fmt.Errorf("the push of job %d was refused, and the job exists", i)
		}
		if !j.delivered && j.push == OK {
			lost = append(lost, i)
		}
	}
	if len(lost) > b.excuses {
		return fmt.Errorf("the jobs %v were neither delivered nor kept, and only %d pops had no reply", lost, b.excuses)
	}
	return nil
}
