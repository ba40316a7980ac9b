// Package search has the indexes of a group, and the commands FT.*.
//
// In Redis an index is built by each server for itself, and may lag behind the keys. Here the definitions are replicated state, and
// the [Set] watches the key space. It changes the trees of package index within the write, pays from the write's budget, and takes
// the changes back with it. So a search at any member sees each write that a read of the key would see.
//
// The trees are no part of the state, except for the order of their documents. A restart takes them from the member's snapshot, or
// builds them anew (load.go). A command on a whole index must not stop the group, so it passes the keys in steps, one for each slot
// (scan.go, alter.go, drop.go, pace.go). All this work obeys the memory limit (limits.go).
//
// The shape of these trees may differ between members, so no reply or price depends on it, and digests and backups leave them
// out. The HNSW graphs for vector search are private to each member, and no logged command uses them.
package search

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"diskv/internal/data/jsonpath"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// Set holds the indexes of all databases. Without an index it costs a write nothing.
//
// Invariants:
//
//  1. The trees of an entry have exactly the keys for which [entry.holds] is true, expired or not.
//  2. The set watches the space while it has an entry or a drop.
//  3. Only the present command changes entries, and only its own copies of them. So a [Snapshot] never changes.
//  4. Only those who have called [Set.Share] keep bytes of the trees beyond their command. So a write may reuse the leaves that
//     earlier ones have replaced. As garbage they would leave gaps in the heap that are larger than the index.
type Set struct {
	list     Snapshot
	drops    []*entry // the oldest first; neither the slice nor its entries ever change
	pace     pace
	limiter  Limiter
	space    *keyspace.Space // nil unless it is watched
	writer   index.Writer
	versions comparison
	stepping bool // a scan or a drop was unfinished at the last commit

	changing    bool     // the present command has its own list
	before      Snapshot // the list before that
	dropsBefore []*entry
	wrote       bool // the present command counts as a write for the pace
	unpaid      int  // work that no budget has paid
	evicting    bool
	growth      growth // by the present command

	graphsDue bool // some graph may be behind its index
	graphTurn int  // the place of the last [GraphTask]
}

var (
	_ keyspace.Watcher = (*Set)(nil)
	_ command.Follower = (*Set)(nil)
)

// NewSet returns a set without indexes.
func NewSet(l Limiter) Set { return Set{limiter: l} }

// Snapshot has the indexes at one moment, by database and name.
type Snapshot []*entry

// entry is an index.
type entry struct {
	db       uint8
	name     string
	aliases  []string         // sorted
	paths    []*jsonpath.Path // of the fields of JSON documents, and then of those that options name
	filter   *filter          // nil: none
	defined  uint64           // the slot of the definition
	scan     cursor           // of the first scan
	stages   stages           // empty unless FT.ALTER scans
	index    index.Index
	builder  *index.GraphBuilder // nil without a graph; all copies of the entry share it, and only a [GraphTask] uses it
	loader   *index.Loader       // of the saved trees, until [Set.Load]; nil: none
	order    *index.Order        // from the image, until [Set.Load]; nil at level 0.3
	bytes    int64               // of the definition
	compiled int64               // the memory of the paths
	owned    bool                // by the present command
}

// The limits of a group. They belong to the log format.
const (
	maxIndexes = 1024
	maxAliases = 64 // of an index
	maxName    = 1024
)

// maxCompileWork bounds the compilation of all paths of an index, which each restart repeats. workPerByte of it leave a byte in memory.
// The numbers belong to the log format.
const maxCompileWork, workPerByte = 16 << 20, 4

var errCostlyPaths = errors.New("the paths of the schema take too long to compile: use fewer filters, or smaller regular expressions")

// newEntry returns an index without keys, whose scan has not begun.
func newEntry(db uint8, name string, def *schema.Definition, born uint64, b *work.Budget) (*entry, error) {
	e := &entry{db: db, name: name, defined: born, index: index.Index{Def: def, Born: born}, bytes: int64(len(name) + schema.Size(def.Words))}
	var err error
	e.builder = index.NewGraphBuilder(def)
	if def.JSON {
		err = e.compilePaths(b)
	}
	if err == nil && def.Filter != "" {
		err = e.compileFilter()
	}
	return e, err
}

func (e *entry) compilePaths(b *work.Budget) (err error) {
	def, m := e.index.Def, index.Meter{Budget: b}
	m.Cap(maxCompileWork)
	e.paths = make([]*jsonpath.Path, len(def.Fields)+schema.OptionFields)
	for i := 0; i < len(e.paths) && err == nil; i++ {
		if i < len(def.Fields) || def.Path(i) != "" {
			e.paths[i], err = jsonpath.Compile([]byte(def.Path(i)), &m)
		}
		if m.Exceeded() {
			return errCostlyPaths
		}
	}
	e.compiled = int64(maxCompileWork-m.Left()) / workPerByte
	return err
}

// search returns the place of an index in the list.
func (l Snapshot) search(db uint8, name string) (at int, found bool) {
	return slices.BinarySearchFunc(l, &entry{db: db, name: name}, compareEntries)
}

func compareEntries(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.name, b.name))
}

// find returns the place of the index with a name or an alias, or -1.
func (l Snapshot) find(db uint8, name string) int {
	if at, found := l.search(db, name); found {
		return at
	}
	return l.aliased(db, name)
}

func (l Snapshot) aliased(db uint8, alias string) int {
	return slices.IndexFunc(l, func(e *entry) bool { return e.db == db && slices.Contains(e.aliases, alias) })
}

// Present returns the indexes for a reader that ends before the next change, or that looks only at the definitions.
func (s *Set) Present() Snapshot { return s.list }

// Share returns the indexes for a view, which any goroutine may search. No command may be running.
func (s *Set) Share() Snapshot {
	s.writer.Editor.Share()
	return s.list
}

// Memory returns the share of the indexes in the memory account.
func (s *Set) Memory() (bytes int64) {
	for _, e := range s.list {
		bytes += e.memory()
	}
	for _, d := range s.drops {
		bytes += d.memory()
	}
	return bytes
}

func (e *entry) memory() int64 {
	const each, copies = 2 << 10, 8 // the parsed definition is larger than its words
	definition := each + copies*e.bytes + e.compiled
	return definition*int64(1+len(e.stages)) + e.index.Bytes
}

// change gives the present command its own list.
func (s *Set) change() {
	if !s.changing {
		s.changing, s.before, s.list = true, s.list, slices.Clone(s.list)
		s.dropsBefore = s.drops
	}
}

// own returns an entry that the present command may change.
//
//go:noinline
func (s *Set) own(i int) *entry {
	s.change()
	if !s.list[i].owned {
		s.list[i] = new(*s.list[i])
		s.list[i].owned = true
	}
	return s.list[i]
}

func (s *Set) watch(space *keyspace.Space) {
	if s.space == nil {
		s.space = space
		space.Watch(s)
	}
}

// Commit keeps the changes of the present command. It returns the work that no budget has paid.
func (s *Set) Commit() (unpaid int) {
	if s.space == nil {
		return 0
	}
	return s.commit()
}

func (s *Set) commit() (unpaid int) {
	if s.changing {
		for _, e := range s.list {
			if e.owned { // views may read the others
				e.owned = false
			}
			s.graphsDue = s.graphsDue || e.builder != nil
		}
		s.writer.Editor.Recycle()
		s.changing, s.before = false, nil
		s.dropsBefore = nil
		s.stepping = s.hasSteps()
	}
	if !s.stepping {
		s.pace = pace{}
	} else if s.wrote && s.incremental() {
		s.pace.quietIn = quietTime
	}
	s.wrote = false
	if s.Empty() {
		s.space.Unwatch(s)
		s.space = nil
	}
	s.growth = growth{}
	unpaid, s.unpaid = s.unpaid, 0
	return unpaid
}

// RolledBack implements [keyspace.Watcher].
func (s *Set) RolledBack() {
	s.unpaid = 0
	s.wrote = false
	s.growth = growth{}
	if s.changing {
		s.writer.Editor.Undo()
		s.drops, s.dropsBefore = s.dropsBefore, nil
		s.list = s.before
		s.before = nil
		s.changing = false
	}
}

// Compares implements [keyspace.Watcher]. The old value of a key tells which postings it has.
func (s *Set) Compares(kind keyspace.Type) bool {
	return len(s.list) > 0 && (kind == keyspace.TypeHash || kind == keyspace.TypeJSON)
}

// Vacated implements [keyspace.Watcher]. Each cause has a method of its own.
func (*Set) Vacated() {}

const unlimitedWork = math.MaxInt / 2

func unlimited() *work.Budget { return new(work.Of(unlimitedWork)) }

// Flushing implements [command.Follower]. As in Redis, a flush drops the indexes.
func (s *Set) Flushing(db uint8) {
	in := func(e *entry) bool { return e.db == db }
	if slices.ContainsFunc(s.list, in) || slices.ContainsFunc(s.drops, in) {
		s.change()
		s.recordFlush(db)
		s.list = slices.DeleteFunc(s.list, in)
		s.drops = slices.DeleteFunc(slices.Clone(s.drops), in)
	}
}

// Swapping implements [command.Follower]. The indexes go with their keys.
func (s *Set) Swapping(a, b uint8) {
	s.change()
	for i, e := range s.list {
		if e.db == a || e.db == b {
			s.own(i).db ^= a ^ b
		}
	}
	slices.SortFunc(s.list, compareEntries)
	s.drops = slices.Clone(s.drops)
	for i, d := range s.drops {
		if d.db == a || d.db == b {
			s.drops[i] = new(*d)
			s.drops[i].db ^= a ^ b
		}
	}
}

// TakeOver replaces the indexes by those of a full copy, whose keys the present command has taken into a space.
func (s *Set) TakeOver(from *Set, space *keyspace.Space) {
	s.watch(space)
	s.change()
	s.list = slices.Clone(from.Share())
	s.drops = nil
}

// Free drops the indexes of a state that a snapshot will replace. The drops stay unfinished, for the replies that await them.
func (s *Set) Free() { *s = Set{limiter: s.limiter, drops: s.drops} }

// Status describes an index.
type Status struct {
	Database int
	Name     string
	Docs     int
	Failures int     // keys that it leaves out, because a field has a wrong value or the document exceeds the caps
	Bytes    int64   // in the memory account
	Progress float64 // of its scan, from 0 to 1
	Paused   bool    // the scan waits for free memory
	Backlog  int     // documents that a graph of this member has not got yet
}

// Status describes the indexes.
func (l Snapshot) Status() (all []Status) {
	for _, e := range l {
		all = append(all, Status{int(e.db), e.name, e.index.Docs(), e.index.Failures, e.index.Bytes, e.progress(), e.scan.paused, e.index.Backlog()})
	}
	return all
}
