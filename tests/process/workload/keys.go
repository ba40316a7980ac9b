package workload

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"diskv/tests/bag"
	"diskv/tests/process"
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
)

// keyKinds lists the kinds of keys with their operations. Repeated verbs are more frequent.
var keyKinds = []struct {
	name  string
	verbs []Verb
}{
	{"log", bagVerbs},
	{"register", []Verb{Put, Put, Get, Get, Get, Delete}},
	{"count", []Verb{Incr, Incr, Get}},
	{bag.List.String(), bagVerbs},
	{bag.Set.String(), bagVerbs},
	{bag.SortedSet.String(), bagVerbs},
	{bag.ScriptedHash.String(), bagVerbs},
}

var bagVerbs = []Verb{Append, Append, Append, Get, Get}

// key is one key with its history. Load.mu guards it until its check, and mu afterwards.
type key struct {
	name            string
	verbs           []Verb
	issued, unknown int
	pending         []int // clients with an operation in progress

	mu  sync.Mutex
	ops []Op // ends with a read after the check; nil after the deletion of the key
}

// call is an operation in progress.
type call struct {
	Op
	key *key
}

// begin selects an open key and an operation. The caller must call end afterwards.
// It returns nil if the client already waits for that key: the check of many overlapping
// reads would take exponential time.
func (a *actor) begin(readOnly bool) *call {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.open) < openKeys {
		kind := keyKinds[a.created%len(keyKinds)]
		a.created++
		a.open = append(a.open, &key{name: fmt.Sprint(kind.name, "-", a.created), verbs: kind.verbs})
	}
	k := a.open[a.random.IntN(len(a.open))]
	if slices.Contains(k.pending, a.id) {
		return nil
	}
	k.pending = append(k.pending, a.id)
	c := &call{Op{Key: k.name, Client: a.id, Verb: Get, Call: a.Now()}, k}
	if !readOnly {
		k.issued++
		c.Verb = k.verbs[a.random.IntN(len(k.verbs))]
	}
	if c.Verb == Put || c.Verb == Append {
		c.Arg = fmt.Sprintf("%d.%d%s", a.id, a.marks.Add(1), markEnd)
	}
	a.open = slices.DeleteFunc(a.open, (*key).closed)
	return c
}

func (k *key) closed() bool { return k.issued >= maxOps || k.unknown >= maxUnknown }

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
		l.open = slices.DeleteFunc(l.open, (*key).closed)
	}
	if k.closed() && len(k.pending) == 0 {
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

// check reads a newly closed key and checks its history.
func (l *Load) check(k *key) {
	o, ok := l.read(k)
	if !ok {
		return
	}
	k.ops = append(k.ops, o)
	if v := Check(k.ops); v != nil {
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

// reread reads a checked key again. Only an operation with an unknown outcome can explain
// a new value.
func (l *Load) reread(k *key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ops == nil {
		return
	}
	last := k.ops[len(k.ops)-1]
	o, ok := l.read(k)
	l.rereads.Add(1)
	if !ok || o.Null == last.Null && o.Text == last.Text {
		return
	}
	k.ops = append(k.ops, o)
	if v := Check(k.ops); v != nil {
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
