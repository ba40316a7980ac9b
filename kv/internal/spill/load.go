package spill

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Waiting for a value pauses the replica's coroutine, which only code on that coroutine can do. Other code reads values too,
// such as a leader that looks at the key of a blocked client. So the store names each step that may wait, and any other reader gets
// [cold.ErrLater]. So no new reader can stop the member by waiting. One that opens an item without loading it panics, which
// make test-cold shows.

// Step is the kind of work that is reading values.
type Step uint8

// The kinds of steps.
const (
	Outside Step = iota // sees only the values in memory
	Logged              // must get every value, because the other members do
	Query               // ends, and runs again on the store
	Attempt             // is a query that starts again on a view, if it needs a key that it does not name
)

// reader describes the running step.
type reader struct {
	step      Step
	postponed bool  // the replica holds the last query
	failure   error // of a logged step; it never ends
}

// Begin starts a step. The caller passes the result to [Values.Resume] at its end.
func (v *Values) Begin(step Step) (outer Step) {
	outer = v.reader.step
	v.reader.step = step
	v.reader.postponed = false
	return outer
}

// Suspend interrupts the running step, for a pause or an inspection. The caller passes the result to [Values.Resume].
func (v *Values) Suspend() (running Step) {
	running = v.reader.step
	v.reader.step = Outside
	return running
}

// Resume continues a step.
func (v *Values) Resume(step Step) { v.reader.step = step }

// Postponed implements [cold.Machine].
func (v *Values) Postponed() bool { return v.reader.postponed }

// Failure implements [cold.Machine].
func (v *Values) Failure() error { return v.reader.failure }

// Load implements [keyspace.Loader].
func (v *Values) Load(it keyspace.Item, b *work.Budget) (keyspace.Item, error) {
	if loaded, ok := v.cache.get(it); ok {
		return loaded, nil
	}
	if v.reader.failure != nil {
		return keyspace.Item{}, v.reader.failure
	}
	logged := v.reader.step == Logged
	if !logged && (b.Overdrawn() || v.reader.postponed) { // the index follows a deletion with a budget of its own
		return keyspace.Item{}, cold.ErrLater
	}
	f := v.files.table.Fetch(it)
	var err error
	if v.await == nil {
		err = v.read(f)
		defer v.Release(f)
	} else {
		err = v.wait(f)
	}
	if err != nil && logged { // other members have run the step, so this state can never be right again
		v.reader.failure = err
		v.host.Ruin()
	}
	if err != nil {
		return keyspace.Item{}, err
	}
	loaded, ok := v.cache.get(it)
	if !ok {
		panic("spill: an awaited value was not supplied")
	}
	return loaded, nil
}

// read supplies a value on the owner's goroutine.
func (v *Values) read(f *cold.Fetch) error {
	f.Run()
	if f.Err == nil {
		v.Supply(f)
	}
	return f.Err
}

// wait asks the replica for a value, if the running step may do so.
func (v *Values) wait(f *cold.Fetch) error {
	if v.reader.step == Outside {
		return cold.ErrLater
	}
	all, declared := v.withDeclared(f)
	if v.reader.step == Attempt && !declared { // such as a search, which would start again for each of its documents
		return cold.ErrLater
	}
	step := v.Suspend()
	err := v.await(all, step == Logged)
	v.Resume(step)
	v.reader.postponed = errors.Is(err, cold.ErrLater)
	return err
}

// aheadBytes bounds the values that are read together with a missing one.
const aheadBytes = 2 << 20

// withDeclared returns a fetch together with those for the following keys of the running command, and whether that names its key.
func (v *Values) withDeclared(f *cold.Fetch) (all []*cold.Fetch, declared bool) {
	following := func(yield func(keyspace.Item) bool) {
		for it := range v.needed(v.host.Declared(nil)) {
			if it.Cold() && it.Stub().Ref() == f.Ref {
				declared = true
			} else if declared && !yield(it) {
				return
			}
		}
	}
	all = v.appendMissing([]*cold.Fetch{f}, following, aheadBytes)
	return all, declared
}
