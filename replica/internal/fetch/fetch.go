// Package fetch brings values from disk into a state machine, and repairs those that are damaged.
//
// A replica that waited for a read would send no heartbeats, and answer nobody else. So whoever needs values puts them
// into a [Claim], workers read them, and the user goes on when the claim is ready. The values then stay in memory until the
// claim is released. A cache alone could drop them before their use, again and again.
//
//	Add --> read --+---------------------------------+--> supplied --> Release
//	               +--> own memory, or the peers --> patch
//	                                  +--> Failure
//
// Invariants:
//  1. A value has one load at a time, however many claims wait for it. So retries do not pile up behind a hung read.
//  2. The machine gets only bytes that match the checksum in its own stub.
//  3. A load reaches only the machine that has asked for it.
//  4. The claims of [Fetcher.Queue] exceed [Window] by at most one call and one claim.
package fetch

import (
	"container/list"
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

const (
	// Window bounds the bytes that are being read or kept for one purpose: for queries, for the log, or for one peer.
	Window = 4 << 20
	// Portion is the part of a window that one user asks for at a time, so that a hung read leaves the rest to others.
	Portion = Window / 8
	// loadBytes is about the memory of a load beside its value.
	loadBytes = 256
)

// Cost returns the bytes that a fetch takes of a window.
func Cost(v *cold.Fetch) int { return int(v.Length) + loadBytes }

// Outbox takes the effects of a [Fetcher].
type Outbox struct {
	Run  func(cold.Job) // [Fetcher.Done] answers
	Send func(paxos.ReplicaID, paxos.Message)
	Warn func(text string, attrs ...any)
}

// Facts describes the member at present.
type Facts struct {
	Now        time.Duration
	Applied    paxos.Slot    // the last whole slot in the machine
	Logged     paxos.Slot    // the last slot in the durable log
	Peers      paxos.Members // the other voters
	Learners   paxos.Members // the other members, which do not vote yet
	Patience   time.Duration // for the answers of peers
	Abandoned  bool          // the member has no state, and none is about to be loaded
	Stuck      bool          // its log waits for a damaged value, or may do so before it has caught up with its last process
	Damaged    bool          // its state has a damaged file
	Recovering bool          // it has lost its disk, whose remains may have any slot
}

// Fetcher has the loads of one member. Its owner keeps the Facts up to date.
type Fetcher struct {
	Facts
	out     Outbox
	machine cold.Machine

	loads   map[cold.Ref]*load // under way or supplied
	working list.List          // of the loads that workers have, the oldest first

	queue       []*Claim // wait for room in the window
	queuedBytes int      // of the claims that have passed the queue
	overdraft   *Claim   // may exceed the window, so that claims never wait for each other

	repairs
	serving
}

// load is the way of one value into the machine, to a peer, or to the reader of a view.
type load struct {
	fetch  cold.Fetch // belongs to the worker, like the next two fields
	patch  []byte     // a sound copy for the file
	failed error      // of the patch

	claims   []*Claim
	supplied bool
	applied  paxos.Slot    // of the state that has named the value
	since    time.Duration // start of the job, or of the question to the peers
	element  *list.Element // in Fetcher.working
	answers  answers
	asker    paxos.Members      // the peer for which the value is read, if any
	deliver  func(value []byte) // takes the outcome in place of the machine; see Fetcher.Rescue
}

// Work implements [cold.Job].
func (l *load) Work() {
	if l.patch != nil {
		l.failed = l.fetch.Repair(l.patch)
		return
	}
	l.fetch.Run()
	if l.fetch.Value == nil {
		l.fetch.Run() // a single error may be one of the cable
	}
}

// Claim is a set of values that somebody needs. The zero value is empty and ready. A claim must not move while it has values.
type Claim struct {
	loads    []*load
	wanted   []*cold.Fetch // wait in the queue
	pending  int           // loads without an outcome
	bytes    int
	queued   int // the part of bytes that has passed the queue
	failures map[cold.Ref]Failure
}

// Ready reports whether each value is in the machine, or has failed.
func (c *Claim) Ready() bool { return c.pending == 0 && len(c.wanted) == 0 }

// Bytes returns the [Cost] of the values.
func (c *Claim) Bytes() int { return c.bytes }

// Failed reports whether some value has failed.
func (c *Claim) Failed() bool { return len(c.failures) > 0 }

// Failure returns the failure of a value, if it has one.
func (c *Claim) Failure(ref cold.Ref) (Failure, bool) {
	failure, ok := c.failures[ref]
	return failure, ok
}

// Forget drops the failure of a value.
func (c *Claim) Forget(ref cold.Ref) { delete(c.failures, ref) }

// New returns a fetcher without a machine.
func New(out Outbox) *Fetcher { return &Fetcher{out: out, repairs: repairs{outages: outages{}}} }

// Use replaces the machine, after the release of all claims. It is nil while the member has no state.
func (f *Fetcher) Use(m cold.Machine) {
	f.machine = m
	if m != nil {
		f.saved = m.Saved()
	}
	f.loads = map[cold.Ref]*load{}
	f.asking = slices.DeleteFunc(f.asking, func(l *load) bool { return l.deliver == nil })
	f.lost = nil
	f.missing = nil
	clear(f.outages)
}

// Add begins to load values at once, except those that have failed for this claim. The caller bounds their size.
func (f *Fetcher) Add(c *Claim, values ...*cold.Fetch) {
	for _, v := range values {
		if _, failed := c.failures[v.Ref]; failed {
			continue
		}
		l := f.loads[v.Ref]
		if l == nil {
			l = &load{fetch: *v, applied: f.Applied}
			f.loads[v.Ref] = l
			f.run(l)
		} else if slices.Contains(l.claims, c) {
			continue
		}
		l.claims = append(l.claims, c)
		c.loads = append(c.loads, l)
		c.bytes += Cost(v)
		if !l.supplied {
			c.pending++
		}
	}
}

// Queue is Add for the claims that share a window. It takes the first values, up to about a [Portion].
func (f *Fetcher) Queue(c *Claim, values []*cold.Fetch) {
	if len(c.wanted) == 0 && c != f.overdraft {
		f.queue = append(f.queue, c)
	}
	c.wanted = slices.Clone(First(values, Portion))
	if c == f.overdraft {
		f.admit(c)
	}
	f.serveQueue()
}

// First returns the first values, up to the one that reaches a limit.
func First(values []*cold.Fetch, limit int) []*cold.Fetch {
	n := 0
	for ; n < len(values) && limit > 0; n++ {
		limit -= Cost(values[n])
	}
	return values[:n]
}

// windowFull does not count the overdraft, because one script with many values would otherwise stop all other cold reads.
func (f *Fetcher) windowFull() bool {
	bytes := f.queuedBytes
	if f.overdraft != nil {
		bytes -= f.overdraft.queued
	}
	return bytes >= Window
}

func (f *Fetcher) serveQueue() {
	for len(f.queue) > 0 && (!f.windowFull() || f.overdraft == nil) {
		c := f.queue[0]
		f.queue[0] = nil
		f.queue = f.queue[1:]
		if f.windowFull() {
			f.overdraft = c
		}
		f.admit(c)
	}
}

func (f *Fetcher) admit(c *Claim) {
	f.Add(c, c.wanted...)
	c.wanted = nil
	f.queuedBytes += c.bytes - c.queued
	c.queued = c.bytes
}

// Release empties a claim. Its loads go on, and end in the cache.
func (f *Fetcher) Release(c *Claim) {
	same := func(other *Claim) bool { return other == c }
	for _, l := range c.loads {
		l.claims = slices.DeleteFunc(l.claims, same)
		f.dropUnclaimed(l)
	}
	if len(c.wanted) > 0 {
		f.queue = slices.DeleteFunc(f.queue, same)
	}
	if f.overdraft == c {
		f.overdraft = nil
	}
	f.queuedBytes -= c.queued
	*c = Claim{}
	f.serveQueue()
}

func (f *Fetcher) dropUnclaimed(l *load) {
	if l.supplied && len(l.claims) == 0 {
		f.machine.Release(&l.fetch)
		delete(f.loads, l.fetch.Ref)
	}
}

func (f *Fetcher) run(l *load) {
	l.since = f.Now
	l.element = f.working.PushBack(l)
	f.out.Run(l)
}

// Done takes a job of this fetcher back.
func (f *Fetcher) Done(job cold.Job) {
	switch job := job.(type) {
	case *search:
		f.endSearch(job)
	case *audit:
		job.running = false
	default:
		f.endLoad(job.(*load))
	}
}

func (f *Fetcher) endLoad(l *load) {
	f.working.Remove(l.element)
	switch {
	case l.asker != 0:
		f.answer(l)
	case l.deliver != nil:
		f.continueRescue(l)
	case f.loads[l.fetch.Ref] != l: // of an earlier machine
	case l.fetch.Value == nil:
		f.repair(l)
	default:
		f.supply(l)
	}
}

func (f *Fetcher) supply(l *load) {
	f.countSuccess(l)
	f.machine.Supply(&l.fetch)
	l.patch = nil
	l.supplied = true
	for _, c := range l.claims {
		c.pending--
	}
	f.dropUnclaimed(l)
}

// LongestWait returns the age of the oldest job that is under way, or 0.
func (f *Fetcher) LongestWait() time.Duration {
	if oldest := f.working.Front(); oldest != nil {
		return f.Now - oldest.Value.(*load).since
	}
	return 0
}
