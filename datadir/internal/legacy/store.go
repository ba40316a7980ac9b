package legacy

import (
	"cmp"
	"fmt"
	"strings"

	"diskv/internal/ordered"
	"diskv/shard"
)

// The store removes this many expired keys and sessions at the start of a slot, and before
// each command. The slot of a removal decides whether a transaction with WATCH runs.
const (
	reapPerSlot    = 512
	reapPerCommand = 2
)

const (
	nanosPerMilli = 1_000_000
	maxKey        = 64 << 10
	maxValue      = 512 << 20
	keyOverhead   = 24 // bytes that a key counts besides its name and value
	degree        = 32
)

// item is a key with its value.
type item struct {
	key     string
	value   []byte
	expiry  int64  // ms since the Unix epoch; 0: never
	changed uint64 // slot of the last change
}

func (it *item) size() int64 { return int64(len(it.key)+len(it.value)) + keyOverhead }

// keys is the content of a shard. A nil *keys is empty.
type keys struct {
	tree  ordered.Tree[*item]
	bytes int64
}

func (k *keys) get(key string) *item {
	if k == nil {
		return nil
	}
	it, _ := ordered.Of(k.tree).Get(&item{key: key})
	return it
}

// from yields the items in order, starting at a key.
func (k *keys) from(key string) func(yield func(*item) bool) {
	return func(yield func(*item) bool) {
		if k != nil {
			ordered.Of(k.tree).AscendGreaterOrEqual(&item{key: key}, yield)
		}
	}
}

func (k *keys) size() int64 {
	if k == nil {
		return 0
	}
	return k.bytes
}

// add returns k, or a new shard in place of nil, with an item whose key is new.
func (k *keys) add(it *item) *keys {
	if k == nil {
		k = &keys{tree: ordered.New(degree, func(a, b *item) bool { return a.key < b.key })}
	}
	ordered.Of(k.tree).ReplaceOrInsert(it)
	k.bytes += it.size()
	return k
}

// deadline is the expiry of a key in a served shard.
type deadline struct {
	at    int64
	shard shard.ID
	key   string
}

func deadlineLess(a, b deadline) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.shard, b.shard), strings.Compare(a.key, b.key)) < 0
}

// store is the key/value state machine of the release before 0.1.
//
// Invariants:
//  1. deadlines has one entry for each item in shards with an expiry.
//  2. A shard that is not served has no keys, and 0 in removed.
type store struct {
	slot      uint64
	logTime   int64 // ns since the Unix epoch
	shards    [shard.Count]*keys
	removed   [shard.Count]uint64 // slot of the last removal of a key, or of the shard's arrival
	deadlines ordered.Tree[deadline]
	sessions  sessions
	migration
}

// newStore returns an empty store. Group 0 is a plain group.
func newStore(group shard.GroupID) *store {
	s := &store{deadlines: ordered.New(degree, deadlineLess), sessions: newSessions()}
	s.group = group
	for id := range s.serves {
		s.serves[id] = group == 0
	}
	return s
}

func (s *store) begin(slot uint64, logTime int64) {
	s.slot, s.logTime = slot, max(s.logTime, logTime)
	s.reap(reapPerSlot)
}

func (s *store) time() int64 { return s.logTime }

// now returns the log time in ms.
func (s *store) now() int64 { return s.logTime / nanosPerMilli }

func (s *store) summary() string {
	return fmt.Sprintf("%d keys, %d sessions", s.count(), ordered.Of(s.sessions.tree).Len())
}

// count returns the number of served keys, including expired ones.
func (s *store) count() (n int) {
	for _, k := range &s.shards {
		if k != nil {
			n += ordered.Of(k.tree).Len()
		}
	}
	return n
}

// reap removes up to n expired sessions and keys, the sessions first.
func (s *store) reap(n int) {
	for ; n > 0; n-- {
		if s.sessions.dropExpired(s.now()) {
			continue
		}
		first, ok := ordered.Of(s.deadlines).Min()
		if !ok || first.at > s.now() {
			return
		}
		s.remove(first.shard, first.key)
	}
}

// put stores a key in a served shard.
func (s *store) put(id shard.ID, it *item) {
	s.unlink(id, it.key)
	s.shards[id] = s.shards[id].add(it)
	s.index(id, it)
}

func (s *store) index(id shard.ID, it *item) {
	if it.expiry != 0 {
		ordered.Of(s.deadlines).ReplaceOrInsert(deadline{it.expiry, id, it.key})
	}
}

// remove deletes a key if it exists, even an expired one.
func (s *store) remove(id shard.ID, key string) {
	if s.unlink(id, key) {
		s.removed[id] = s.slot
	}
}

func (s *store) unlink(id shard.ID, key string) (existed bool) {
	k := s.shards[id]
	if k == nil {
		return false
	}
	old, existed := ordered.Of(k.tree).Delete(&item{key: key})
	if existed {
		k.bytes -= old.size()
		ordered.Of(s.deadlines).Delete(deadline{old.expiry, id, key})
	}
	return existed
}

// takeOut empties a shard and returns its content.
func (s *store) takeOut(id shard.ID) *keys {
	k := s.shards[id]
	for it := range k.from("") {
		ordered.Of(s.deadlines).Delete(deadline{it.expiry, id, it.key})
	}
	s.shards[id] = nil
	return k
}
