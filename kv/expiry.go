package kv

import (
	"math"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A key must vanish at the same moment on every member, or their replies would differ. So deadlines are in
// log time, and commands do not see a key after its deadline. The removal follows in small steps that are part
// of applying the log, because a million keys with one deadline would otherwise stop the group.

// reapPerBatch is the number of expired keys, fields and sessions that each batch removes, and each command
// removes [exec.ReapPerCommand]. A command that adds more expiring keys removes as many, so removal keeps
// up with any load. A million keys with the same deadline delay nobody. The
// numbers belong to the log format, because every replica must use the same.
const reapPerBatch = 512

// reap removes up to n expired sessions, keys and fields. It removes fewer if they make much work for indexes.
func (s *Store) reap(n int) {
	if s.now() >= s.space.Due {
		s.reapDue(n)
	}
}

// reapDue is reap when something has expired.
func (s *Store) reapDue(n int) {
	now := s.now()
	for ; n > 0 && !s.indexes.OverBudget(); n-- {
		s.work += work.Key
		if s.sessions.NextEnd() <= now {
			s.space.Account(s.sessions.ExpireOldest())
			continue
		}
		db, next := s.space.FirstDeadline()
		if db == nil || next.At > now || s.replicaOf.ReadOnly() {
			break
		}
		first, ok := db.Shards[next.Shard].Deadlines.Min()
		if !ok || first.At > now {
			n -= s.reapFields(db, next.Shard, n) - 1
			continue
		}
		s.space.Remove(db, next.Shard, first.Item.Key())
		s.exec.Publisher.Notify(s.setup.Settings.Events, db.Number, command.ExpiredEvents, "expired", first.Item.Key())
	}
	s.space.ResetDue(s.sessions.NextEnd())
	s.traceRemovals(ByExpiry, 0)
	s.commitRemovals()
}

// reapMany is [Store.reap] for any number of keys, with pauses.
func (s *Store) reapMany(n int) {
	for ; n > reapPerBatch && s.now() >= s.space.Due; n -= reapPerBatch {
		s.reap(reapPerBatch)
		if p := &s.exec.Pausing; p.Pause != nil && !p.Pause() {
			return
		}
	}
	s.reap(n)
}

// NextExpiry returns the log time, in ns, from which on a batch would remove
// something, or continue the scan or the drop of an index. ok is false if nothing ever expires. An idle leader may choose a
// time entry at that time, so that memory is freed without traffic.
func (s *Store) NextExpiry() (at int64, ok bool) {
	if s.dropsKeys() || s.indexes.Scanning() && !s.indexes.Stuck() {
		return s.logTime, true
	}
	due := s.sessions.NextEnd()
	if !s.replicaOf.ReadOnly() {
		due = s.space.FirstDue(due)
	}
	if due > math.MaxInt64/nanosPerMilli {
		return 0, false // beyond the range of log time
	}
	return due * nanosPerMilli, true
}

// reapedNameBytes is the size of names that counts like one more field in [Store.reapFields]. The
// number belongs to the log format.
const reapedNameBytes = 2 << 10

// reapFields removes up to limit expired fields from the first hash of a shard that has some, or
// the key if it has no other fields. It returns the used part of the limit, at least 1.
func (s *Store) reapFields(db *keyspace.Database, id shard.ID, limit int) (used int) {
	first, _ := db.Shards[id].Deadlines.Fields.Min()
	old, key := first.Item, first.Item.Key()
	h := old.Dates()
	expired, _ := h.Expired(s.now())
	n, used := h.Fields, 1 // the key goes in one step, whatever its size, unless events name the fields
	var names [][]byte
	named := s.setup.Settings.Events.NameFields()
	if expired < h.Fields || named {
		n, used = 0, 0
		for name := range h.Earliest(expired) {
			n++
			used += 1 + len(name)/reapedNameBytes
			if named {
				names, used = append(names, name), used+len(key)/reapedNameBytes
			}
			if used >= limit {
				break
			}
		}
	}
	s.work += int64(used) * work.Key
	s.space.Journal.ExpiredFields += n
	s.exec.Publisher.Notify(s.setup.Settings.Events, db.Number, command.FieldEvents, "hexpired", key)
	if len(names) > 0 {
		s.exec.Publisher.NotifyFields(s.setup.Settings.Events, db.Number, "hexpired", key, names)
	}
	if n == h.Fields || s.indexes.AwaitsDeletion(db.Number, old) { // a drop would take the change for a write, and spare the key
		s.space.Remove(db, id, key)
		s.exec.Publisher.Notify(s.setup.Settings.Events, db.Number, command.GenericEvents, "del", key)
	} else {
		it := keyspace.NewCollection(TypeHash, key, h.WithoutEarliest(n), old.Expiry())
		copy(it.Piece.Access(), old.Piece.Access())
		s.space.Put(db, id, it)
	}
	s.space.LastChange().Loss = keyspace.Loss{}
	return used
}
