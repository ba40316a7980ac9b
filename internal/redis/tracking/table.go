// Package tracking records which clients may have cached which keys (CLIENT TRACKING), and
// invalidates the keys when they change.
package tracking

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// Store is the state whose keys the clients cache. Two values are equal if they stand for the same state.
type Store interface {
	// Observe makes a table the observer of all further changes. nil removes it.
	Observe(*Table)
}

// Replica is the member that applies the changes.
type Replica interface {
	// Paused reports whether a long command is under way.
	Paused() bool
	// CutOff reports whether the member may be missing changes.
	CutOff() bool
	ElectionTimeout() time.Duration
}

// Table holds the tracked keys and prefixes of a member. Only the event loop uses it.
//
// The loop records a read at its execution. From then on the connection holds its messages back until the
// reply has left. So the client always gets the invalidation of a key after the value that it has cached.
// Every member applies every change, so a change of the leader concerns no client.
type Table struct {
	keys     map[string][]*Tracker
	bytes    int // of the keys
	items    int // pairs of a key and a client
	peak     int // the most keys that the map has had; it never returns their memory
	prefixes prefixTable
	clients  map[*Tracker]struct{}
	origin   *Tracker // client of the current command, if known
	tracked  bool     // origin may cache the reply to the current command
	read     bool     // and the command has read a key
	store    Store

	outdated         []map[string][]*Tracker // records that wait for their invalidation
	left             map[shard.ID]struct{}   // shards that have left in this round
	flushed, swapped bool                    // in this round
	dropAt           time.Duration           // see updateContact; 0: the member is not cut off

	limit  *atomic.Int64 // of the keys
	memory func() int64  // the limit of Bytes
	counts *Counts
}

// Counts are the sizes of the table after the last round. Any goroutine may read them.
type Counts struct{ Clients, Keys, Items, Prefixes atomic.Int64 }

// Request is the token of a client's command at the replica.
type Request interface {
	// Executing announces the execution of the command. It returns the client's tracker or nil, and whether the
	// client may cache the reply. keys are the reads that the store does not report.
	Executing() (tr *Tracker, keys [][]byte, cached bool)
}

// The memory of the table beside the names, in bytes.
const (
	slotBytes   = 80 // of a key in the map, which is between half full and full
	entryBytes  = slotBytes + 16
	holderBytes = 8 // of one client in the entry of a key
)

// NewTable returns an empty table, which reports its sizes in counts. It invalidates keys early above limit keys, unless
// that is 0, and above the bytes that memory returns.
func NewTable(limit *atomic.Int64, memory func() int64, counts *Counts) *Table {
	t := &Table{keys: make(map[string][]*Tracker), clients: make(map[*Tracker]struct{}), limit: limit, memory: memory, counts: counts}
	t.prefixes.byName = make(map[string]*prefix)
	return t
}

// Bytes returns the memory of the keys and prefixes.
func (t *Table) Bytes() int64 {
	return int64(t.bytes + entryBytes*len(t.keys) + holderBytes*t.items + t.prefixes.memory)
}

// Options are the arguments of CLIENT TRACKING that concern the table.
type Options struct {
	Target   Conn // gets the invalidations
	TargetID uint64
	NoLoop   bool
	Prefixes []string // in addition to those that the tracker has
}

// Add starts tracking for a client, or changes its options.
func (t *Table) Add(store Store, tr *Tracker, o Options) (refusal string) {
	if t.prefixes.entries+len(o.Prefixes) > maxPrefixes {
		return fmt.Sprintf("ERR the clients of a member can track %d prefixes at most", maxPrefixes)
	}
	if most := t.memory() / 2; len(o.Prefixes) > 0 && int64(t.prefixes.memory+memoryOfPrefixes(o.Prefixes...)) > most {
		return fmt.Sprintf(verdict.PrefixesFullFormat, most)
	}
	for _, name := range o.Prefixes {
		t.prefixes.add(tr, name)
	}
	tr.target = o.Target
	tr.targetID = o.TargetID
	tr.noLoop = o.NoLoop
	tr.broken.Store(false)
	t.clients[tr] = struct{}{}
	t.observe(store)
	return ""
}

// Remove ends tracking for a client. Its entries disappear at the next use of their
// keys.
func (t *Table) Remove(tr *Tracker) {
	t.prefixes.remove(tr)
	tr.client, tr.target, tr.prefixes, tr.oldest = nil, nil, nil, nil // the entries must not keep their memory
	delete(t.clients, tr)
	if len(t.clients) == 0 {
		t.store.Observe(nil)
		*t = *NewTable(t.limit, t.memory, t.counts)
		t.count()
	}
}

// Idle reports whether no client tracks keys. The table then needs no [Table.EndRound].
func (t *Table) Idle() bool { return len(t.clients) == 0 }

// evictionsPerRound bounds the work of one round after a limit was lowered.
const evictionsPerRound = 1000

// EndRound sends the invalidations that a round of the loop has collected. It reports whether it needs another
// round soon. led tells whether the group has a leader, and now is the replica's time.
func (t *Table) EndRound(r Replica, store Store, led bool, now time.Duration) (soon bool) {
	if !r.Paused() {
		t.Executing(nil)
	}
	t.observe(store)
	t.shrink()
	t.prefixes.send()
	if t.flushed || t.swapped {
		all := invalidation()
		for tr := range t.clients {
			if t.flushed || len(tr.prefixes) > 0 {
				tr.send(all)
			}
		}
		t.flushed, t.swapped = false, false
	}
	if t.left != nil {
		t.outdateMoved()
	}
	if len(t.outdated) > 0 {
		t.nameOutdated()
	}
	t.updateContact(r.CutOff(), now, 2*r.ElectionTimeout())
	t.count()
	return len(t.outdated) > 0 || !led || t.overLimit()
}

func (t *Table) count() {
	t.counts.Clients.Store(int64(len(t.clients)))
	t.counts.Keys.Store(int64(len(t.keys)))
	t.counts.Items.Store(int64(t.items))
	t.counts.Prefixes.Store(int64(len(t.prefixes.byName)))
}

// observe connects the table to the replica's current store. A store from a snapshot may differ in any key.
func (t *Table) observe(store Store) {
	if store == t.store {
		return
	}
	if t.store != nil {
		t.store.Observe(nil)
		t.ChangedAll()
	}
	t.store = store
	store.Observe(t)
}

// record remembers that a client reads a key.
func (t *Table) record(tr *Tracker, key []byte) {
	old, there := t.keys[string(key)]
	before := t.Bytes()
	if !there {
		t.bytes += len(key)
	} else if slices.Contains(old, tr) {
		return
	}
	holders := append(slices.DeleteFunc(old, t.removed), tr)
	t.keys[string(key)] = holders
	t.items += len(holders) - len(old)
	t.peak = max(t.peak, len(t.keys))
	if t.hasTooManyKeys() {
		t.evictOne()
	}
	for most := max(t.memory(), before); len(t.keys) > 0 && t.Bytes() > most; {
		t.evictOne()
	}
}

func (t *Table) removed(tr *Tracker) bool {
	_, known := t.clients[tr]
	return !known
}

func (t *Table) hasTooManyKeys() bool {
	limit := t.limit.Load()
	return limit > 0 && int64(len(t.keys)) > limit
}

func (t *Table) overLimit() bool {
	return t.hasTooManyKeys() || len(t.keys) > 0 && t.Bytes() > t.memory()
}

// evictOne invalidates an arbitrary key.
func (t *Table) evictOne() {
	for key := range t.keys {
		t.invalidate([]byte(key), nil)
		break
	}
}

// shrink invalidates some keys while the table exceeds a limit. It gives up a map whose unused slots exceed the limit of the memory.
func (t *Table) shrink() {
	for n := 0; n < evictionsPerRound && t.overLimit(); n++ {
		t.evictOne()
	}
	if int64(slotBytes*(t.peak-len(t.keys))) > t.memory() {
		t.outdateAll()
		t.forgetAll()
	}
}

// forgetAll removes the records of all keys.
func (t *Table) forgetAll() {
	t.keys = make(map[string][]*Tracker)
	t.bytes = 0
	t.items = 0
	t.peak = 0
}

// WantsReads reports whether [Table.Read] would record a key. The store then spares itself the reads of other clients.
func (t *Table) WantsReads() bool { return t.tracked }

// Read implements kv.Observer.
func (t *Table) Read(key []byte) {
	if t.tracked {
		t.read = true
		t.record(t.origin, key)
	}
}

// Changed implements kv.Observer.
func (t *Table) Changed(key []byte, expired bool) {
	var skip *Tracker
	if t.origin != nil && t.origin.noLoop && !expired {
		skip = t.origin
	}
	t.invalidate(key, skip)
	t.prefixes.record(key, skip)
}

// invalidate tells all clients that may hold a key, except skip. The record of skip stays if its command has read
// keys: the store reports changes only at the end, and the read may have followed the change.
func (t *Table) invalidate(key []byte, skip *Tracker) {
	trackers, ok := t.keys[string(key)]
	if !ok {
		return
	}
	t.forget(string(key), trackers)
	m := invalidation(string(key))
	for _, tr := range trackers {
		if tr != skip && !t.removed(tr) {
			tr.send(m)
		}
	}
	if t.read && slices.Contains(trackers, skip) {
		t.record(skip, key)
	}
}

// forget removes the record of a key.
func (t *Table) forget(key string, trackers []*Tracker) {
	delete(t.keys, key)
	t.bytes -= len(key)
	t.items -= len(trackers)
}

// Executing implements replica.CommandTracer.
func (t *Table) Executing(token any) (wanted bool) {
	t.origin = nil
	t.tracked = false
	t.read = false
	if req, ok := token.(Request); ok {
		var keys [][]byte
		t.origin, keys, t.tracked = req.Executing()
		for _, key := range keys {
			t.Read(key)
		}
	}
	return true
}
