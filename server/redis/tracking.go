package redis

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// tracking records which clients may have cached which keys (CLIENT TRACKING), to
// invalidate changed keys. It belongs to the loop.
//
// The loop records a read when the client submits it, not at its execution. A change in
// between causes one needless invalidation. Invalidations follow the replies to earlier
// reads; see [tracker]. So the client always gets the invalidation of a key after the
// value that it has cached.
type tracking struct {
	keys    map[string][]*tracker
	bytes   int // size of the keys, plus holderBytes for each client of a key
	clients map[*tracker]struct{}
	origin  *tracker // client of the current command, if known
	store   *kv.Store
	leading bool
	expired time.Duration // latest time at which expire advanced the log time
	clean   bool          // no reads since all clients were told to drop everything

	// limit is the maximum number of keys in the table. Above it, some keys are
	// invalidated early. 0 means only the memory limit. Other goroutines also use these
	// three fields.
	limit               atomic.Int64
	numClients, numKeys atomic.Int64
}

// maxTrackedBytes bounds the bytes of the table, including holderBytes.
const maxTrackedBytes = 128 << 20

// holderBytes is the size of one client in the entry of a key.
const holderBytes = 8

// defaultTrackedKeys is the default of Redis' tracking-table-max-keys.
const defaultTrackedKeys = 1_000_000

func newTracking() *tracking {
	t := &tracking{keys: make(map[string][]*tracker), clients: make(map[*tracker]struct{})}
	t.limit.Store(defaultTrackedKeys)
	return t
}

// add starts tracking for a client. With the first client the table starts to observe
// the store.
func (t *tracking) add(r *replica.Replica, tr *tracker) {
	t.clients[tr] = struct{}{}
	t.numClients.Store(int64(len(t.clients)))
	t.observe(r)
}

// remove ends tracking for a client. Its entries disappear at the next use of their
// keys.
func (t *tracking) remove(tr *tracker) {
	delete(t.clients, tr)
	t.numClients.Store(int64(len(t.clients)))
	if len(t.clients) == 0 {
		t.numKeys.Store(0)
		clear(t.keys)
		t.bytes = 0
		if t.store != nil {
			t.store.Observe(nil)
			t.store = nil
		}
	}
}

// observe connects the table to the replica's current store. It invalidates everything
// after a change of the store, and when this member loses the leadership. Another
// member may then change keys, and this one would learn of it late or never.
func (t *tracking) observe(r *replica.Replica) {
	if len(t.clients) == 0 {
		return
	}
	t.numKeys.Store(int64(len(t.keys)))
	_, _, leading := r.Leader()
	if t.leading && !leading {
		t.ChangedAll()
	}
	t.leading = leading
	if store := node.StoreOf(r); store != t.store {
		if t.store != nil {
			t.store.Observe(nil)
			t.ChangedAll()
		}
		t.store = store
		store.Observe(t)
	}
}

// expiryInterval is the shortest interval between two expiries by a leader with tracked
// keys.
const expiryInterval = 20 * time.Millisecond

// expire removes expired keys at a leader, so that clients get their invalidations.
// Without it an expired key stays until the next write or read of the key.
func (t *tracking) expire(r *replica.Replica, now time.Duration) {
	if len(t.keys) == 0 || t.store == nil || now-t.expired < expiryInterval {
		return
	}
	at, ok := t.store.NextExpiry()
	if clock, leading := r.LeaderTime(); ok && leading && at <= clock {
		t.expired = now
		r.AdvanceTime()
	}
}

// note records that a client is about to read a key.
func (t *tracking) note(tr *tracker, key []byte) {
	if _, known := t.clients[tr]; !known {
		return
	}
	t.clean = false
	old, there := t.keys[string(key)]
	if !there {
		t.bytes += len(key)
	} else if slices.Contains(old, tr) {
		return
	}
	t.bytes += holderBytes * (1 - len(old))
	old = slices.DeleteFunc(old, func(o *tracker) bool {
		_, known := t.clients[o]
		return !known
	})
	t.bytes += holderBytes * len(old)
	t.keys[string(key)] = append(old, tr)
	for limit := t.limit.Load(); limit > 0 && int64(len(t.keys)) > limit || t.bytes > maxTrackedBytes; {
		for other := range t.keys { // any key
			t.invalidate([]byte(other), nil)
			break
		}
	}
}

// Changed implements kv.Observer.
func (t *tracking) Changed(key []byte, expired bool) {
	by := t.origin
	if expired {
		by = nil
	}
	t.invalidate(key, by)
}

// invalidate tells all clients that may hold a key. It skips the client that changed
// the key, if that client wants so.
func (t *tracking) invalidate(key []byte, by *tracker) {
	trackers, ok := t.keys[string(key)]
	if !ok {
		return
	}
	delete(t.keys, string(key))
	t.bytes -= len(key) + holderBytes*len(trackers)
	for _, tr := range trackers {
		if tr != by || !tr.noLoop {
			tr.invalidate(key)
		}
	}
}

// ChangedAll implements kv.Observer.
func (t *tracking) ChangedAll() {
	if t.clean {
		return // when many shards are emptied at once, the first call is enough
	}
	clear(t.keys)
	t.bytes, t.clean = 0, true
	for tr := range t.clients {
		tr.invalidateAll()
	}
}

// Executing implements replica.Attributed.
func (t *tracking) Executing(token any) (wanted bool) {
	t.origin = nil
	if req, ok := token.(*request); ok {
		t.origin = req.batch.tracker
	}
	return true
}

// tracker holds the pending invalidations of one client.
//
// The client's goroutine holds sending from before a read is submitted until its reply
// has been sent. The holder of sending sends the pending invalidations after the
// replies.
type tracker struct {
	table   *tracking
	sending sync.Mutex // held to write to the connection of a tracked client
	noLoop  bool       // skips the client's own changes; used by the loop

	mu   sync.Mutex
	keys [][]byte
	size int  // bytes of keys
	all  bool // everything is invalid; keys is empty

	wake  chan struct{} // capacity 1
	done  chan struct{} // closed to end the goroutine
	ended chan struct{} // closed when the goroutine has ended
}

// maxUntold and maxUntoldBytes bound the pending keys. Above them, everything becomes
// invalid.
const (
	maxUntold      = 10_000
	maxUntoldBytes = 4 << 20
)

func newTracker(table *tracking) *tracker {
	return &tracker{table: table, wake: make(chan struct{}, 1), done: make(chan struct{}), ended: make(chan struct{})}
}

// invalidate adds a key to the pending invalidations.
func (tr *tracker) invalidate(key []byte) {
	tr.mu.Lock()
	if !tr.all {
		if tr.size += len(key); len(tr.keys) < maxUntold && tr.size <= maxUntoldBytes {
			tr.keys = append(tr.keys, append([]byte(nil), key...))
		} else {
			tr.keys, tr.all = nil, true
		}
	}
	tr.mu.Unlock()
	tr.stir()
}

// invalidateAll makes everything invalid.
func (tr *tracker) invalidateAll() {
	tr.mu.Lock()
	tr.keys, tr.all = nil, true
	tr.mu.Unlock()
	tr.stir()
}

func (tr *tracker) stir() {
	select {
	case tr.wake <- struct{}{}:
	default:
	}
}

// take removes and returns the pending invalidations.
func (tr *tracker) take() (keys [][]byte, all bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	keys, all = tr.keys, tr.all
	tr.keys, tr.size, tr.all = nil, 0, false
	return keys, all
}
