package audit

import (
	"bytes"
	"cmp"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

// The log has commands, but an operator asks what has happened to a key. Arguments cannot tell: a flush names no key, a script
// may change any, and expiry has no command. So a tool replays the log, and a tracer reports the effects of each commit.

// Tracer reports the effects of the commits in a key space. The zero value is off, and takes no calls about commits.
type Tracer struct {
	space           *keyspace.Space
	report          func(*Effect)
	reportUnchanged func(*Effect)             // may be nil
	acts            map[actedKey]keyspace.Act // of the present command
	facts           TraceFacts                // of the last call
	reported        Unjournaled               // as of the last report
}

// TraceFacts is what a [Tracer] needs to know about the store, besides the keys.
type TraceFacts struct {
	Moment
	Unjournaled
	Shards *sharding.State
}

// Unjournaled has the parts of the state whose changes the journal does not show. A tracer compares their versions.
type Unjournaled struct {
	Indexes  search.Snapshot
	Programs *program.Set
	Users    *acl.Users
	Settings command.Settings
}

// Start makes the tracer report each further effect in a space, which must be the same for all calls.
func (t *Tracer) Start(space *keyspace.Space, f TraceFacts, report func(*Effect)) {
	if !t.On() {
		space.Watch(oldEntries{t})
		space.Journal.Note = t.note
	}
	*t = Tracer{space: space, report: report, facts: f, reported: f.Unjournaled}
}

// On reports whether the tracer has started.
func (t *Tracer) On() bool { return t.space != nil }

// ReportUnchanged makes a started tracer also report the existing keys that a command was to change, and has left as they were.
func (t *Tracer) ReportUnchanged(report func(*Effect)) { t.reportUnchanged = report }

// oldEntries is a watcher that keeps commands from reusing the memory of replaced values.
type oldEntries struct{ tracer *Tracer }

func (oldEntries) Changed(_ *keyspace.Database, _, _ keyspace.Item) {}
func (oldEntries) Vacated()                                         {}
func (o oldEntries) RolledBack()                                    { o.tracer.acts = nil }
func (oldEntries) Compares(keyspace.Type) bool                      { return true }

type actedKey struct {
	db  uint8
	key string
}

func (t *Tracer) note(db uint8, key []byte, act keyspace.Act) {
	if t.acts == nil {
		t.acts = map[actedKey]keyspace.Act{}
	}
	t.acts[actedKey{db, string(key)}] |= act
}

// Command reports the changes of a command before their commit. It takes a copy, so that the original can stay on the stack
// of a member.
func (t *Tracer) Command(f TraceFacts, cmd request.Command) {
	t.facts = f
	if cmd.FromSource {
		t.emit(t.journaled(Effect{Cause: BySource, Command: &cmd}))
	} else {
		t.reportClient(&cmd)
	}
	t.acts = nil
}

func (t *Tracer) reportClient(cmd *request.Command) {
	e := Effect{Cause: ByClient, Command: cmd}
	if t.facts.now() >= t.space.Due {
		t.emit(Effect{Cause: ByExpiry, net: t.space.Net(), part: onlyExpired})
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

// unchanged returns the existing keys that the present command has not changed, and that have one act but not another.
func (t *Tracer) unchanged(net *keyspace.Net, with, without keyspace.Act) (added []keyspace.NetChange) {
	for k, acts := range t.acts {
		if acts&with == 0 || acts&without != 0 {
			continue
		}
		key, changed := []byte(k.key), false
		for c := range net.Of(key) {
			changed = changed || c.DB == k.db
		}
		it, found := t.space.DBs[k.db].Get(shard.Of(key), key)
		if found && !changed && !hasExpired(it, t.facts.now()) {
			added = append(added, keyspace.NetChange{DB: k.db, Key: key, Before: it, After: it})
		}
	}
	slices.SortFunc(added, func(a, b keyspace.NetChange) int { return cmp.Or(cmp.Compare(a.DB, b.DB), bytes.Compare(a.Key, b.Key)) })
	return added
}

// missed returns the keys that DEL or UNLINK has not found in the present command, unless that has changed them otherwise.
func (t *Tracer) missed(net *keyspace.Net) (missed []keyspace.NetChange) {
	for k, acts := range t.acts {
		if acts&keyspace.Missed != 0 && !t.hasChanged(net, k) {
			missed = append(missed, keyspace.NetChange{DB: k.db, Key: []byte(k.key)})
		}
	}
	return missed
}

// hasChanged reports whether the present command has changed a key. The removal of an expired key does not count.
func (t *Tracer) hasChanged(net *keyspace.Net, k actedKey) bool {
	for c := range net.Of([]byte(k.key)) {
		if c.DB != k.db || c.Before == c.After {
			continue
		}
		return c.After != keyspace.Item{} || !hasExpired(c.Before, t.facts.now())
	}
	return false
}

// Removals reports the removals that no client has asked for, before their commit. dropSlot is for [Effect.DropSlot].
func (t *Tracer) Removals(f TraceFacts, cause Cause, dropSlot uint64) {
	t.facts = f
	t.emit(Effect{Cause: cause, DropSlot: dropSlot, net: t.space.Net()})
	t.acts = nil
}

// CatchUp takes note of changes that no client of this group has made, such as copied users, so that the next command is not blamed for them.
func (t *Tracer) CatchUp(f TraceFacts) {
	t.facts = f
	t.reported = f.Unjournaled
}

// ShardLeft reports the keys of a shard, which may be nil, with the facts of the last call. It does nothing while the tracer is off.
func (t *Tracer) ShardLeft(d *keyspace.ShardData) { t.reportMove(movedShard{data: d}) }

// ShardArrived is like [Tracer.ShardLeft] for a shard that the group has gained.
func (t *Tracer) ShardArrived(d *keyspace.ShardData) {
	t.reportMove(movedShard{data: d, arrives: true})
}

func (t *Tracer) reportMove(m movedShard) {
	if t.On() && m.data != nil {
		t.emit(Effect{Cause: ByShardMove, moved: m})
	}
}

// journaled completes the effect of a command, and takes note of the present state.
func (t *Tracer) journaled(e Effect) Effect {
	before, after := &t.reported, &t.facts.Unjournaled
	e.net = t.space.Net()
	e.Indexes = before.Indexes.ChangesTo(after.Indexes)
	if before.Users != after.Users {
		e.Others = append(e.Others, "users")
	}
	if before.Settings != after.Settings {
		e.Others = append(e.Others, "settings")
	}
	if before.Programs != after.Programs {
		e.Libraries = libraryChanges(before.Programs, after.Programs)
		if after.Programs.Counts().Scripts < before.Programs.Counts().Scripts {
			e.Others = append(e.Others, "scripts")
		}
	}
	t.reported = *after
	return e
}

func (t *Tracer) emit(e Effect) { t.emitTo(t.report, e) }

func (t *Tracer) emitTo(report func(*Effect), e Effect) {
	e.tracer = t
	e.Slot = t.space.Slot
	e.N = t.facts.N
	if !e.isEmpty() {
		report(&e)
	}
}

func (t *Tracer) valueOf(it keyspace.Item) Value { return ValueOf(t.space, it, t.facts.WallOffset) }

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
