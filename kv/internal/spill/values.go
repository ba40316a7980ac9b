// Package spill is the store's side of values on disk; see package cold.
//
// A read never changes the B-tree: loaded items live in a cache, so reads cause no writes to the disk and clone no shard. A write
// stores an ordinary item. A job on a view later moves such items into files, and replaces those that have not changed by stubs. The
// same walk counts the live bytes of each file, so FLUSHALL, an undo or a shard move needs no bookkeeping.
//
// A memory-mapped file would be faster for cached pages. But Go's garbage collector waits for a thread that is in a page fault, so one
// slow read would stop the heartbeats. A storage engine such as Pebble would repeat the index of the keys, and bring its own checkpoints
// and goroutines, which the simulation cannot drive.
//
// Less than 32 MiB of data never spills, which keeps the lab's limits on disk use.
package spill

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// Host is the store around [Values].
type Host interface {
	// Enabled returns the setting values-on-disk.
	Enabled() bool
	// HasStubs reports whether the feature level allows stubs.
	HasStubs() bool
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
	// ByDatabase yields the items with a key that clients see, each with the number of its database.
	ByDatabase(key []byte) iter.Seq2[int, keyspace.Item]
	// Declared yields the items that an encoded command names and is likely to load. nil stands for the running command.
	// It yields a sealed list only if the command is likely to open its blocks.
	Declared(command []byte) iter.Seq[keyspace.Item]
	// HoldBack is [cold.Machine.HoldBack].
	HoldBack(command []byte) (reply []byte)
	// Indexed reports whether there is a search index, or the unfinished drop of one.
	Indexed() bool
	// Upkeep yields the items that the next slot is likely to load beside its commands.
	Upkeep(logTime int64, commands int) iter.Seq[keyspace.Item]
	// MayDrop reports whether the unfinished drop of an index may delete a key.
	MayDrop(key []byte) bool
	// Lookups returns the totals of the values that commands have opened, and of those that views have read from files.
	Lookups() (opened, fetched int64)
	// Rerun returns the computation of values on a scratch store, in a member with some memory for its data.
	Rerun(memory int64) cold.Computation
	// Ruin marks the state as useless.
	Ruin()
}

// Values holds the files and the cache of a store. It implements [cold.Machine] and [keyspace.Values].
type Values struct {
	host       Host
	config     cold.Config
	files      files
	cache      cache
	await      cold.Await // nil: the owner reads
	job        *job       // nil: none is under way
	reader     reader
	cleaning   cleaning
	totals     cold.Stats
	positions  positions
	nearBlocks map[keyspace.Item][]keyspace.Item // see missingBlocks
	late       func()                            // the rest of the restore; see [Restore.LoadIndexes]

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
	v.files.smallBelow = c.FileBytes / smallShare
}

// Attached implements [cold.Machine].
func (v *Values) Attached() cold.Config { return v.config }

// Close releases all files, because the store has dropped its keys.
func (v *Values) Close() {
	v.files.release(v.files.numbers)
	v.cache = cache{}
	v.nearBlocks = nil
	v.config.Disk = nil
	v.job = nil
}

// LimitMemory implements [cold.Machine].
func (v *Values) LimitMemory(bytes int64) { v.config.Memory = bytes }

// Active implements [cold.Machine].
func (v *Values) Active() bool { return len(v.files.numbers) > 0 || v.job != nil || v.enabled() }

// Charges implements [keyspace.Loader].
func (v *Values) Charges() bool { return v.host.Enabled() }

// Files implements [keyspace.Values].
func (v *Values) Files() keyspace.Files { return v.files.table }

// OnMiss implements [cold.Machine].
func (v *Values) OnMiss(await cold.Await) {
	v.await = await
	v.config.Starts = false
}

// Lend implements [keyspace.Values].
func (v *Values) Lend() keyspace.Loan {
	if lender, ok := v.config.Disk.(cold.Lender); ok && len(v.files.numbers) > 0 {
		return lender.Lend()
	}
	return nil
}

// Forget implements [keyspace.Values].
func (v *Values) Forget(it keyspace.Item) { v.cache.forget(it.Stub().Ref()) }

// Relocate implements [keyspace.Values].
func (v *Values) Relocate(stub keyspace.Item, move func(keyspace.Item) keyspace.Item) {
	if e := v.cache.entries[addressOf(stub.Stub().Ref())]; e != nil && e.value == nil {
		e.item = move(e.item)
	}
}

// Needs implements [cold.Machine].
func (v *Values) Needs(dst []*cold.Fetch, command []byte, limit int) []*cold.Fetch {
	if len(v.files.numbers) == 0 || len(command) == 0 {
		return dst
	}
	return v.appendMissing(dst, v.needed(v.host.Declared(command)), limit)
}

// HoldBack implements [cold.Machine].
func (v *Values) HoldBack(command []byte) []byte { return v.host.HoldBack(command) }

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
		cached := v.cache.expect(ref)
		if cached || slices.ContainsFunc(recent, func(f *cold.Fetch) bool { return f.Ref == ref }) {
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
		if it.IsSealed() {
			it = v.positions.find(it, name)
		}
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

// Database implements [cold.Machine].
func (v *Values) Database(name cold.Name) int {
	for db, it := range v.host.ByDatabase(name.Key) {
		if it.IsSealed() {
			it = v.positions.find(it, name)
		}
		if it.Cold() && it.Changed() == name.Slot && v.files.table.Fetch(it).Sum == name.Sum {
			return db
		}
	}
	return 0
}
