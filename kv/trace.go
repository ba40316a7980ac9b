package kv

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/search"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

// The log has commands, but an operator asks what has happened to a key. Arguments cannot tell: a flush names no key, a script
// may change any, and expiry has no command. So a tool replays the log, and the store reports the effects of each commit.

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
	Command *Command
	// DropSlot is the slot of the command that has begun a drop.
	DropSlot  uint64
	Indexes   []IndexChange
	Libraries []LibraryChange
	// Others names the further parts that have changed: "users", "settings", and "scripts" if some were removed.
	Others []string

	store *Store
	net   *keyspace.Net // nil for a shard move
	moved movedShard
	part  effectPart
	added []keyspace.NetChange // keys with the same value before and after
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
	onlyUnchanged // see [Store.TraceUnchanged]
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
	shards := e.store.shards
	if shards.ShardState(shard.Of(key)) == sharding.Leaving {
		return shards.ConfigNum() - 1
	}
	return shards.ConfigNum()
}

func (e *Effect) convert(all iter.Seq[keyspace.NetChange]) iter.Seq[Change] {
	s := e.store
	return func(yield func(Change) bool) {
		if e.part == onlyUnchanged {
			return
		}
		for c := range all {
			expired := e.part != wholeEffect && hasExpired(c.Before, s.now())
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
	c := Change{DB: int(net.DB), Key: net.Key, Before: e.store.valueOf(net.Before), After: e.store.valueOf(net.After)}
	if e.Command != nil {
		acts := e.store.tracer.acts[actedKey{net.DB, string(net.Key)}]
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

// Trace makes the store report each further effect of its log. It is for tools, and slows down writes. It changes no reply and no digest.
func (s *Store) Trace(report func(*Effect)) {
	if s.tracer.store == nil {
		s.space.Watch(oldEntries{&s.tracer})
		s.space.Journal.Note = s.tracer.note
	}
	s.tracer = tracer{store: s, report: report, indexes: s.indexes.Present(), programs: s.programs, users: s.setup.Users, settings: s.setup.Settings}
}

// TraceUnchanged makes a store that has a [Store.Trace] also report the existing keys that a logged write was to change, and has left
// as they were, as PERSIST does without a deadline. Both values of each change are the same. Pops and blocking commands do not count.
// The absent keys that DEL or UNLINK has not found follow, in any order.
func (s *Store) TraceUnchanged(report func(*Effect)) { s.tracer.reportUnchanged = report }

// oldEntries is a watcher that keeps commands from reusing the memory of replaced values.
type oldEntries struct{ tracer *tracer }

func (oldEntries) Changed(_ *keyspace.Database, _, _ keyspace.Item) {}
func (oldEntries) Vacated()                                         {}
func (o oldEntries) RolledBack()                                    { o.tracer.acts = nil }
func (oldEntries) Compares(keyspace.Type) bool                      { return true }

// tracer reports the effects of a store. The zero value reports nothing.
type tracer struct {
	store  *Store
	report func(*Effect)
	acts   map[actedKey]keyspace.Act // of the present command

	reportUnchanged func(*Effect) // may be nil

	// The parts outside the journal, as of the last report.
	indexes  search.Snapshot
	programs *program.Set
	users    *acl.Users
	settings command.Settings
}

type actedKey struct {
	db  uint8
	key string
}

func (t *tracer) note(db uint8, key []byte, act keyspace.Act) {
	if t.acts == nil {
		t.acts = map[actedKey]keyspace.Act{}
	}
	t.acts[actedKey{db, string(key)}] |= act
}

// command reports the changes of a command before their commit.
func (t *tracer) command(cmd *Command, a *admission) {
	if t.store != nil {
		t.attribute(*cmd, a)
		t.acts = nil
	}
}

// attribute takes a copy of the command, so that the original can stay on the stack of a member.
func (t *tracer) attribute(copied Command, a *admission) {
	switch cmd := &copied; {
	case cmd.FromSource:
		t.emit(t.journaled(Effect{Cause: BySource, Command: cmd}))
	case a.Spec.Name == eviction.CommandName:
		t.removals(ByEviction, 0)
	default:
		e := Effect{Cause: ByClient, Command: cmd}
		if t.store.now() >= t.store.space.Due {
			t.emit(Effect{Cause: ByExpiry, net: t.store.space.Net(), part: onlyExpired})
			e.part = afterExpired
		}
		e = t.journaled(e)
		// A client relies on the members that it has added again, as it does on a field after an HSET of the same value.
		// So a history shows that write, and an undo sees a conflict.
		e.added = t.unchanged(e.net, keyspace.Added, 0)
		t.emit(e)
		if t.reportUnchanged != nil {
			asked := t.unchanged(e.net, keyspace.Asked, keyspace.Added)
			asked = append(asked, t.missed(e.net)...)
			t.emitTo(t.reportUnchanged, Effect{Cause: ByClient, Command: cmd, net: e.net, part: onlyUnchanged, added: asked})
		}
	}
}

// unchanged returns the existing keys that the present command has not changed, and that have one act but not another.
func (t *tracer) unchanged(net *keyspace.Net, with, without keyspace.Act) (added []keyspace.NetChange) {
	for k, acts := range t.acts {
		if acts&with == 0 || acts&without != 0 {
			continue
		}
		key, changed := []byte(k.key), false
		for c := range net.Of(key) {
			changed = changed || c.DB == k.db
		}
		it, found := t.store.space.DBs[k.db].Get(shard.Of(key), key)
		if found && !changed && !hasExpired(it, t.store.now()) {
			added = append(added, keyspace.NetChange{DB: k.db, Key: key, Before: it, After: it})
		}
	}
	slices.SortFunc(added, func(a, b keyspace.NetChange) int { return cmp.Or(cmp.Compare(a.DB, b.DB), bytes.Compare(a.Key, b.Key)) })
	return added
}

// missed returns the keys that DEL or UNLINK has not found in the present command, unless that has changed them otherwise.
func (t *tracer) missed(net *keyspace.Net) (missed []keyspace.NetChange) {
	for k, acts := range t.acts {
		if acts&keyspace.Missed != 0 && !t.hasChanged(net, k) {
			missed = append(missed, keyspace.NetChange{DB: k.db, Key: []byte(k.key)})
		}
	}
	return missed
}

// hasChanged reports whether the present command has changed a key. The removal of an expired key does not count.
func (t *tracer) hasChanged(net *keyspace.Net, k actedKey) bool {
	for c := range net.Of([]byte(k.key)) {
		if c.DB != k.db || c.Before == c.After {
			continue
		}
		return c.After != keyspace.Item{} || !hasExpired(c.Before, t.store.now())
	}
	return false
}

// removals reports changes that no command has asked for, before their commit.
func (t *tracer) removals(cause Cause, dropSlot uint64) {
	if t.store != nil {
		t.emit(Effect{Cause: cause, DropSlot: dropSlot, net: t.store.space.Net()})
	}
}

// shardMove reports the keys of a shard, which may be nil.
func (t *tracer) shardMove(m movedShard) {
	if t.store != nil && m.data != nil {
		t.emit(Effect{Cause: ByShardMove, moved: m})
	}
}

// catchUp takes note of changes that no client of this group has made, such as copied users, so that the next command is not blamed for them.
func (t *tracer) catchUp() {
	if t.store != nil {
		t.journaled(Effect{})
	}
}

// journaled completes the effect of a command, and takes note of the present state.
func (t *tracer) journaled(e Effect) Effect {
	s := t.store
	e.net = s.space.Net()
	e.Indexes = t.indexes.ChangesTo(s.indexes.Present())
	if t.users != s.setup.Users {
		e.Others = append(e.Others, "users")
	}
	if t.settings != s.setup.Settings {
		e.Others = append(e.Others, "settings")
	}
	if t.programs != s.programs {
		e.Libraries = libraryChanges(t.programs, s.programs)
		if s.programs.Counts().Scripts < t.programs.Counts().Scripts {
			e.Others = append(e.Others, "scripts")
		}
	}
	t.indexes = s.indexes.Present()
	t.programs = s.programs
	t.users = s.setup.Users
	t.settings = s.setup.Settings
	return e
}

func (t *tracer) emit(e Effect) { t.emitTo(t.report, e) }

func (t *tracer) emitTo(report func(*Effect), e Effect) {
	e.store = t.store
	e.Slot = t.store.space.Slot
	e.N = t.store.stats.culprits.applied
	if !e.isEmpty() {
		report(&e)
	}
}

func libraryChanges(before, after *program.Set) (changes []LibraryChange) {
	for old := range before.Libraries {
		if l := after.Library(old.Name); l == nil {
			changes = append(changes, LibraryChange{Name: old.Name, Before: old.Source})
		} else if l.Source != old.Source {
			changes = append(changes, LibraryChange{old.Name, old.Source, l.Source})
		}
	}
	for l := range after.Libraries {
		if before.Library(l.Name) == nil {
			changes = append(changes, LibraryChange{Name: l.Name, After: l.Source})
		}
	}
	return changes
}
