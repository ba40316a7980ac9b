package keyspace

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/kv/internal/work"
)

// Loader gives cold items their values.
type Loader interface {
	// Load returns a cold item with its value, or an error of [cold.Await]. It changes neither the keys nor the reader's budget.
	Load(it Item, b *work.Budget) (Item, error)
	// Charges reports whether work pays for values that may spill.
	Charges() bool
}

// Values is the loader of a space.
type Values interface {
	Loader
	// Forget reports that a cold item has left the space, unless an undo follows.
	Forget(Item)
	// Relocate lets move replace the cached value of a cold item by an equal one, if there is one.
	Relocate(stub Item, move func(Item) Item)
	// Files returns the files of all present stubs.
	Files() Files
	// Lend keeps these files readable for another goroutine.
	Lend() Loan
}

// Loan ends the use of some files. It may be nil. A reader that never ends its loan leaves the files to the garbage collector.
type Loan func()

// End ends the loan. The reader must not load another value.
func (l Loan) End() {
	if l != nil {
		l()
	}
}

// Lend keeps the result of [Space.Files] readable for another goroutine.
func (s *Space) Lend() Loan {
	if s.Values == nil {
		return nil
	}
	return s.Values.Lend()
}

// UseValues connects a new space with its loader.
func (s *Space) UseValues(v Values) {
	s.Values = v
	for i := range s.DBs {
		s.DBs[i].Loader = v
	}
}

// Files returns the files of all present stubs, for any goroutine.
func (s *Space) Files() Files {
	if s.Values == nil {
		return nil
	}
	return s.Values.Files()
}

// Load returns any item of the database with its value. An error also ends the budget, so a command stops at its next step,
// and is undone. A reader outside a command must decide what the error means to it.
func (db *Database) Load(it Item, b *work.Budget) (Item, error) {
	if !it.Cold() {
		return it, nil
	}
	whole, err := db.Loader.Load(it, b)
	switch {
	case err == nil:
	case !errors.Is(err, cold.ErrLater):
		b.Lack(err, DamageReply(err))
	case !b.Overdrawn():
		b.Lack(err, "TRYAGAIN a value is not in memory") // no client sees it, because the query runs again
	}
	return whole, err
}

// Files is the loader of views. It reads on the caller's goroutine, and has no cache.
type Files cold.Table

// Fetch returns the read for a cold item.
func (t Files) Fetch(it Item) *cold.Fetch {
	ref := it.Stub().Ref()
	return &cold.Fetch{Name: it.Name(), Ref: ref, File: t[ref.File]}
}

// Name identifies the value of a cold item on all members.
func (it Item) Name() cold.Name {
	ref := it.Stub().Ref()
	return cold.Name{Key: it.Key(), Slot: it.Changed(), Length: ref.Length, Sum: ref.Sum}
}

// Holds reports whether the files have a place.
func (t Files) Holds(ref cold.Ref) bool {
	f := t[ref.File]
	return f != nil && int64(ref.Offset)+int64(ref.Length) <= f.Info().Size
}

// Whole returns any item with its value.
func (t Files) Whole(it Item) (Item, error) {
	if !it.Cold() {
		return it, nil
	}
	f := t.Fetch(it)
	f.Run()
	if f.Err != nil {
		return Item{}, f.Err
	}
	return it.WithValue(f.Value), nil
}

// Load implements [Loader].
func (t Files) Load(it Item, _ *work.Budget) (Item, error) { return t.Whole(it) }

// Charges implements [Loader].
func (Files) Charges() bool { return false }

// Repairing is the loader of a view whose member can get copies of damaged values.
type Repairing struct {
	Files
	Repair func(*cold.Fetch) []byte // returns a checked copy, or nil
}

// Load implements [Loader].
func (r *Repairing) Load(it Item, _ *work.Budget) (Item, error) {
	whole, err := r.Whole(it)
	if err == nil {
		return whole, nil
	}
	if value := r.Repair(r.Fetch(it)); value != nil {
		return it.WithValue(value), nil
	}
	return Item{}, err
}

// DamageReply returns the error reply for a value that cannot be read.
func DamageReply(err error) string {
	return "IOERR " + err.Error() + ": if no member has it intact, SET or DEL the key (after FT.DROPINDEX, if an index has it), " +
		"or restore a backup; diskvctl status lists such keys, and what to do for a long list"
}

// The limits of the reads that an [Ahead] has begun.
const (
	aheadItems = 32
	aheadBytes = 1 << 20
)

// Ahead passes a series of items on with their values. Neighbouring keys lie anywhere in the files, so it lets the
// disk work on several reads at once.
type Ahead struct {
	Files Files
	Visit func(it Item) bool
	Err   error // of the read that has ended the series

	waiting []Item
	bytes   int
	ended   bool
}

// Add takes the next item, and reports whether the series goes on.
func (a *Ahead) Add(it Item) bool {
	a.waiting = append(a.waiting, it)
	if it.Cold() {
		ref := it.Stub().Ref()
		a.Files[ref.File].ReadAhead(int64(ref.Offset), int64(ref.Length))
		a.bytes += int(ref.Length)
	}
	if a.bytes == 0 || a.bytes >= aheadBytes || len(a.waiting) == aheadItems {
		return a.Flush()
	}
	return true
}

// Flush visits the remaining items, and reports whether the series goes on.
func (a *Ahead) Flush() bool {
	for _, it := range a.waiting {
		if a.ended {
			break
		}
		it, a.Err = a.Files.Whole(it)
		a.ended = a.Err != nil || !a.Visit(it)
	}
	a.waiting = a.waiting[:0]
	a.bytes = 0
	return !a.ended
}

// Read is [ShardData.Read] for items with their values.
func (t Files) Read(d *ShardData, visit func(it Item) bool) (more bool, err error) {
	if len(t) == 0 {
		return d.Read(visit), nil
	}
	a := Ahead{Files: t, Visit: visit}
	d.Read(a.Add)
	more = a.Flush()
	return more, a.Err
}
