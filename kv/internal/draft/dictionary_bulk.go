package draft

import (
	"encoding/binary"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// manyEdits is the number of edits of a large collection from which a batch is faster than
// single edits. It belongs to the log format.
const manyEdits = 8

// Names is a batch of fields with their values, or of members.
type Names struct {
	batch *Batch
	key   []byte // scratch
}

// NewNames returns an empty batch for a dictionary.
func NewNames(c *command.Call) *Names { return &Names{batch: NewBatch(c)} }

// Add adds copies of a name and its value. It returns false if the command must stop.
func (n *Names) Add(name, value []byte) bool {
	n.key = appendHashed(n.batch.c, n.key[:0], name)
	return n.batch.Add(n.key, value)
}

// PutNames puts the names of a batch, and gives the dictionary the hashed form. A repeated name
// has its last value.
func (d *Dictionary) PutNames(names *Names) {
	d.putNames(names, func(value []byte) []byte { return value })
}

// putNames is PutNames with a function that finds a value from the one in the batch.
func (d *Dictionary) putNames(names *Names, valueOf func([]byte) []byte) {
	c, kind, changed := d.C, d.Kind, d.Changed
	d.enlarge()
	d.Changed = changed // another form is no change
	d.merge(names.batch, func(edit seq.Entry, _ []byte, found bool) ([]byte, seq.Action) {
		if kind == keyspace.TypeHash {
			edit.Value = valueOf(edit.Value)
		} else if found {
			return nil, seq.Keep
		}
		checkSize(c, edit.Size())
		return edit.Value, seq.Put
	})
}

// putMany puts members, or fields with their values. The batch has the positions of the
// values, which saves a copy of them.
func (d *Dictionary) putMany(args [][]byte) {
	names := NewNames(d.C)
	var position [4]byte
	for i := 0; i < len(args) && d.C.Going(); i++ {
		if d.Kind == keyspace.TypeSet {
			names.Add(args[i], nil)
			continue
		}
		binary.LittleEndian.PutUint32(position[:], uint32(i+1))
		names.Add(args[i], position[:])
		i++
	}
	d.putNames(names, func(position []byte) []byte { return args[binary.LittleEndian.Uint32(position)] })
}

// RemoveAll removes names, and returns the number of those that existed.
func (d *Dictionary) RemoveAll(names [][]byte) int {
	before := d.Len()
	if !MayBatch(d.C) || !d.Hashed() || len(names) < manyEdits {
		for i := 0; i < len(names) && d.C.Going(); i++ {
			d.Remove(names[i])
		}
		return before - d.Len()
	}
	edits := NewNames(d.C)
	for i := 0; i < len(names) && d.C.Going(); i++ {
		edits.Add(names[i], nil)
	}
	d.merge(edits.batch, removeKey)
	return before - d.Len()
}

// settle gives a hashed set the small form if its members fit.
func (d *Dictionary) settle() {
	if !d.fitsSmall(d.Len(), d.Entries.Bytes()-HashBytes*d.Len()) {
		return
	}
	members := make([]seq.Entry, 0, d.Len())
	for member := range d.All() {
		members = append(members, seq.Entry{Key: member})
	}
	d.Entries = seq.Seq{}
	d.Fill(members)
}
