package replay

import (
	"sync"
	"time"

	"diskv/tests/support/process/workload"
)

// tally counts the operations of the clients, and records periods without a successful reply.
type tally struct {
	mu        sync.Mutex
	counts    map[category]int
	perSecond []int // successful operations
	jobs      int   // delivered to workers
	gaps      []gap
	lastOK    time.Duration
	written   time.Duration // time of the last successful write
}

// category is a cell in the table of operations.
type category struct {
	verb    workload.Verb
	outcome workload.Outcome
}

// allVerbs is the verb of the totals.
const allVerbs workload.Verb = "all"

// gap is a period without a successful reply to any client.
type gap struct{ from, length time.Duration }

// shortestGap is the minimum length of a reported gap.
const shortestGap = 250 * time.Millisecond

func (t *tally) add(o workload.Op) {
	if o.Client == workload.Auditor {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[category]int)
	}
	t.counts[category{o.Verb, o.Outcome}]++
	t.counts[category{allVerbs, o.Outcome}]++
	if o.Verb == workload.Pop && o.Wrote() {
		t.jobs++
	}
	if o.Outcome != workload.OK || o.Verb == workload.Pop && o.Null { // a timeout needs no leader
		return
	}
	for len(t.perSecond) <= int(o.Return/time.Second) {
		t.perSecond = append(t.perSecond, 0)
	}
	t.perSecond[o.Return/time.Second]++
	if o.Return-t.lastOK >= shortestGap {
		t.gaps = append(t.gaps, gap{t.lastOK, o.Return - t.lastOK})
	}
	t.lastOK = max(t.lastOK, o.Return)
	if o.Wrote() {
		t.written = t.lastOK
	}
}

func (t *tally) lastWrite() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.written
}
