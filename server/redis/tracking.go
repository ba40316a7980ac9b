package redis

import (
	"slices"
	"sync/atomic"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// tracking records which clients may have cached which keys (CLIENT TRACKING), to
// invalidate changed keys. It belongs to the loop.
//
// The loop records a read when the client submits it, not at its execution. A change in
// between causes one needless invalidation. Invalidations follow the replies to earlier
// reads; see [pushQueue]. So the client always gets the invalidation of a key after the
// value that it has cached.
type tracking struct {
	keys     map[string][]*tracker
	bytes    int // of the keys
	items    int // pairs of a key and a client
	prefixes prefixTable
	clients  map[*tracker]struct{}
	origin   *tracker // client of the current command, if known
	tracked  bool     // origin may cache the reply to the current command
	store    *kv.Store
	leading  bool
	led      bool // a leader is known
	emptied  bool // all keys have become invalid in this round

	// limit is the maximum number of keys in the table. Above it, some keys are
	// invalidated early. 0 means only the memory limit. Other goroutines also use it
	// and the counts.
	limit                                      atomic.Int64
	numClients, numKeys, numItems, numPrefixes atomic.Int64
}

// maxTrackedBytes bounds the bytes of the table, including holderBytes.
const maxTrackedBytes = 128 << 20

// holderBytes is the size of one client in the entry of a key.
const holderBytes = 8

// defaultTrackedKeys is the default of Redis' tracking-table-max-keys.
const defaultTrackedKeys = 1_000_000

func newTracking() *tracking {
	t := &tracking{keys: make(map[string][]*tracker), clients: make(map[*tracker]struct{})}
	t.prefixes.byName = make(map[string]*prefix)
	t.limit.Store(defaultTrackedKeys)
	return t
}

// remove ends tracking for a client. Its entries disappear at the next use of their
// keys.
func (t *tracking) remove(tr *tracker) {
	t.prefixes.remove(tr)
	tr.client, tr.target, tr.prefixes = nil, nil, nil // the entries must not keep their memory
	if delete(t.clients, tr); len(t.clients) == 0 {
		t.keys, t.bytes, t.items = make(map[string][]*tracker), 0, 0
		t.store.Observe(nil)
		t.store, t.leading, t.led = nil, false, false
	}
}

// evictionsPerRound bounds the work of one round after the limit was lowered.
const evictionsPerRound = 1000

// endRound sends the invalidations that a round of the loop has collected.
func (t *tracking) endRound(r *replica.Replica) {
	t.Executing(nil)
	if len(t.clients) > 0 {
		t.observe(r)
		t.evict(evictionsPerRound)
	}
	if complete := t.prefixes.send(); t.emptied || !complete {
		all := invalidation()
		for tr := range t.clients {
			if t.emptied || len(tr.prefixes) > 0 {
				tr.send(all)
			}
		}
		t.emptied = false
	}
	t.numClients.Store(int64(len(t.clients)))
	t.numKeys.Store(int64(len(t.keys)))
	t.numItems.Store(int64(t.items))
	t.numPrefixes.Store(int64(len(t.prefixes.byName)))
}

// observe connects the table to the replica's current store. It invalidates everything
// after a change of the store, and when this member loses the leadership or its leader.
// Another member may then change keys, and this one would learn of it late or never.
func (t *tracking) observe(r *replica.Replica) {
	_, led, leading := r.Leader()
	if t.leading && !leading || t.led && !led {
		t.ChangedAll()
	}
	t.leading, t.led = leading, led
	if store := node.StoreOf(r); store != t.store {
		if t.store != nil {
			t.store.Observe(nil)
			t.ChangedAll()
		}
		t.store = store
		store.Observe(t)
	}
}

// note records that a client is about to read a key.
func (t *tracking) note(tr *tracker, key []byte) {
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

func (t *tracking) removed(tr *tracker) bool {
	_, known := t.clients[tr]
	return !known
}

// evict invalidates any keys until the table fits its memory, and at most n keys for the
// limit of their number.
func (t *tracking) evict(n int) {
	for limit := t.limit.Load(); n > 0 && limit > 0 && int64(len(t.keys)) > limit || t.bytes+holderBytes*t.items > maxTrackedBytes; n-- {
		for key := range t.keys {
			t.invalidate([]byte(key), nil)
			break
		}
	}
}

// Read implements kv.Observer.
func (t *tracking) Read(key []byte) {
	if t.tracked {
		t.note(t.origin, key)
	}
}

// Changed implements kv.Observer.
func (t *tracking) Changed(key []byte, expired bool) {
	var skip *tracker
	if t.origin != nil && t.origin.noLoop && !expired {
		skip = t.origin
	}
	t.invalidate(key, skip)
	t.prefixes.note(key, skip)
}

// invalidate tells all clients that may hold a key, except skip.
func (t *tracking) invalidate(key []byte, skip *tracker) {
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
func (t *tracking) ChangedAll() {
	clear(t.keys)
	t.bytes, t.items, t.emptied = 0, 0, true
}

// Executing implements replica.Attributed.
func (t *tracking) Executing(token any) (wanted bool) {
	t.origin, t.tracked = nil, false
	if req, ok := token.(*request); ok {
		t.origin, t.tracked = req.batch.tracker, req.tracked
	}
	return true
}

// tracker is a client in the table. The loop changes it only while the client waits, so
// both may read it.
type tracker struct {
	client   *client
	target   *client // gets the invalidations
	noLoop   bool    // skips the client's own changes
	prefixes []string
	broken   atomic.Bool // an invalidation has found the target gone
}

// send queues an invalidation. If the target of a redirection is gone, a RESP3 client
// learns that instead.
func (tr *tracker) send(m *message) {
	if !tr.target.push(m) {
		tr.broken.Store(true)
		head := resp.AppendBulkString(resp.AppendPush(nil, 2), "tracking-redir-broken")
		tr.client.push(&message{head3: resp.AppendInt(head, int64(tr.target.id))})
	}
}

// The beginnings of an invalidation. In RESP2 it is a published message.
var (
	invalidate2 = slices.Clip([]byte("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"))
	invalidate3 = slices.Clip([]byte(">2\r\n$10\r\ninvalidate\r\n"))
)

// invalidation returns the message for changed keys. Without keys it invalidates
// everything.
func invalidation(keys ...string) *message {
	if len(keys) == 0 {
		return &message{head2: resp.AppendRESP2(invalidate2, resp.AppendNull(nil)), head3: resp.AppendNull(invalidate3), optional: true}
	}
	body := appendStrings(resp.AppendArray(nil, len(keys)), keys...)
	return &message{head2: invalidate2, head3: invalidate3, body: body, optional: true}
}
