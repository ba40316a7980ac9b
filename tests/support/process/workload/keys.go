package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"diskv/internal/state/cold"
	"diskv/tests/support/bag"
	"diskv/tests/support/process"
)

const (
	openKeys = 6
	// maxOps is the number of operations on a key, without those of readers. The time for a
	// check grows quickly with the number of overlapping operations.
	maxOps = 48
	// maxUnknown limits the unknown outcomes of a key. Such an operation may take effect at
	// any time, which makes checks slow.
	maxUnknown = 5
	// maxChecked limits the closed keys, and so the data of a long run. The oldest key is
	// read for the last time and deleted.
	maxChecked = 10_000
	auditEvery = 50 * time.Millisecond
	// listMark is the size of a long mark in a list. With list-spill-bytes 1, five of them seal it.
	listMark = 520
)

// keyKind is a kind of key.
type keyKind struct {
	format string // of the name, with a number
	verbs  []Verb // repeated verbs are more frequent
	maxOps int
}

// commonKinds lists the kinds of keys that all clients but the residents share.
var commonKinds = []keyKind{
	{"log-%d", bagVerbs, maxOps},
	{"register-%d", []Verb{Put, Put, Get, Get, Get, Delete}, maxOps},
	{"count-%d", []Verb{Incr, Incr, Get}, maxOps},
	{bag.List.String() + "-%d", bagVerbs, maxOps},
	{bag.Set.String() + "-%d", bagVerbs, maxOps},
	{bag.SortedSet.String() + "-%d", bagVerbs, maxOps},
	{bag.ScriptedHash.String() + "-%d", bagVerbs, maxOps},
}

var bagVerbs = []Verb{Append, Append, Append, Get, Get}

// pool has some open keys, and replaces the closed ones. Load.mu guards it.
type pool struct {
	kinds   []keyKind
	size    int
	created int // number of keys
	open    []*key
}

func (l *Load) addPool(size int, kinds ...keyKind) *pool {
	p := &pool{kinds: kinds, size: size}
	l.pools = append(l.pools, p)
	return p
}

// key is one key with its history. Load.mu guards it until its check, and mu afterwards.
type key struct {
	keyKind
	name            string
	issued, unknown int
	pending         []int           // clients with an operation in progress
	open            context.Context // ends when the key closes or the load stops
	close           context.CancelFunc

	mu         sync.Mutex
	ops        []Op // has a read by the auditor after the check; nil after the deletion of the key
	departures []departure
}

// newKey returns the next key of a pool. The caller holds Load.mu.
func (a *actor) newKey(p *pool, kind keyKind) *key {
	p.created++
	k := &key{keyKind: kind, name: fmt.Sprintf(kind.format, p.created)}
	k.open, k.close = context.WithCancel(a.running)
	return k
}

// call is an operation in progress.
type call struct {
	Op
	key *key
}

// begin is beginIn for the common keys.
func (a *actor) begin(readOnly bool) *call { return a.beginIn(a.pools[0], readOnly) }

// beginIn selects an open key and an operation. The caller must call end afterwards.
// It returns nil if the client already waits for that key: the check of many overlapping
// reads would take exponential time.
func (a *actor) beginIn(p *pool, readOnly bool) *call {
	a.mu.Lock()
	defer a.mu.Unlock()
	p.open = slices.DeleteFunc(p.open, (*key).closed)
	for len(p.open) < p.size {
		p.open = append(p.open, a.newKey(p, p.kinds[p.created%len(p.kinds)]))
	}
	k := pick(a.random, p.open)
	if slices.Contains(k.pending, a.id) {
		return nil
	}
	k.pending = append(k.pending, a.id)
	c := &call{Op{Key: k.name, Client: a.id, Verb: Get, Call: a.Now()}, k}
	if !readOnly {
		k.issued++
		c.Verb = pick(a.random, k.verbs)
	}
	if c.Verb == Put || c.Verb == Append {
		c.Arg = a.newMark(k.name)
	}
	return c
}

// newMark returns a value for a key that no other operation writes.
func (a *actor) newMark(key string) string {
	digits := 0
	if a.o.LongMarks {
		digits = cold.MinValue
	}
	if a.o.LongMarks && bag.Of(key) == bag.List {
		digits = listMark
	}
	return fmt.Sprintf("%d.%0*d%s", a.id, digits, a.marks.Add(1), markEnd)
}

func (k *key) closed() bool { return k.issued >= k.maxOps || k.unknown >= maxUnknown }

// end adds a finished operation to its key. The last operation starts the check.
func (l *Load) end(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := c.key
	k.pending = slices.DeleteFunc(k.pending, func(id int) bool { return id == c.Client })
	if c.Verb != Get || c.Outcome == OK {
		k.ops = append(k.ops, c.Op)
	}
	if c.Outcome == Unknown {
		k.unknown++
	}
	if !k.closed() {
		return
	}
	k.close()
	if len(k.pending) == 0 {
		l.checkers.Go(func() { l.check(k) })
	}
}

// read reads a closed key. It returns false after a violation or an abort.
func (l *Load) read(k *key) (o Op, ok bool) {
	err := process.Await(l.ctx, "a read of "+k.name, func() error {
		o = Op{Key: k.name, Client: Auditor, Verb: Get, Call: l.Now()}
		return l.execute(&o)
	})
	if err != nil && l.ctx.Err() == nil {
		l.o.Violate(&Violation{Kind: "service", Text: err.Error()})
	}
	return o, err == nil
}

// judge checks the history of a closed key with a new read. While a job is missing it reads
// again, because the job may be on its way back to the queue.
func (l *Load) judge(k *key, read Op) (v *Violation) {
	k.ops = append(k.ops, read)
	_ = process.Await(l.ctx, "the jobs of "+k.name, func() error { // v has the result
		if v = Check(k.ops); v == nil || v.Kind != lostJob {
			return nil
		}
		l.excuseDepartures(k)
		if o, ok := l.read(k); ok {
			*lastAudit(k.ops) = o
		}
		return errors.New(v.Text)
	})
	return v
}

// check reads a newly closed key and checks its history.
func (l *Load) check(k *key) {
	o, ok := l.read(k)
	if !ok {
		return
	}
	if v := l.judge(k, o); v != nil {
		l.o.Violate(v)
	}
	l.mu.Lock()
	l.checked = append(l.checked, k)
	oldest, full := l.checked[0], len(l.checked) > maxChecked
	if full {
		l.checked = l.checked[1:]
	}
	l.mu.Unlock()
	if full {
		l.retire(oldest)
	}
}

// retire reads a key for the last time and deletes it.
func (l *Load) retire(k *key) {
	l.reread(k)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ops = nil
	_ = l.execute(&Op{Key: k.name, Client: Auditor, Verb: Delete, Call: l.Now()}) // no check depends on it
}

// reread reads a checked key again. Only eviction or an operation with an unknown outcome
// can explain a new value.
func (l *Load) reread(k *key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ops == nil {
		return
	}
	last := *lastAudit(k.ops)
	o, ok := l.read(k)
	l.rereads.Add(1)
	if !ok || o.Null == last.Null && o.Text == last.Text {
		return
	}
	if v := l.judge(k, o); v != nil {
		v.Kind, v.Text = "lost data", fmt.Sprintf("closed key %s has changed: %v, later %v", k.name, &last, &o)
		l.o.Violate(v)
	}
}

// audit rereads random keys while the load runs.
func (a *actor) audit() {
	for process.Sleep(a.running, auditEvery) {
		a.mu.Lock()
		checked := a.checked
		a.mu.Unlock()
		if len(checked) > 0 {
			a.reread(checked[a.random.IntN(len(checked))])
		}
	}
}
