package tracking

import (
	"iter"
	"time"

	"diskv/shard"
)

// A member sometimes cannot tell which keys have changed: it is cut off from the group, has taken a snapshot
// instead of commands, or has given a shard away. Redis' message for that is a null, but it sends one only for a
// flush, and Lettuce fails on it and keeps its values. So the table names every tracked key that may have
// changed. A client with prefixes has no list of keys. It loses its connection, which obliges it to drop its cache.

const (
	// namedPerRound bounds the outdated keys that one round names, and namedPerMessage those of one message.
	namedPerRound, namedPerMessage = 16 << 10, 256
)

// outdateAll ends the records of all keys. The next rounds name them.
func (t *Table) outdateAll() {
	if len(t.keys) > 0 {
		t.outdated = append(t.outdated, t.keys)
		t.forgetAll()
	}
}

// outdateMoved is outdateAll for the keys of the shards that have left.
func (t *Table) outdateMoved() {
	moved := make(map[string][]*Tracker)
	for key, trackers := range t.keys {
		if _, left := t.left[shard.Of([]byte(key))]; left {
			moved[key] = trackers
			t.forget(key, trackers)
		}
	}
	t.outdated, t.left = append(t.outdated, moved), nil
}

// nameOutdated invalidates the next outdated keys.
func (t *Table) nameOutdated() {
	names, left := make(map[*Tracker][]string), namedPerRound
	for ; len(t.outdated) > 0 && left > 0; t.outdated[0], t.outdated = nil, t.outdated[1:] {
		for key, trackers := range t.outdated[0] {
			if left <= 0 {
				break
			}
			delete(t.outdated[0], key)
			left -= len(trackers)
			for _, tr := range trackers {
				names[tr] = append(names[tr], key)
			}
		}
		if len(t.outdated[0]) > 0 {
			break
		}
	}
	for tr, keys := range names {
		for ; len(keys) > 0 && !t.removed(tr); keys = keys[min(len(keys), namedPerMessage):] {
			tr.send(invalidation(keys[:min(len(keys), namedPerMessage)]...))
		}
	}
}

// updateContact outdates all keys of a member that is cut off. At intervals it also drops the clients that
// naming cannot help: those with prefixes, and those whose messages still wait behind a reply.
func (t *Table) updateContact(cutOff bool, now, interval time.Duration) {
	if !cutOff {
		t.dropAt = 0
		return
	}
	t.outdateAll()
	if len(t.outdated) > 0 {
		t.nameOutdated()
	}
	if now < t.dropAt {
		return
	}
	for tr := range t.clients {
		oldest := tr.target.Oldest()
		if len(tr.prefixes) > 0 || t.dropAt != 0 && oldest != nil && oldest == tr.oldest {
			tr.drop()
		}
		tr.oldest = oldest
	}
	t.dropAt = now + interval
}

// ChangedAll implements kv.Observer.
func (t *Table) ChangedAll() {
	t.outdateAll()
	for tr := range t.clients {
		if len(tr.prefixes) > 0 {
			tr.drop()
		}
	}
}

// Flushed implements kv.Observer.
func (t *Table) Flushed() {
	t.forgetAll()
	t.outdated = nil
	t.flushed = true
}

// Swapped implements kv.Observer. A client with prefixes takes it as a flush.
func (t *Table) Swapped() {
	t.outdateAll()
	t.swapped = true
}

// ShardLeft implements kv.Observer. As in Redis Cluster, a client with prefixes gets the keys that have left.
func (t *Table) ShardLeft(id shard.ID, keys iter.Seq[[]byte]) {
	if t.left == nil {
		t.left = make(map[shard.ID]struct{})
	}
	t.left[id] = (struct{}{})
	if t.prefixes.entries > 0 {
		for key := range keys {
			t.prefixes.record(key, nil)
		}
	}
}
