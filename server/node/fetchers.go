package node

import (
	"sync"
	"time"

	"diskv/internal/state/cold"
	"diskv/replica"
)

// fetchers runs the reads of value files beside the loop. A read takes microseconds from the page cache, a hundred times as
// long from a disk, and may hang. Nobody knows which before. So a worker that leaves jobs in the queue starts one more worker,
// unless one is about to begin. Quick reads are done before many have begun, and slow ones soon have a worker each.
//
// Waking the loop costs more than a quick read, so finished jobs gather while the queue is moving.
type fetchers struct {
	notify  func()              // asks for a call of take
	observe func(time.Duration) // gets the latency of each job; may be nil
	group   sync.WaitGroup

	mu       sync.Mutex
	queue    []cold.Job
	done     []cold.Job
	workers  int
	starting bool // a worker has not taken its first job yet
	notified bool
}

const (
	// maxFetchers is about the number of parallel reads at which an SSD reaches its throughput.
	maxFetchers = 64
	// slowFetch is a latency beside which a round of the loop is cheap.
	slowFetch = time.Millisecond
	// gatheredFetches is the most finished jobs that wait for further ones.
	gatheredFetches = 64
)

// add queues jobs. It does not block.
func (p *fetchers) add(jobs []cold.Job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, jobs...)
	p.grow()
}

func (p *fetchers) grow() {
	if len(p.queue) > 0 && !p.starting && p.workers < maxFetchers {
		p.starting = true
		p.workers++
		p.group.Go(p.work)
	}
}

func (p *fetchers) work() {
	for job := p.next(nil, 0); job != nil; {
		begun := time.Now()
		job.Work()
		took := time.Since(begun)
		if p.observe != nil {
			p.observe(took)
		}
		job = p.next(job, took)
	}
}

// next exchanges a worker's finished job, if it has one, for another. The worker ends if there is none.
func (p *fetchers) next(finished cold.Job, took time.Duration) (job cold.Job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if finished == nil {
		p.starting = false
	} else {
		p.done = append(p.done, finished)
	}
	if len(p.queue) == 0 {
		p.workers--
	} else {
		job = p.queue[0]
		p.queue[0] = nil
		p.queue = p.queue[1:]
		p.grow()
	}
	// Only a starting worker surely comes here again, because any other may hang.
	gathers := p.starting && len(p.queue) > 0 && took < slowFetch && len(p.done) < gatheredFetches
	if len(p.done) > 0 && !p.notified && !gathers {
		p.notified = true
		p.notify()
	}
	return job
}

// take returns the finished jobs.
func (p *fetchers) take() []cold.Job {
	p.mu.Lock()
	defer p.mu.Unlock()
	done := p.done
	p.done = nil
	p.notified = false
	return done
}

// close drops the queue, and waits for the jobs that have begun.
func (p *fetchers) close() {
	p.mu.Lock()
	p.queue = nil
	p.mu.Unlock()
	p.group.Wait()
}

// deliver is the input that returns the finished jobs to the replica.
func (p *fetchers) deliver(r *replica.Replica) {
	for _, job := range p.take() {
		r.JobDone(job)
	}
}

// OnColdRead sets the receiver of the latency of each read from a value file, before [Node.Start]. Several goroutines call it at once.
func (n *Node) OnColdRead(observe func(time.Duration)) { n.fetchers.observe = observe }

// RepairValue waits for the result of [replica.Replica.RepairValue]. The loop must not call it.
func (n *Node) RepairValue(f *cold.Fetch) []byte {
	done := make(chan []byte, 1)
	n.Post(func(r *replica.Replica) { r.RepairValue(f, func(value []byte) { done <- value }) })
	select {
	case value := <-done:
		return value
	case <-n.ended:
		return nil
	}
}
