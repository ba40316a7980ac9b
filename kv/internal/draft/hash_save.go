package draft

import (
	"bytes"
	"encoding/binary"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/keyspace"
)

// copyWork is the work for each byte of the fields that a conversion between forms copies.
const copyWork = 16

// Save is [Collection.Save]. The draft is useless afterwards.
func (h *Hash) Save(events ...string) {
	if len(h.changes) > 0 && h.stored.C.Going() {
		h.reportExpired()
		h.applyChanges()
	}
	for i := 0; i < len(events) && len(h.named) > 0; i++ {
		h.stored.C.NotifyFields(events[i], h.stored.Key, h.named)
	}
	h.stored.Save(events...)
}

func (h *Hash) namesFields() bool { return h.stored.C.Settings.Events.NameFields() }

// Name adds a field to the events of Save. Put and Remove do that themselves.
func (h *Hash) Name(field []byte) {
	if h.namesFields() && h.stored.C.Budget.Hold(changeBytes) {
		h.named = append(h.named, field)
	}
}

// reportExpired reports the expired fields that leave with this command: those that it replaces,
// or all of them together with the last live field.
func (h *Hash) reportExpired() {
	c, n := h.stored.C, 0
	for i := range h.changes {
		if h.changes[i].lapsed {
			n++
		}
	}
	if h.Len() == 0 {
		n = h.lapsed
	}
	if n > 0 {
		c.Space.Journal.ExpiredFields += n
		c.Notify(command.EventsOf(keyspace.TypeHash), "hexpired", h.stored.Key)
	}
	switch {
	case n == 0 || !h.namesFields():
	case h.Len() == 0:
		c.NotifyExpiredFields(h.stored.Key, h.dates.Earliest(n))
	default:
		var names [][]byte
		for i := range h.changes {
			if h.changes[i].lapsed {
				names = append(names, h.changes[i].name)
			}
		}
		c.NotifyFields("hexpired", h.stored.Key, names)
	}
}

func (h *Hash) applyChanges() {
	d := &h.stored
	d.Changed = true
	if h.Len() == 0 {
		d.Entries = seq.Seq{}
		return
	}
	if !h.HasDates() {
		d.beginDates()
	}
	rows, dates := newRows(d.C, len(h.changes)), h.dates.Dates
	for i := 0; i < len(h.changes) && d.C.Going(); i++ {
		dates += h.addRows(&rows, &h.changes[i])
	}
	rows.applyTo(&d.Collection)
	if dates == 0 && d.C.Going() {
		left := dated.Read(d.Entries)
		d.convert(left.Undated())
	}
}

// beginDates gives a hash the form with dates. The caller adds the first one.
func (d *Dictionary) beginDates() {
	d.enlarge()
	d.convert(dated.Begin(d.Entries))
}

// convert takes the entries of the hash in another form, and pays for the bytes that were copied for them.
func (d *Dictionary) convert(entries seq.Seq, copied int) {
	d.Entries = entries
	d.C.Spend(d.editWork() + copyWork*copied)
}

// addRows adds the edits for a change, and returns the growth of the number of dates.
func (h *Hash) addRows(rows *rowEdits, f *fieldChange) (grown int) {
	c := h.stored.C
	if f.written || !f.Found {
		rows.add(dated.FieldKey(appendHashed(c, nil, f.name)), f.Value, !f.Found)
	}
	var stamp []byte
	if f.Date != 0 {
		stamp = h.dates.Stamp(f.Date)
	}
	if f.Date == h.dates.Date(f.stamp) || bytes.Equal(stamp, f.stamp) {
		return 0
	}
	rows.add(dated.NameKey(f.name), stamp, stamp == nil)
	if f.stamp != nil {
		rows.add(dated.TimeKey(f.stamp, f.name), nil, true)
		grown--
	}
	if stamp != nil {
		rows.add(dated.TimeKey(stamp, f.name), nil, false)
		c.Space.DatesSet++
		grown++
	}
	return grown
}

// rowEdits collects edits with distinct keys. Many of them go through a batch, which has the
// positions of their values.
type rowEdits struct {
	few      []edit
	batch    *Batch
	values   [][]byte
	position [4]byte // scratch
}

// newRows returns the collector for the rows of n fields.
func newRows(c *command.Call, n int) rowEdits {
	if n < manyEdits {
		return rowEdits{few: make([]edit, 0, 4*n)}
	}
	return rowEdits{batch: NewBatch(c), values: [][]byte{nil}}
}

func (r *rowEdits) add(key, value []byte, remove bool) {
	clear(r.position[:]) // that of the empty value
	switch {
	case r.batch == nil:
		r.few = append(r.few, edit{seq.Entry{Key: key, Value: value}, remove})
		return
	case remove:
		r.batch.Add(key, nil)
		return
	case len(value) > 0:
		binary.LittleEndian.PutUint32(r.position[:], uint32(len(r.values)))
		r.values = append(r.values, value)
	}
	r.batch.Add(key, r.position[:])
}

func (r *rowEdits) applyTo(v *Collection) {
	if r.batch == nil {
		v.apply(r.few)
		return
	}
	c, values := v.C, r.values
	v.merge(r.batch, func(edit seq.Entry, _ []byte, _ bool) ([]byte, seq.Action) {
		if len(edit.Value) == 0 {
			return nil, seq.Remove
		}
		value := values[binary.LittleEndian.Uint32(edit.Value)]
		checkSize(c, seq.SizeOf(len(edit.Key), len(value)))
		return value, seq.Put
	})
}

// Dates is a batch of dates for the fields of a new hash.
type Dates struct{ rows *Batch }

// Add adds the date of a field, in ms of log time. It returns false if the command must stop.
func (b *Dates) Add(c *command.Call, name []byte, date int64) bool {
	if b.rows == nil {
		b.rows = NewBatch(c)
	}
	c.Space.DatesSet++
	stamp := new(dated.Hash).Stamp(date)
	if !b.rows.Add(dated.NameKey(name), stamp) {
		return false
	}
	return b.rows.Add(dated.TimeKey(stamp, name), nil)
}

// PutDates gives dates to a hash without any. Each name in the batch must be a different field of it.
func (d *Dictionary) PutDates(b *Dates) {
	if b.rows != nil && d.C.Going() {
		d.beginDates()
		d.insertSorted(d.Len()-1, b.rows)
	}
}
