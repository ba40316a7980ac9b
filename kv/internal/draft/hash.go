package draft

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Hash is a command's draft of a hash whose fields may have dates. It hides the fields that have
// expired and are not removed yet.
//
// Without dates it passes each call to its dictionary. With dates it collects the changes of
// fields, and edits the entries only in Save.
type Hash struct {
	stored Dictionary
	*overlay
	named [][]byte // see Name
}

// overlay is the part of a draft that only dates need.
type overlay struct {
	dates  dated.Hash // of stored; zero without dates
	lapsed int        // stored fields that have expired

	changes []fieldChange
	byName  map[string]int // index of changes, if there are many
	grown   int            // live fields, by the changes
}

// noOverlay never changes. All drafts without dates share it.
var noOverlay = new(overlay)

// Field is the state of a field.
type Field struct {
	Value []byte
	Date  int64 // ms of log time; 0: never
	Found bool
}

// fieldChange is a field as the command has left it.
type fieldChange struct {
	Field
	name    []byte
	stamp   []byte // of the stored date; nil: none
	written bool   // the value is not the stored one
	lapsed  bool   // the stored field had expired
}

const (
	// changeBytes is the working memory of a change, with its entry in the index.
	changeBytes = 192
	// maxUnindexed is the largest number of changes that a look-up compares one by one.
	maxUnindexed = 16
)

// OpenHash is [Open] for a hash.
func OpenHash(c *command.Call, key []byte) (h Hash) {
	h.stored.Collection = Open(c, key, keyspace.TypeHash)
	h.readDates()
	return h
}

// AsHash returns the hash in an opened collection.
func AsHash(v Collection) (h Hash) {
	h.stored.Collection = v
	h.readDates()
	return h
}

func (h *Hash) readDates() {
	d := &h.stored
	if d.Entries.Form != dated.Form {
		h.overlay = noOverlay
		return
	}
	d.C.Spend(d.SeekWork())
	h.overlay = &overlay{dates: dated.Read(d.Entries)}
	if !d.C.Alive(dated.First(&d.Entries)) {
		h.lapsed, _ = h.dates.Expired(d.C.Now)
	}
}

// HasDates reports whether the stored hash has dates.
func (h *Hash) HasDates() bool { return h.dates.Dates > 0 }

// direct reports whether the dictionary is the whole draft.
func (h *Hash) direct() bool { return h.overlay == noOverlay }

// InPlace is [Collection.InPlace]. A hash with expired fields stays whole for [command.Call.Exists].
func (h *Hash) InPlace() { h.stored.inPlace = h.lapsed == 0 }

// Touch makes Save store the hash and publish its events, even if no field differs.
func (h *Hash) Touch() { h.stored.Changed = true }

// Existed reports whether the key had a hash.
func (h *Hash) Existed() bool { return h.stored.Existed }

// Len returns the number of fields.
func (h *Hash) Len() int {
	if h.HasDates() {
		return h.dates.Fields - h.lapsed + h.grown
	}
	return h.stored.Len() + h.grown
}

// Get returns the value of a field.
func (h *Hash) Get(name []byte) (value []byte, found bool) {
	if h.lapsed == 0 && len(h.changes) == 0 {
		return h.storedValue(name)
	}
	f := h.Field(name)
	return f.Value, f.Found
}

// Has reports whether a field is present.
func (h *Hash) Has(name []byte) bool {
	_, found := h.Get(name)
	return found
}

// Field returns a field with its date.
func (h *Hash) Field(name []byte) Field { return h.present(name).Field }

func (h *Hash) present(name []byte) fieldChange {
	if f := h.changeOf(name); f != nil {
		return *f
	}
	return h.storedField(name)
}

// DateOf returns the stored date of a field, or 0.
func (h *Hash) DateOf(name []byte) int64 { return h.dates.Date(h.storedStamp(name)) }

func (h *Hash) storedValue(name []byte) (value []byte, found bool) {
	if !h.HasDates() {
		return h.stored.Get(name)
	}
	_, value, found = h.stored.Search(dated.FieldKey(appendHashed(h.stored.C, nil, name)))
	return value, found
}

func (h *Hash) storedStamp(name []byte) []byte {
	if !h.HasDates() {
		return nil
	}
	_, stamp, _ := h.stored.Search(dated.NameKey(name))
	return stamp
}

// storedField returns a change that leaves a live field as it is, and removes an expired one.
func (h *Hash) storedField(name []byte) fieldChange {
	f := fieldChange{name: name}
	f.Value, f.Found = h.storedValue(name)
	if f.Found {
		f.stamp = h.storedStamp(name)
		f.Date = h.dates.Date(f.stamp)
	}
	if !h.stored.C.Alive(f.Date) {
		f.Field, f.lapsed = Field{}, true
	}
	return f
}

// changeOf returns the change of a field, or nil.
func (h *Hash) changeOf(name []byte) *fieldChange {
	if h.byName != nil {
		if i, ok := h.byName[string(name)]; ok {
			return &h.changes[i]
		}
		return nil
	}
	for i := range h.changes {
		if bytes.Equal(h.changes[i].name, name) {
			return &h.changes[i]
		}
	}
	return nil
}

// Update shows a field to decide, which gives it a date or removes it. An absent field stays absent.
func (h *Hash) Update(name []byte, decide func(f Field) (date int64, keep bool)) {
	f := h.present(name)
	switch date, keep := decide(f.Field); {
	case !f.Found, keep && date == f.Date:
	case keep:
		f.Date = date
		h.change(f, 0)
	case h.direct():
		h.stored.Remove(name) // a small hash stays small
	default:
		f.Field = Field{}
		h.change(f, -1)
	}
}

// change records the new state of a field, by which the hash grows.
func (h *Hash) change(f fieldChange, grown int) {
	if h.direct() {
		h.overlay = new(overlay)
	}
	h.grown += grown
	if known := h.changeOf(f.name); known != nil {
		*known = f
		return
	}
	c := h.stored.C
	c.Spend(2*work.Entry + len(f.name))
	c.Budget.Hold(changeBytes + len(f.name))
	h.changes = append(h.changes, f)
	if len(h.changes) <= maxUnindexed {
		return
	}
	if h.byName == nil {
		h.byName = map[string]int{}
	}
	for i := len(h.byName); i < len(h.changes); i++ {
		h.byName[string(h.changes[i].name)] = i
	}
}

// KeepDate stands for the present date of a field in [Hash.Put].
const KeepDate = -1

// Put sets the value and the date of a field, and reports whether the field is new.
func (h *Hash) Put(name, value []byte, date int64) (added bool) {
	h.Name(name)
	if h.direct() && date <= 0 {
		return h.stored.Put(name, value)
	}
	f, grown := h.present(name), 0
	if !f.Found {
		grown = 1
	}
	f.Found = true
	f.Value = value
	f.written = true
	if date != KeepDate {
		f.Date = date
	}
	h.change(f, grown)
	return grown > 0
}

// PutAll is Put for pairs of names and values. It returns the number of new fields.
func (h *Hash) PutAll(pairs [][]byte, date int64) int {
	if h.direct() && date <= 0 {
		for i := 0; i < len(pairs) && h.namesFields(); i += 2 {
			h.Name(pairs[i])
		}
		return h.stored.PutAll(pairs)
	}
	before := h.Len()
	for i := 0; i < len(pairs) && h.stored.C.Going(); i += 2 {
		h.Put(pairs[i], pairs[i+1], date)
	}
	return h.Len() - before
}

// Remove removes a field, and returns its last state.
func (h *Hash) Remove(name []byte) (old Field) {
	h.Update(name, func(f Field) (int64, bool) {
		old = f
		return 0, false
	})
	if old.Found {
		h.Name(name)
	}
	return old
}

// RemoveAll removes fields, and returns the number of those that existed.
func (h *Hash) RemoveAll(names [][]byte) int {
	if h.direct() && !h.namesFields() {
		return h.stored.RemoveAll(names)
	}
	before := h.Len()
	for i := 0; i < len(names) && h.stored.C.Going(); i++ {
		h.Remove(names[i])
	}
	return before - h.Len()
}

// Stored returns the stored fields for reading, including the expired ones.
func (h *Hash) Stored() Dictionary {
	d := h.stored
	if h.HasDates() {
		d.convert(h.dates.Undated())
	}
	return d
}

// Expired reports whether a stored field has expired.
func (h *Hash) Expired(name []byte) bool { return h.lapsed > 0 && !h.stored.C.Alive(h.DateOf(name)) }

// Live returns the stored fields for reading, without the expired ones.
func (h *Hash) Live() Dictionary {
	if h.lapsed == 0 {
		return h.Stored()
	}
	return h.withoutExpired(h.Stored())
}

// LiveForOneDraw is Live for a caller that draws one random field. It may have drawn that field
// already, which saves the pass over all expired ones.
func (h *Hash) LiveForOneDraw() Dictionary {
	const tries = 64
	if h.lapsed <= tries {
		return h.Live()
	}
	d := h.Stored()
	chance := d.C.Chance()
	for range tries {
		if e := d.At(chance.IntN(d.Len())); !h.Expired(d.Name(e)) {
			d.Entries = (&seq.Seq{Form: HashedForm}).Splice(0, 0, e)
			return d
		}
	}
	return h.withoutExpired(d)
}

func (o *overlay) withoutExpired(d Dictionary) Dictionary {
	names := NewNames(d.C)
	for name := range o.dates.Earliest(o.lapsed) {
		if !names.Add(name, nil) {
			break
		}
	}
	d.merge(names.batch, removeKey)
	return d
}
