// Package spill is the store's side of values on disk; see package cold.
//
// A read never changes the B-tree: loaded items live in a cache, so reads cause no writes to the disk and clone no shard. A write
// stores an ordinary item. A job on a view later moves such items into files, and replaces those that have not changed by stubs. The
// same walk counts the live bytes of each file, so FLUSHALL, an undo or a shard move needs no bookkeeping.
package spill

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"diskv/internal/cold"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Host is the store around [Values].
type Host interface {
	// Enabled returns the setting values-on-disk.
	Enabled() bool
	// Spillable returns the sums over all keys: served, moving and staged ones.
	Spillable() keyspace.Spillable
	// Memory returns the logical size of the state.
	Memory() int64
	// Bytes returns the size of an image with all values.
	Bytes() int64
	// Shards returns a view of all keys, which any goroutine may range over.
	Shards() iter.Seq[keyspace.Handle]
	// Items yields all items with a key.
	Items(key []byte) iter.Seq[keyspace.Item]
	// Declared yields the items that an encoded command names and is likely to load. nil stands for the running command.
	Declared(command []byte) iter.Seq[keyspace.Item]
	// Indexed reports whether there is a search index, or the unfinished drop of one.
	Indexed() bool
	// Upkeep yields the items that the next slot is likely to load beside its commands.
	Upkeep(logTime int64, commands int) iter.Seq[keyspace.Item]
	// MayDrop reports whether the unfinished drop of an index may delete a key.
	MayDrop(key []byte) bool
	// Running describes the step that needs a value.
	Running() Step
	// Lookups returns the totals of the values that commands have opened, and of those that views have read from files.
	Lookups() (opened, fetched int64)
	// Postpone marks the running query as one that must run again.
	Postpone()
	// Ruin marks the state as useless.
	Ruin()
}

// Step is a kind of work that may need a value.
type Step uint8

// The kinds of steps.
const (
	Logged  Step = iota
	Query        // that must end on the store
	Attempt      // a query that starts again on a view if it overdraws its budget
)

// Values holds the files and the cache of a store. It implements [cold.Machine] and [keyspace.Values].
type Values struct {
	host    Host
	config  cold.Config
	files   files
	cache   cache
	await   cold.Await // nil: the owner reads
	job     *job       // nil: none is under way
	failure error
	totals  cold.Stats

	unspillable int64 // see census
	fetched     int64 // bytes since the last spill began
}

var (
	_ cold.Machine    = (*Values)(nil)
	_ keyspace.Values = (*Values)(nil)
)

// New returns the values of an empty store without a disk.
func New(host Host) *Values { return &Values{host: host} }

// Attach implements [cold.Machine].
func (v *Values) Attach(c cold.Config) {
	c.MinData = cmp.Or(c.MinData, cold.DefaultMinData)
	c.FileBytes = cmp.Or(c.FileBytes, cold.DefaultFileBytes)
	v.config = c
}

// Attached implements [cold.Machine].
func (v *Values) Attached() cold.Config { return v.config }

// Close releases all files, because the store has dropped its keys.
func (v *Values) Close() {
	v.files.release(v.files.numbers)
	v.cache = cache{}
	v.config.Disk = nil
	v.job = nil
}

// LimitMemory implements [cold.Machine].
func (v *Values) LimitMemory(bytes int64) { v.config.Memory = bytes }

// Active implements [cold.Machine].
func (v *Values) Active() bool { return len(v.files.numbers) > 0 || v.job != nil || v.host.Enabled() }

// Charges implements [keyspace.Loader].
func (v *Values) Charges() bool { return v.host.Enabled() }

// Files implements [keyspace.Values].
func (v *Values) Files() keyspace.Files { return v.files.table }

// OnMiss implements [cold.Machine].
func (v *Values) OnMiss(await cold.Await) { v.await = await }

// Failure implements [cold.Machine].
func (v *Values) Failure() error { return v.failure }

// Forget implements [keyspace.Values].
func (v *Values) Forget(it keyspace.Item) { v.cache.forget(it.Stub().Ref()) }

// Load implements [keyspace.Loader].
func (v *Values) Load(it keyspace.Item, b *work.Budget) (keyspace.Item, bool) {
	loaded, ok := v.cache.get(it)
	if ok {
		return loaded, true
	}
	if v.failure != nil {
		b.Abandon(keyspace.DamageReply(v.failure))
		return keyspace.Item{}, false
	}
	f, step := v.files.table.Fetch(it), v.host.Running()
	if step != Logged && b.Overdrawn() {
		return keyspace.Item{}, false
	}
	if v.await == nil {
		return v.read(it, f, step, b)
	}
	all, declared := v.withDeclared(f)
	if step == Attempt && !declared { // such as a search, which would start again for each of its documents
		b.Abandon(work.ErrNotInMemory)
		return keyspace.Item{}, false
	}
	switch v.await(all, step == Logged) {
	case cold.Supplied:
		loaded, ok = v.cache.get(it)
		if !ok {
			panic("spill: an awaited value was not supplied")
		}
	case cold.Later:
		v.host.Postpone()
		b.Abandon(work.ErrNotInMemory)
	case cold.Lost:
		v.lose(f, step, b)
	}
	return loaded, ok
}

// read loads a value on the owner's goroutine.
func (v *Values) read(it keyspace.Item, f *cold.Fetch, step Step, b *work.Budget) (keyspace.Item, bool) {
	f.Run()
	if f.Err != nil {
		v.lose(f, step, b)
		return keyspace.Item{}, false
	}
	v.Supply(f)
	defer v.Release(f)
	return v.cache.get(it)
}

var errAbandoned = errors.New("its read was given up")

// lose ends a step without its value. Other members have run a logged step, so this state can never be right again.
func (v *Values) lose(f *cold.Fetch, step Step, b *work.Budget) {
	err := f.Err
	if err == nil {
		err = &cold.DamageError{Name: f.Name, File: f.File.Info().ID, Offset: int64(f.Ref.Offset), Cause: errAbandoned}
	}
	if step == Logged {
		v.failure = err
		v.host.Ruin()
	}
	b.Abandon(keyspace.DamageReply(err))
}

// aheadBytes bounds the values that are read together with a missing one.
const aheadBytes = 2 << 20

// withDeclared returns a fetch together with those for the following keys of the running command, and whether that names its key.
func (v *Values) withDeclared(f *cold.Fetch) (all []*cold.Fetch, declared bool) {
	following := func(yield func(keyspace.Item) bool) {
		for it := range v.host.Declared(nil) {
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

// Needs implements [cold.Machine].
func (v *Values) Needs(dst []*cold.Fetch, command []byte, limit int) []*cold.Fetch {
	if len(v.files.numbers) == 0 || len(command) == 0 {
		return dst
	}
	return v.appendMissing(dst, v.host.Declared(command), limit)
}

// HasUpkeep implements [cold.Machine].
func (v *Values) HasUpkeep() bool { return len(v.files.numbers) > 0 && v.host.Indexed() }

// UpkeepNeeds implements [cold.Machine].
func (v *Values) UpkeepNeeds(logTime int64, commands, limit int) []*cold.Fetch {
	return v.appendMissing(nil, v.host.Upkeep(logTime, commands), limit)
}

// UpkeepDeletes implements [cold.Machine].
func (v *Values) UpkeepDeletes(key []byte) bool { return v.host.MayDrop(key) }

func (v *Values) appendMissing(dst []*cold.Fetch, items iter.Seq[keyspace.Item], limit int) []*cold.Fetch {
	const repeatsWithin = 16 // such as the commands of a transaction on one key
	first := len(dst)
	for it := range items {
		if limit <= 0 {
			break
		}
		if !it.Cold() {
			continue
		}
		ref := it.Stub().Ref()
		recent := dst[max(first, len(dst)-repeatsWithin):]
		if v.cache.expect(ref) || slices.ContainsFunc(recent, func(f *cold.Fetch) bool { return f.Ref == ref }) {
			continue
		}
		dst = append(dst, v.files.table.Fetch(it))
		limit -= int(ref.Length) + entryBytes
	}
	return dst
}

// Supply implements [cold.Machine].
func (v *Values) Supply(f *cold.Fetch) {
	value := f.Value
	f.Value = nil
	if v.files.table[f.Ref.File] != f.File { // of an earlier machine, whose numbers mean other files
		return
	}
	v.totals.ColdReads++
	v.fetched += int64(f.Length)
	v.cache.pin(f, value)
	v.trim()
}

// Release implements [cold.Machine].
func (v *Values) Release(f *cold.Fetch) { v.cache.unpin(f) }

// Find implements [cold.Machine].
func (v *Values) Find(name cold.Name) *cold.Fetch {
	for it := range v.host.Items(name.Key) {
		if it.Changed() != name.Slot || it.ValueLen() != int(name.Length) || name.Length > cold.MaxValue {
			continue
		}
		if !it.Cold() {
			if value := it.AppendValue(nil); name.Matches(value) {
				return &cold.Fetch{Name: name, Value: value}
			}
			continue
		}
		f := v.files.table.Fetch(it)
		if f.Sum != name.Sum {
			continue
		}
		if loaded, ok := v.cache.get(it); ok {
			f.Value = loaded.AppendValue(nil)
		}
		return f
	}
	return nil
}
