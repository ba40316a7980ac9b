// Package tracking records which clients may have cached which keys (CLIENT TRACKING), and
// invalidates the keys when they change.
package tracking

import (
	"fmt"
	"slices"
	"sync/atomic"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/push"
	"diskv/server/node"
)

// Table holds the tracked keys and prefixes of a member. Only the event loop uses it.
//
// The loop records a read when the client submits it, not at its execution. A change in
// between causes one needless invalidation. A connection sends its messages after the replies
// to earlier reads. So the client always gets the invalidation of a key after the value that
// it has cached.
type Table struct {
	keys     map[string][]*Tracker
	bytes    int // of the keys
	items    int // pairs of a key and a client
	prefixes prefixTable
	clients  map[*Tracker]struct{}
	origin   *Tracker // client of the current command, if known
	tracked  bool     // origin may cache the reply to the current command
	store    *kv.Store
	leading  bool
	led      bool // a leader is known
	serving  bool // see [replica.Replica.Serves]
	emptied  bool // all keys have become invalid in this round

	limit  *atomic.Int64
	counts *Counts
}

// Counts are the sizes of the table after the last round. Any goroutine may read them.
type Counts struct{ Clients, Keys, Items, Prefixes atomic.Int64 }

// Request is the token of a client's command at the replica.
type Request interface {
	// Tracking returns the client's tracker or nil, and whether the client may cache the reply.
	Tracking() (tr *Tracker, cached bool)
}

// maxTrackedBytes bounds the bytes of the table, including holderBytes.
const maxTrackedBytes = 128 << 20

// holderBytes is the size of one client in the entry of a key.
const holderBytes = 8

// NewTable returns an empty table, which reports its sizes in counts. Above limit keys it
// invalidates some early. With a limit of 0, only its memory is bounded.
func NewTable(limit *atomic.Int64, counts *Counts) *Table {
	t := &Table{keys: make(map[string][]*Tracker), clients: make(map[*Tracker]struct{}), limit: limit, counts: counts}
	t.prefixes.byName = make(map[string]*prefix)
	return t
}

// Options are the arguments of CLIENT TRACKING that concern the table.
type Options struct {
	Target   push.Receiver // gets the invalidations
	TargetID uint64
	NoLoop   bool
	Prefixes []string // in addition to those that the tracker has
}

// Add starts tracking for a client, or changes its options.
func (t *Table) Add(r *replica.Replica, tr *Tracker, o Options) (refusal string) {
	if t.prefixes.entries+len(o.Prefixes) > maxPrefixes {
		return fmt.Sprintf("ERR the clients of a member can track %d prefixes at most", maxPrefixes)
	}
	for _, name := range o.Prefixes {
		t.prefixes.add(tr, name)
	}
	tr.target, tr.targetID, tr.noLoop = o.Target, o.TargetID, o.NoLoop
	tr.broken.Store(false)
	t.clients[tr] = struct{}{}
	t.observe(r)
	return ""
}

// Remove ends tracking for a client. Its entries disappear at the next use of their
// keys.
func (t *Table) Remove(tr *Tracker) {
	t.prefixes.remove(tr)
	tr.client, tr.target, tr.prefixes = nil, nil, nil // the entries must not keep their memory
	delete(t.clients, tr)
	if len(t.clients) == 0 {
		t.keys, t.bytes, t.items = make(map[string][]*Tracker), 0, 0
		t.store.Observe(nil)
		t.store, t.leading, t.led, t.serving = nil, false, false, false
	}
}

// evictionsPerRound bounds the work of one round after the limit was lowered.
const evictionsPerRound = 1000

// EndRound sends the invalidations that a round of the loop has collected.
func (t *Table) EndRound(r *replica.Replica) {
	if !r.Paused() {
		t.Executing(nil)
	}
	if len(t.clients) > 0 {
		t.observe(r)
		t.evict(evictionsPerRound)
	}
	complete := t.prefixes.send()
	if t.emptied || !complete {
		all := invalidation()
		for tr := range t.clients {
			if t.emptied || len(tr.prefixes) > 0 {
				tr.send(all)
			}
		}
		t.emptied = false
	}
	t.counts.Clients.Store(int64(len(t.clients)))
	t.counts.Keys.Store(int64(len(t.keys)))
	t.counts.Items.Store(int64(t.items))
	t.counts.Prefixes.Store(int64(len(t.prefixes.byName)))
}

// observe connects the table to the replica's current store. It invalidates everything
// after a change of the store, and when this member loses the leadership or its leader, or
// falls behind. Another member may then change keys, and this one would learn of it late or never.
func (t *Table) observe(r *replica.Replica) {
	_, led, leading := r.Leader()
	if t.leading && !leading || t.led && !led || t.serving && !r.Serves() {
		t.ChangedAll()
	}
	t.leading, t.led, t.serving = leading, led, r.Serves()
	if store := node.StoreOf(r); store != t.store {
		if t.store != nil {
			t.store.Observe(nil)
			t.ChangedAll()
		}
		t.store = store
		store.Observe(t)
	}
}

// Note records that a client is about to read a key.
func (t *Table) Note(tr *Tracker, key []byte) {
	old, there := t.keys[string(key)]
	if !there {
		t.bytes += len(key)
	} else if slices.Contains(old, tr) {
		return
	}
	holders := append(slices.DeleteFunc(old, t.removed), tr)
	t.keys[string(key)] = holders
	t.items += len(holders) - len(old)
	t.evict(1)
}

func (t *Table) removed(tr *Tracker) bool {
	_, known := t.clients[tr]
	return !known
}

// evict invalidates arbitrary keys until the table fits its memory. It also invalidates up to
// n keys while their number exceeds the limit.
func (t *Table) evict(n int) {
	for limit := t.limit.Load(); n > 0 && limit > 0 && int64(len(t.keys)) > limit || t.bytes+holderBytes*t.items > maxTrackedBytes; n-- {
		for key := range t.keys {
			t.invalidate([]byte(key), nil)
			break
		}
	}
}

// Read implements kv.Observer.
func (t *Table) Read(key []byte) {
	if t.tracked {
		t.Note(t.origin, key)
	}
}

// Changed implements kv.Observer.
func (t *Table) Changed(key []byte, expired bool) {
	var skip *Tracker
	if t.origin != nil && t.origin.noLoop && !expired {
		skip = t.origin
	}
	t.invalidate(key, skip)
	t.prefixes.note(key, skip)
}

// invalidate tells all clients that may hold a key, except skip.
func (t *Table) invalidate(key []byte, skip *Tracker) {
	trackers, ok := t.keys[string(key)]
	if !ok {
		return
	}
	delete(t.keys, string(key))
	t.bytes -= len(key)
	t.items -= len(trackers)
	m := invalidation(string(key))
	for _, tr := range trackers {
		if tr != skip && !t.removed(tr) {
			tr.send(m)
		}
	}
}

// ChangedAll implements kv.Observer.
func (t *Table) ChangedAll() {
	clear(t.keys)
	t.bytes, t.items, t.emptied = 0, 0, true
}

// Executing implements replica.Attributed.
func (t *Table) Executing(token any) (wanted bool) {
	t.origin, t.tracked = nil, false
	if req, ok := token.(Request); ok {
		t.origin, t.tracked = req.Tracking()
	}
	return true
}
