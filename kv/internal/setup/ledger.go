// Package setup has the users and the settings of a group, their commands, and the changes that the groups of a cluster share.
//
// Any group accepts an edit, and no two groups agree on anything. Without an exchange, a deleted user
// would keep working at all groups but one. So each group keeps the last change of each user and setting
// in a [Ledger], and copies the entries of the others. The changes of one name have a total order, so
// groups with the same entries have the same setup, in whatever order they learned them.
package setup

import (
	"cmp"
	"slices"
	"strings"

	"diskv/shard"
)

// Kind tells users from settings. Images and the log have these numbers.
type Kind uint8

// The kinds.
const (
	User Kind = iota
	Setting
	kinds
)

// Change gives a user or a setting its whole value. Dates are ms since the Unix epoch, but later than
// every date that the group knew.
type Change struct {
	Kind  Kind
	Name  string
	Value string // the text of a setting, or the definition of a user; empty for a deleted user

	// Deleted and Revoked are the dates of the last deletion and the last revocation that the change
	// includes; 0: none. They rank before Date, so that an edit at a group that has missed them
	// brings back no rights.
	Deleted, Revoked int64
	Date             int64
	Group            shard.GroupID // that has made it
}

// Deletes reports whether the change deletes a user.
func (c *Change) Deletes() bool { return c.Kind == User && c.Value == "" }

func (c *Change) follows(other *Change) bool {
	return cmp.Or(cmp.Compare(c.Deleted, other.Deleted), cmp.Compare(c.Revoked, other.Revoked),
		cmp.Compare(c.Date, other.Date), cmp.Compare(c.Group, other.Group)) > 0
}

// entry is a change in a ledger. It is immutable.
type entry struct {
	Change
	number uint64 // position among the changes that this group has made or learned
}

// MaxDeletions is the number of deleted users that a ledger remembers. It belongs to the log format.
const MaxDeletions = 4096

// Ledger holds the last change of each name. The zero value is empty. A copy is independent, because no
// method changes the entries in place.
type Ledger struct {
	entries []*entry // by kind and name
	version uint64   // number of the last entry
	clock   int64    // the latest date so far
	// forgotten is the date of the latest deletion that was dropped for lack of room. The ledger takes no
	// unknown user from before it, which may be the deleted one.
	forgotten int64
	bytes     int64 // of the entries in an image
}

// Version returns the number of changes that the group has made or learned.
func (l *Ledger) Version() uint64 { return l.version }

// Len returns the number of entries.
func (l *Ledger) Len() int { return len(l.entries) }

func (l *Ledger) search(kind Kind, name string) (int, bool) {
	return slices.BinarySearchFunc(l.entries, name, func(e *entry, name string) int {
		return cmp.Or(cmp.Compare(e.Kind, kind), strings.Compare(e.Name, name))
	})
}

// Find returns the last change of a name.
func (l *Ledger) Find(kind Kind, name string) (c Change, ok bool) {
	if i, ok := l.search(kind, name); ok {
		return l.entries[i].Change, true
	}
	return Change{}, false
}

// Lacks reports whether a change of another group would change the ledger.
func (l *Ledger) Lacks(c *Change) bool {
	if own, ok := l.Find(c.Kind, c.Name); ok {
		return c.follows(&own)
	}
	return c.Kind == Setting || c.Date > l.forgotten
}

// Edit is a change that a client has sent to this group.
type Edit struct {
	Kind        Kind
	Name, Value string // as in a Change
	Creates     bool   // the group has not had the user
	Revokes     bool   // it may take something from the user
}

// Record adds the edits of one command, which a group has executed at a date.
func (l *Ledger) Record(group shard.GroupID, date int64, edits []Edit) {
	date = min(max(date, l.clock+1), maxDate)
	changes := make([]Change, len(edits))
	for i, e := range edits {
		last, known := l.Find(e.Kind, e.Name)
		c := Change{Kind: e.Kind, Name: e.Name, Value: e.Value, Deleted: last.Deleted, Revoked: last.Revoked, Date: date, Group: group}
		if c.Deletes() {
			c.Deleted = date
		} else if e.Creates && !known {
			c.Deleted = l.forgotten // another group may still remember a deletion
		}
		if e.Revokes {
			c.Revoked = date
		}
		changes[i] = c
	}
	l.Add(changes)
}

// Add makes changes the last ones of their names.
func (l *Ledger) Add(changes []Change) {
	l.entries = slices.Clone(l.entries)
	for _, c := range changes {
		l.version++
		l.put(&entry{c, l.version})
	}
	l.trim()
}

// put changes the entries in place.
func (l *Ledger) put(e *entry) {
	if i, ok := l.search(e.Kind, e.Name); ok {
		l.bytes -= l.entries[i].size()
		l.entries[i] = e
	} else {
		l.entries = slices.Insert(l.entries, i, e)
	}
	l.bytes, l.clock = l.bytes+e.size(), max(l.clock, e.Date)
}

// trim forgets the oldest deletions above the limit, in place.
func (l *Ledger) trim() {
	deletions := slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return !e.Deletes() })
	if len(deletions) <= MaxDeletions {
		return
	}
	slices.SortStableFunc(deletions, func(a, b *entry) int { return cmp.Compare(a.Date, b.Date) })
	dropped := make(map[*entry]bool)
	for _, e := range deletions[:len(deletions)-MaxDeletions] {
		dropped[e], l.bytes, l.forgotten = true, l.bytes-e.size(), max(l.forgotten, e.Date)
	}
	l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool { return dropped[e] })
}

// After returns the encoding of the first changes after a version, up to about a number of bytes. last is
// the version that they reach.
func (l *Ledger) After(version uint64, bytes int) (encoded []byte, last uint64, more bool) {
	later := slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return e.number <= version })
	slices.SortFunc(later, func(a, b *entry) int { return cmp.Compare(a.number, b.number) })
	for _, e := range later {
		if len(encoded) >= bytes {
			return encoded, e.number - 1, true
		}
		encoded = e.Append(encoded)
	}
	return encoded, l.version, false
}
