package program

import (
	"cmp"
	"slices"
	"strings"

	"diskv/internal/ordered"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/shard"
)

// ledger holds the last change of each library and loaded script of a sharded cluster, as
// far as this group knows. Groups copy each other's entries, and the later stamp wins. So
// groups with the same entries have the same programs, in whatever order they learned them.
// docs/dev/protocol.md has the rules.
//
// Invariants, while the group shares its programs:
//
//  1. The entries of scripts are exactly the scripts of SCRIPT LOAD.
//  2. The installed libraries follow from the entries (see installLibraries).
//  3. No entry is older than the flush of its family.
type ledger struct {
	entries ordered.Tree[*ledgerEntry] // by family and name
	history ordered.Tree[*ledgerEntry] // the same, by number
	number  uint64                     // of the last entry; 0: there has never been one
	clock   int64                      // the latest date of all entries so far

	// forgotten has, for each family, the latest date of an evicted script or a dropped
	// deletion. The group does not take such entries again.
	forgotten [families]int64
	count     [entryKinds]int
	bytes     int64 // total size of the entries
}

// ledgerEntry is one change of the programs. It is immutable once it is in a ledger.
type ledgerEntry struct {
	kind  entryKind
	name  string // of a library, or the SHA of a script; empty for a flush
	stamp stamp

	library *script.Library // only for libraryLoaded
	number  uint64          // position among the changes that this group has made or learned
	// learned means that no client has sent the change to this group. A client that sends it
	// to every group may still do so.
	learned bool
}

// entryKind is the kind of a change. Images and the log have these numbers.
type entryKind uint8

const (
	scriptLoaded entryKind = iota
	scriptsFlushed
	libraryLoaded
	libraryDeleted
	librariesFlushed
	entryKinds
)

// family tells scripts from libraries.
type family uint8

const (
	ofScripts family = iota
	ofLibraries
	families
)

func (k entryKind) family() family {
	if k < libraryLoaded {
		return ofScripts
	}
	return ofLibraries
}

func (k entryKind) flushes() bool { return k == scriptsFlushed || k == librariesFlushed }

// stamp orders changes. The entries of one command have the same stamp.
type stamp struct {
	date  int64 // ms since the Unix epoch, but after every change that the group knew
	group shard.GroupID
}

// inherited is the stamp of the programs that a group had before it began to share them.
// It precedes every change.
var inherited = stamp{date: 1}

func (a stamp) compare(b stamp) int {
	return cmp.Or(cmp.Compare(a.date, b.date), cmp.Compare(a.group, b.group))
}

// maxDeletions is the number of deleted libraries that a ledger remembers. It belongs to the
// log format.
const maxDeletions = 1024

func newLedger() ledger {
	return ledger{
		entries: ordered.New(degree, func(a, b *ledgerEntry) bool {
			return cmp.Or(cmp.Compare(a.kind.family(), b.kind.family()), strings.Compare(a.name, b.name)) < 0
		}),
		history: ordered.New(degree, func(a, b *ledgerEntry) bool { return a.number < b.number }),
	}
}

// find returns the entry with a name in the family of a kind, or nil. The empty name finds
// the flush.
func (l *ledger) find(kind entryKind, name string) *ledgerEntry {
	e, _ := ordered.Of(l.entries).Get(&ledgerEntry{kind: kind, name: name})
	return e
}

// all returns the entries in the family of a kind, by name.
func (l *ledger) all(kind entryKind) (found []*ledgerEntry) {
	ordered.Of(l.entries).AscendGreaterOrEqual(&ledgerEntry{kind: kind}, func(e *ledgerEntry) bool {
		if e.kind.family() != kind.family() {
			return false
		}
		found = append(found, e)
		return true
	})
	return found
}

func (l *ledger) insert(e *ledgerEntry) {
	ordered.Of(l.entries).ReplaceOrInsert(e)
	ordered.Of(l.history).ReplaceOrInsert(e)
	l.count[e.kind]++
	l.bytes += e.size()
}

func (l *ledger) remove(e *ledgerEntry) {
	ordered.Of(l.entries).Delete(e)
	ordered.Of(l.history).Delete(e)
	l.count[e.kind]--
	l.bytes -= e.size()
}

// forget removes an entry for lack of room. The entry may be nil.
func (l *ledger) forget(e *ledgerEntry) {
	if e != nil {
		l.remove(e)
		l.forgotten[e.kind.family()] = max(l.forgotten[e.kind.family()], e.stamp.date)
	}
}

// add replaces the entry of the same name. A flush also removes the older entries of its
// family. add returns the number of visited entries.
func (l *ledger) add(e ledgerEntry) (visited int) {
	if old := l.find(e.kind, e.name); old != nil {
		l.remove(old)
	}
	l.number++
	e.number, l.clock = l.number, max(l.clock, e.stamp.date)
	l.insert(&e)
	if !e.kind.flushes() {
		return 1
	}
	all := l.all(e.kind)
	for _, other := range all {
		if other.stamp.compare(e.stamp) < 0 {
			l.remove(other)
		}
	}
	return len(all)
}

// trim forgets the oldest deletions above the limit, and returns the number of visited entries.
func (l *ledger) trim() (visited int) {
	if l.count[libraryDeleted] <= maxDeletions {
		return 0
	}
	all := l.all(libraryDeleted)
	deletions := slices.DeleteFunc(all, func(e *ledgerEntry) bool { return e.kind != libraryDeleted })
	slices.SortStableFunc(deletions, func(a, b *ledgerEntry) int { return a.stamp.compare(b.stamp) })
	for _, e := range deletions[:len(deletions)-maxDeletions] {
		l.forget(e)
	}
	return len(all)
}

// lacks reports whether an entry of another group would change the ledger. Of two inherited
// libraries with one name, each group keeps its own.
func (l *ledger) lacks(e *ledgerEntry) bool {
	if own := l.find(e.kind, e.name); own != nil {
		return own.stamp.compare(e.stamp) < 0
	}
	if flush := l.find(e.kind, ""); flush != nil && e.stamp.compare(flush.stamp) < 0 {
		return false
	}
	return e.kind != scriptLoaded && e.kind != libraryDeleted || e.stamp.date > l.forgotten[e.kind.family()]
}

// installLibraries derives the libraries from the ledger. The newest one comes first. A
// library stays dormant while the earlier ones have the name of one of its functions, or
// leave no room. Only changes that did not know of each other cause that. Among inherited
// libraries, the group's own come first. installLibraries returns the number of visited
// functions.
func (p *Set) installLibraries() (visited int) {
	all := slices.DeleteFunc(p.ledger.all(libraryLoaded), func(e *ledgerEntry) bool { return e.library == nil })
	foreign := func(e *ledgerEntry) int {
		if e.stamp == inherited && e.learned {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b *ledgerEntry) int { return cmp.Or(b.stamp.compare(a.stamp), foreign(a)-foreign(b)) })
	p.flushLibraries()
	for _, e := range all {
		visited += len(e.library.Functions)
		if p.admits(e.library) {
			_ = p.addLibrary(e.library, release.SharedPrograms) // admits has made the same checks
		}
	}
	return visited
}

// admits reports whether a library with a new name fits beside the others.
func (p *Set) admits(l *script.Library) bool {
	return p.weight[library]+int64(l.Weight) <= maxWeight(release.SharedPrograms, library) && !slices.ContainsFunc(l.Functions, func(f *script.Function) bool {
		return ordered.Of(p.functions).Has(named[*script.Function]{name: strings.ToLower(f.Name)})
	})
}

// Shared returns the set of a group that begins to share its programs: the present ones enter the ledger.
// It returns p if the ledger is in use already.
func (p *Set) Shared() *Set {
	if p.ledger.number != 0 || p.weight[Loaded]+p.weight[library] == 0 {
		return p
	}
	p = p.clone()
	ordered.Of(p.libraries).Ascend(func(l named[*script.Library]) bool {
		p.ledger.add(ledgerEntry{kind: libraryLoaded, name: l.name, stamp: inherited, library: l.value})
		return true
	})
	ordered.Of(p.ages).AscendGreaterOrEqual(keptScript{kind: Loaded}, func(k keptScript) bool {
		p.ledger.add(ledgerEntry{kind: scriptLoaded, name: k.name, stamp: inherited})
		return true
	})
	return p
}

func loadOf(l *script.Library) ledgerEntry {
	return ledgerEntry{kind: libraryLoaded, name: l.Name, library: l}
}

// repeats reports whether a change has come from another group, and a client now sends it to
// this group for the first time. Cluster clients send each change to every group, and must
// not fail because the cluster was faster.
func (p *Set) repeats(e ledgerEntry) bool {
	old := p.ledger.find(e.kind, e.name)
	return old != nil && old.learned && old.equals(&e)
}

// equals reports whether two entries of one name have the same effect.
func (e *ledgerEntry) equals(other *ledgerEntry) bool {
	return e.kind == other.kind && (e.library == nil || e.library.Source == other.library.Source)
}
