package effect

import (
	"cmp"
	"strings"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Recorder collects the effects of the present command. It is the watcher of a space while the
// feed is on. It refuses a command only by spending its budget; see [Recorder.Charge].
type Recorder struct {
	unit
	typeOf func(keyspace.Type) Type
	change Change // the present one; a field needs no allocation
	shared bool   // the next change brings the tree of another key

	// During a command with an echo:
	echoing  bool
	changed  bool
	firstKey []byte
}

// Type is what a recorder asks of the type of a value. Package value explains both methods.
type Type interface {
	Diff(*Change) bool
	Dump(*command.Call, keyspace.Item, rdb.Dialect) (rdb.Kind, func(*rdb.Writer))
}

// NewRecorder returns a recorder that pauses through the budget of the present command.
func NewRecorder[T Type](budget *work.Budget, typeOf func(keyspace.Type) T) *Recorder {
	return &Recorder{unit: unit{budget: budget}, typeOf: func(t keyspace.Type) Type { return typeOf(t) }}
}

// Begin starts a batch. now is log time, and wallOffset wall time minus log time, in ms. limit
// bounds the bytes that one commit adds to the feed.
func (r *Recorder) Begin(now, wallOffset, limit int64) {
	r.now = now
	r.wallOffset = wallOffset
	r.limit = limit
}

// Speak selects the commands of the following batches, by the feature level and the setting rdb-dialect.
func (r *Recorder) Speak(level release.Level, d rdb.Dialect) {
	r.level, r.dialect = level, d
	if level < release.ReplicaDialects {
		r.dialect = rdb.AnyDialect
	}
}

// Carries reports whether a feed in a dialect has a detail. Without a dialect it has those of Redis 7.0.
func Carries(d rdb.Dialect, detail rdb.Features) bool { return cmp.Or(d, rdb.Redis70).Has(detail) }

// Add records a command that concerns no database.
func (r *Recorder) Add(name string, words ...[]byte) { r.command(r.db, name, words...) }

// Commit appends the recorded commands to a backlog that keeps that many bytes. It returns false
// if they cannot describe the changes. The feed must end then.
func (r *Recorder) Commit(to *backlog.Backlog, keep int64) (complete bool) {
	complete = !r.broken && r.size+int64(len(r.open)) <= r.limit
	if complete && r.commands > 0 {
		r.moveTo(to, keep)
	}
	r.reset()
	return complete
}

// FirstStored names the first stored document, filter or hash with expiring fields among some features. Unlike other uses,
// these are the same on all members even if the unit is broken.
func (r *Recorder) FirstStored(features rdb.Features) (by string, feature rdb.Features) {
	for _, use := range r.uses {
		if use.Feature&features&(rdb.Documents|rdb.Filters) != 0 {
			return use.By, use.Feature
		}
	}
	if features&rdb.FieldDates != 0 && !absent(r.dated.item) {
		return r.dated.item.DescribeAt(r.level, r.dated.db), rdb.FieldDates
	}
	return "", 0
}

// RolledBack implements [keyspace.Watcher].
func (r *Recorder) RolledBack() { r.reset() }

// Compares implements [keyspace.Watcher].
func (r *Recorder) Compares(keyspace.Type) bool { return !r.echoing }

// Vacated implements [keyspace.Watcher].
func (r *Recorder) Vacated() {
	r.changed = true
	r.broken = r.broken || !r.echoing
}

// Changed implements [keyspace.Watcher].
func (r *Recorder) Changed(db *keyspace.Database, old, next keyspace.Item) {
	it, shared := next, r.shared
	r.shared = false
	if absent(it) {
		it = old
	}
	if feature := rdb.FeatureOfType(uint8(it.Kind())); feature != 0 && !absent(next) {
		r.Use(feature, func() string { return it.DescribeAt(r.level, db.Number) })
	}
	if absent(r.dated.item) && !absent(next) && next.HasDates() {
		r.dated = datedHash{next, db.Number}
	}
	switch {
	case r.echoing && !r.changed:
		r.changed, r.firstKey = true, it.Key()
	case r.echoing:
	case r.broken, r.budget.Overdrawn():
		r.broken = true // the command will be undone, which saves the work
	default:
		r.change = Change{unit: &r.unit, of: r.typeOf(it.Kind()), db: db.Number, Key: it.Key(), Old: old, Next: next, shared: shared}
		if err := r.change.load(db); err == nil {
			r.change.record()
		} else {
			r.broken = true
		}
		r.change = Change{}
	}
}

func absent(it keyspace.Item) bool { return it == keyspace.Item{} }

// Echo implements [command.Echoer].
func (r *Recorder) Echo(c *command.Call, run func(*command.Call), form command.Echo) {
	expired := expiredKeys(c)
	start := len(c.Out)
	r.echoing = true
	r.changed = false
	r.firstKey = nil
	run(c)
	r.echoing = false
	if !r.changed || c.Budget.Overdrawn() {
		return
	}
	if c.WrongType || len(c.Out) > start && c.Out[start] == '-' {
		r.broken = true // a replica might stop at another point
		return
	}
	for _, e := range expired {
		r.command(e.db, "DEL", e.key)
	}
	if words := form(c, r.firstKey); words != nil {
		r.command(c.DB.Number, strings.ToUpper(string(words[0])), words[1:]...)
	}
	r.firstKey = nil
}

// Deletion implements [command.Echoer].
func (r *Recorder) Deletion(db uint8, key []byte) { r.command(db, "DEL", key) }

// InEcho lets a [command.Echo] record commands for a key itself. The change has no old item.
func InEcho(c *command.Call, key []byte) *Change {
	change := WithoutItems(c, key)
	next, _ := c.DB.Get(shard.Of(key), key)
	next, err := c.DB.Load(next, c.Budget)
	change.broken = change.broken || err != nil
	change.Next = next
	return change
}

// WithoutItems is [InEcho] for an echo that needs no value.
func WithoutItems(c *command.Call, key []byte) *Change {
	for _, w := range c.Space.Watchers() {
		if r, ok := w.(*Recorder); ok {
			return &Change{unit: &r.unit, db: c.DB.Number, Key: key}
		}
	}
	panic("effect: an echo runs without a recorder")
}

type keyIn struct {
	db  uint8
	key []byte
}

// expiredKeys returns the keys of a command that have expired, but are still in memory. A replica
// has them too, and expires nothing for its primary. MOVE and COPY also see keys in another
// database, so the search covers all databases with deadlines.
func expiredKeys(c *command.Call) (expired []keyIn) {
	if c.Space.Due > c.Now {
		return nil
	}
	for i := range command.KeyPositions(c.Spec, c.Args) {
		key := c.Args[i]
		id := shard.Of(key)
		for n := range c.DBs {
			db := &c.DBs[n]
			if db.Keys == 0 {
				continue
			}
			if it, ok := db.Get(id, key); ok && !c.Exists(it) {
				expired = append(expired, keyIn{db.Number, key})
			}
			c.Budget.Pass(work.Key + len(key))
		}
	}
	return expired
}
