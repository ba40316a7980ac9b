package audit

import (
	"bytes"
	"iter"

	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

// Cause is the reason for an [Effect].
type Cause uint8

// The causes.
const (
	ByClient Cause = iota
	ByExpiry
	ByEviction
	ByShardMove // the old group loses the keys, and the new one gains them
	ByIndexDrop // a later step of FT.DROPINDEX DD
	BySource    // the server that the group follows after REPLICAOF
)

// Effect is one change of the state. It is valid only during its report, but the keys and values of its changes stay valid.
type Effect struct {
	Slot uint64
	// N is the place of the command in its batch, from 1. It is 0 before the first command.
	N     int
	Cause Cause
	// Command is nil unless the cause is a client or a source.
	Command *request.Command
	// DropSlot is the slot of the command that has begun a drop.
	DropSlot  uint64
	Indexes   []IndexChange
	Libraries []LibraryChange
	// Others names the further parts that have changed: "users", "settings", and "scripts" if some were removed.
	Others []string

	tracer *Tracer
	net    *keyspace.Net // nil for a shard move
	moved  movedShard
	part   effectPart
	added  []keyspace.NetChange // keys with the same value before and after
}

// Change is the result of an effect for one key. After an SADD or ZADD of present members, both values are the same.
type Change struct {
	DB            int
	Key           []byte
	Before, After Value
	// Deleted means that DEL, UNLINK, an EXPIRE in the past or a flush has removed the key, which is absent afterwards.
	Deleted bool
	// Popped means that a pop, LREM or ZREM has taken the last element of the key, which is absent afterwards.
	Popped bool
	// Discarded means that a trim, a deletion, a rename or a new collection has taken elements. The key may exist afterwards.
	Discarded bool
	// Flushed means that a flush has removed the key, which is absent afterwards.
	Flushed bool
	// Taken means that a client has popped, moved or acknowledged elements, or has read them for a consumer group.
	Taken bool
	// Named means that LREM or ZREM has removed elements.
	Named bool
	// PushedLeft and PushedRight name the ends at which a list has got elements.
	PushedLeft, PushedRight bool
}

// IndexChange is a change of an index's definition. nil stands for an absent index.
type IndexChange = search.Change

// LibraryChange has the sources of a function library. An absent one is empty.
type LibraryChange struct{ Name, Before, After string }

// effectPart divides a command that meets keys which have expired, but are still in memory. For clients they were gone
// before it, so their removal is an effect of its own.
type effectPart uint8

const (
	wholeEffect effectPart = iota
	onlyExpired
	afterExpired
	onlyUnchanged // see [Tracer.ReportUnchanged]
)

// movedShard has the keys that leave or arrive.
type movedShard struct {
	data    *keyspace.ShardData
	arrives bool
}

// Changes yields the change of each key. Its memory does not depend on the number of keys in a flush.
func (e *Effect) Changes() iter.Seq[Change] {
	if e.net == nil {
		return e.convert(e.moved.all)
	}
	return e.withAdded(e.convert(e.net.All), func([]byte) bool { return true })
}

// ChangesOf yields the changes of one key, in all databases. It walks no flushed database.
func (e *Effect) ChangesOf(key []byte) iter.Seq[Change] {
	if e.net != nil {
		return e.withAdded(e.convert(e.net.Of(key)), func(added []byte) bool { return bytes.Equal(added, key) })
	}
	return e.convert(func(yield func(keyspace.NetChange) bool) {
		if it, found := e.moved.data.Lookup(key); found {
			yield(e.moved.change(it))
		}
	})
}

// withAdded extends some changes by the wanted keys that have only got members which they had.
func (e *Effect) withAdded(changes iter.Seq[Change], wanted func(key []byte) bool) iter.Seq[Change] {
	if len(e.added) == 0 {
		return changes
	}
	return func(yield func(Change) bool) {
		for c := range changes {
			if !yield(c) {
				return
			}
		}
		for _, c := range e.added {
			if wanted(c.Key) && !yield(e.change(c)) {
				return
			}
		}
	}
}

// Tenure orders the changes of a key in a sharded cluster without clocks. It never falls within a group, and
// is higher at each later owner of the key's shard.
func (e *Effect) Tenure(key []byte) uint64 {
	shards := e.tracer.facts.Shards
	if shards.ShardState(shard.Of(key)) == sharding.Leaving {
		return shards.ConfigNum() - 1
	}
	return shards.ConfigNum()
}

func (e *Effect) convert(all iter.Seq[keyspace.NetChange]) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		if e.part == onlyUnchanged {
			return
		}
		for c := range all {
			expired := e.part != wholeEffect && hasExpired(c.Before, e.tracer.facts.now())
			switch {
			case e.part == onlyExpired && !expired:
				continue
			case e.part == onlyExpired:
				c.After = keyspace.Item{}
			case expired:
				c.Before = keyspace.Item{}
			}
			if c.Before != c.After && !yield(e.change(c)) {
				return
			}
		}
	}
}

func (e *Effect) change(net keyspace.NetChange) Change {
	c := Change{DB: int(net.DB), Key: net.Key, Before: e.tracer.valueOf(net.Before), After: e.tracer.valueOf(net.After)}
	if e.Command != nil {
		acts := e.tracer.acts[actedKey{net.DB, string(net.Key)}]
		c.Flushed = !c.After.Exists() && e.net.Flushed(net.DB)
		c.Deleted = !c.After.Exists() && acts&keyspace.Deleted != 0 || c.Flushed
		c.Taken = acts&keyspace.Taken != 0
		c.Named = acts&keyspace.Named != 0
		c.Popped = !c.After.Exists() && !c.Deleted && acts&keyspace.Popped != 0
		flushed := net.Before != net.After && e.net.Flushed(net.DB) // Flushed knows only the databases that have changed
		c.Discarded = acts&(keyspace.Deleted|keyspace.Discarded) != 0 || flushed
		c.PushedLeft = acts&keyspace.PushedLeft != 0
		c.PushedRight = acts&keyspace.PushedRight != 0
	}
	return c
}

// hasExpired reports whether clients no longer see an item at a log time in ms.
func hasExpired(it keyspace.Item, now int64) bool {
	if at := it.Expiry(); at != 0 && at <= now {
		return true
	}
	if !it.HasDates() {
		return false
	}
	h := it.Dates()
	expired, _ := h.Expired(now)
	return expired == h.Fields
}

func (e *Effect) isEmpty() bool {
	for range e.Changes() {
		return false
	}
	return len(e.Indexes)+len(e.Libraries)+len(e.Others) == 0
}

func (m movedShard) all(yield func(keyspace.NetChange) bool) {
	m.data.Read(func(it keyspace.Item) bool { return yield(m.change(it)) })
}

func (m movedShard) change(it keyspace.Item) keyspace.NetChange {
	if m.arrives {
		return keyspace.NetChange{Key: it.Key(), After: it}
	}
	return keyspace.NetChange{Key: it.Key(), Before: it}
}
