package spill

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// ErrNoDisk reports a snapshot with stubs, for a reader without their files.
var ErrNoDisk = errors.New("the snapshot keeps values in the value files of its member: use the whole data directory, or a backup")

var errNoFiles = errors.New("the values need new value files")

// Restore accompanies the restore of a store. It opens the files of a member's snapshot. Any other image has whole
// values, and may be far larger than the memory. Restore then spills them as they arrive.
type Restore struct {
	NoFiles bool                     // it fails where it would write a file
	Omits   func(keyspace.Item) bool // selects the items that stay out of the store; nil: none

	values   *Values
	out      output
	hasFiles bool
	kept     int64 // the bytes of values that stay in memory
	err      error
}

// BeginRestore returns the restore of an empty store.
func (v *Values) BeginRestore() *Restore {
	r := &Restore{values: v, out: output{disk: v.config.Disk, limit: v.config.FileBytes, number: 1}}
	if omit := v.config.Omit; omit != nil {
		r.Omits = func(it keyspace.Item) bool { return it.Cold() && omit(v.files.table.Fetch(it)) }
	}
	return r
}

// Open opens the files that the snapshot names.
func (r *Restore) Open(list []cold.Listed) {
	r.hasFiles = true
	var all []added
	all, r.err = open(r.values.config.Disk, list)
	r.values.files.add(all...)
}

// open returns the files up to the first error.
func open(disk cold.Disk, list []cold.Listed) (all []added, _ error) {
	if disk == nil {
		return nil, ErrNoDisk
	}
	for _, l := range list {
		file, err := disk.Open(l.FileInfo)
		if err != nil {
			return all, err
		}
		all = append(all, added{l.Number, file, l.Size})
	}
	return all, nil
}

// OpenFiles opens the files of a snapshot for a tool. It does not protect them from their removal.
func OpenFiles(disk cold.Disk, list []cold.Listed) (keyspace.Files, error) {
	all, err := open(disk, list)
	table := keyspace.Files{}
	for _, a := range all {
		table[a.number] = a.file
		a.file.Release()
	}
	return table, err
}

// Holds reports whether the snapshot has named the file of a place.
func (r *Restore) Holds(ref cold.Ref) bool { return r.hasFiles && r.values.files.table.Holds(ref) }

// Omit returns [Restore.Omits].
func (r *Restore) Omit() func(keyspace.Item) bool { return r.Omits }

// Spills reports whether [Restore.Spill] may return another item now.
func (r *Restore) Spills() bool { return r.values.wantsShelf() || r.writesFiles() }

func (r *Restore) writesFiles() bool {
	return !r.hasFiles && r.err == nil && r.out.disk != nil && r.values.config.Memory != 0 && r.values.enabled()
}

// Spill returns a whole item as the store should keep it. Nobody may load it before [Restore.Flush].
func (r *Restore) Spill(it keyspace.Item) keyspace.Item {
	v := r.values
	if stub, ok := v.shelve(it); ok {
		return stub
	}
	if !r.writesFiles() || !it.MaySpill() {
		return it
	}
	if r.kept < min(v.config.MinData, v.config.Memory/4) {
		r.kept += int64(it.ValueLen())
		return it
	}
	if r.NoFiles {
		r.err = errNoFiles
		return it
	}
	var ref cold.Ref
	ref, r.err = r.out.append(r.out.encode(it))
	if r.err != nil {
		return it
	}
	if r.out.full() {
		r.Flush()
	}
	return it.WithStub(new(it.StubAt(ref)))
}

// Flush completes the last file.
func (r *Restore) Flush() {
	if r.err != nil {
		return
	}
	var a *added
	a, r.err = r.out.finish()
	if a != nil {
		r.values.files.add(*a)
	}
}

// Err returns the first error of the disk. It says nothing about the image.
func (r *Restore) Err() error { return r.err }

// Abort releases all files after a failure.
func (r *Restore) Abort() {
	r.out.abort()
	r.values.Close()
}

// LoadIndexes runs load as a logged step, because an index without one of its documents would differ from the others.
// With [cold.Config.LateIndexes] it leaves that to [Values.Complete].
func (r *Restore) LoadIndexes(load func()) {
	r.values.late = load
	if !r.values.config.LateIndexes {
		r.values.Complete()
	}
}

// Incomplete implements [cold.Machine].
func (v *Values) Incomplete() bool { return v.late != nil }

// Complete implements [cold.Machine].
func (v *Values) Complete() {
	outer := v.Begin(Logged)
	v.late()
	v.late = nil
	v.Resume(outer)
}
