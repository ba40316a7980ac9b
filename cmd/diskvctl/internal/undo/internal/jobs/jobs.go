// Package jobs has all that an undo knows of BullMQ, Celery and Laravel: which keys form a queue, what they need of each other,
// in which order they return, and which jobs will run again or never.
//
// BullMQ names its jobs by a counter. If that begins anew, new jobs take the names of old ones, and an undo in place mixes
// them up. So the counter returns first, and a queue stays away if a producer was faster. The way out is a copy under another
// prefix. But the jobs of a flow name each other by their whole keys, also across queues. So the queues that flows connect
// stay away together, and are all copied.
package jobs

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// Key is a key that the selected writes have changed, under its own name also if the undo copies it.
type Key struct {
	DB      int
	Name    string
	Before  kv.Value
	Deleted bool             // it is absent after the selected writes
	Write   history.Position // the first of these
	Time    time.Time        // of that write
}

// Keys has all keys of an undo.
type Keys interface {
	Find(db int, name string) (Key, bool)
	All(yield func(Key) bool)
}

// collection returns the former value of a key that was no string.
func (k Key) collection() (*kv.Collection, error) {
	item, err := k.Before.Load()
	if err != nil {
		return nil, fmt.Errorf("the former value of key %.100q in database %d: %w", k.Name, k.DB, err)
	}
	return item.Collection, nil
}

// elements returns the words of each former element of a hash, set or sorted set.
func (k Key) elements() (iter.Seq[[][]byte], error) {
	c, err := k.collection()
	if err != nil {
		return nil, err
	}
	return c.Elements(), nil
}

// was reports whether the key had one of some types.
func (k Key) was(types ...kv.Type) bool {
	return k.Before.Exists() && slices.Contains(types, k.Before.Type())
}

// Queue is a queue of BullMQ whose counter and meta data the selected writes have changed.
type Queue struct {
	Name    string // such as bull:mail
	Counter Key
	// Connected has the queues with deleted counters that return only together with this one, and this one. It is nil without others.
	Connected []*Queue

	hasFlows bool
}

// Prefix returns the beginning of all its keys.
func (q *Queue) Prefix() string { return q.Name + ":" }

// records end the names of the collections from which no worker takes a job. A worker that finishes one needs them,
// to release its parent or to plan its repetition.
var records = []string{"dependencies", "waiting-children", "unsuccessful", "repeat", "completed", "failed", "logs", "events"}

// IsRecord reports whether a key of a queue must return before the collections from which workers take jobs.
func IsRecord(name string) bool { return slices.Contains(records, lastWord(name)) }

// IsLock reports whether a key of a queue holds its workers up until it expires.
func IsLock(name string) bool {
	return slices.Contains([]string{"lock", "stalled-check", "limiter"}, lastWord(name))
}

func lastWord(name string) string { return name[strings.LastIndexByte(name, ':')+1:] }

type queueName struct {
	db   int
	name string
}

// Queues has the queues of an undo.
type Queues struct {
	All    []*Queue // by database and name
	byName map[queueName]*Queue
}

// Find finds the queues among some keys.
func Find(keys Keys) (Queues, error) {
	qs := Queues{byName: map[queueName]*Queue{}}
	for k := range keys.All {
		name, counts := strings.CutSuffix(k.Name, ":id")
		if !counts || !k.Before.Exists() {
			continue
		}
		if _, found := keys.Find(k.DB, name+":meta"); found {
			parents, _ := keys.Find(k.DB, name+":waiting-children")
			qs.byName[queueName{k.DB, name}] = &Queue{Name: name, Counter: k, hasFlows: parents.Before.Exists()}
		}
	}
	qs.All = slices.SortedFunc(maps.Values(qs.byName), func(a, b *Queue) int {
		return cmp.Or(cmp.Compare(a.Counter.DB, b.Counter.DB), strings.Compare(a.Name, b.Name))
	})
	return qs, qs.connect(keys)
}

// Of returns the queue to which a key belongs, or nil.
func (qs Queues) Of(db int, name string) *Queue {
	for i := len(name) - 1; i >= 0 && len(qs.All) > 0; i-- {
		if name[i] != ':' {
			continue
		}
		if q := qs.byName[queueName{db, name[:i]}]; q != nil {
			return q
		}
	}
	return nil
}

// MayCountIDs reports whether a name fits the counter of a queue.
func MayCountIDs(name string) bool { return strings.HasSuffix(name, ":id") }

// connect connects the queues in which a parent waits for a child of another one.
func (qs Queues) connect(keys Keys) error {
	if !slices.ContainsFunc(qs.All, func(q *Queue) bool { return q.hasFlows }) {
		return nil
	}
	for k := range keys.All {
		parents := qs.Of(k.DB, k.Name)
		if parents == nil || lastWord(k.Name) != "dependencies" || !k.was(kv.TypeSet) {
			continue
		}
		children, err := k.elements()
		if err != nil {
			return err
		}
		for child := range children {
			parents.join(qs.Of(k.DB, string(child[0])))
		}
	}
	return nil
}

// join connects two queues whose counters are deleted. other may be nil.
func (q *Queue) join(other *Queue) {
	if other == nil || other == q || !q.Counter.Deleted || !other.Counter.Deleted || slices.Contains(q.Connected, other) {
		return
	}
	joined := slices.Concat(q.withConnected(), other.withConnected())
	slices.SortFunc(joined, func(a, b *Queue) int { return strings.Compare(a.Name, b.Name) })
	for _, each := range joined {
		each.Connected = joined
	}
}

func (q *Queue) withConnected() []*Queue {
	if q.Connected == nil {
		return []*Queue{q}
	}
	return q.Connected
}
