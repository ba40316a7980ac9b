package hash

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// Diff implements [value.Type].
func (Type) Diff(c *effect.Change) bool {
	from, to := fieldsOf(c.Old), fieldsOf(c.Next)
	e := value.NewEdit(c, "HSET", from, to)
	switch large := !draft.Small(from.Form) && !draft.Small(to.Form); {
	case from.isDated() && to.isDated() && !bytes.Equal(from.dates.Stamp(1), to.dates.Stamp(1)):
		return false // equal entries stand for different dates
	case large && (from.isDated() || to.isDated()):
		compareDated(&e, from, to)
	default:
		if !e.Compare() {
			return false
		}
	}
	recordDates(&e)
	e.Remove("HDEL")
	return true
}

// fields implements [value.Named].
type fields struct {
	seq.Seq
	dates dated.Hash // zero without dates
}

func fieldsOf(it keyspace.Item) *fields {
	f := &fields{Seq: value.EntriesOf(it)}
	if f.isDated() {
		f.dates = it.Dates()
	}
	return f
}

func (f *fields) isDated() bool             { return f.Form == dated.Form }
func (f *fields) Entries() *seq.Seq         { return &f.Seq }
func (*fields) Derived(seq.Difference) bool { return false }

func (f *fields) End() int {
	if f.isDated() {
		return f.dates.Fields
	}
	return f.Len()
}

func (f *fields) Element(e seq.Entry) value.Element {
	if f.isDated() {
		name := dated.Name(e)
		return value.Element{Name: name, Value: e.Value, Expiry: f.dates.DateOf(name)}
	}
	return value.Element{Name: draft.NameIn(&f.Seq, e), Value: e.Value}
}

func (*fields) Put(b effect.Batch, e value.Element) effect.Batch {
	b.Add(e.Name, e.Value)
	return b
}

// ownerOf returns the field of a large hash whose value or date has a key.
func (f *fields) ownerOf(key []byte) (name []byte, ok bool) {
	if f.isDated() {
		return dated.Owner(key)
	}
	return key[draft.HashBytes:], true
}

// find looks up a field of a large hash.
func (f *fields) find(name []byte) (_ value.Element, found bool) {
	key := draft.AppendHashed(nil, name)
	if f.isDated() {
		key = dated.FieldKey(key)
	}
	_, text, found := f.Search(key)
	return value.Element{Name: name, Value: text, Expiry: f.dates.DateOf(name)}, found
}

// compareDated is [value.Edit.Compare] for two large hashes, of which one or both have dates. A field
// has several entries there, whose keys depend on the form.
func compareDated(e *value.Edit, from, to *fields) {
	seen := map[string]bool{}
	compare := func(in *fields, key []byte) {
		name, ok := in.ownerOf(key)
		if !ok || seen[string(name)] || !e.Going(2*work.Seek) {
			return
		}
		seen[string(name)] = true
		before, existed := from.find(name)
		if after, exists := to.find(name); exists {
			e.Put(before, after, existed)
		} else {
			e.Removed = append(e.Removed, name)
		}
	}
	seq.Diff(&from.Seq, &to.Seq, e.Going, func(d seq.Difference) {
		if d.InOld {
			compare(from, d.Key)
		}
		if d.InNext {
			compare(to, d.Key)
		}
	})
	e.Puts.Flush()
}

// recordDates records the changed expiries of fields. Neighbours with the same one share a command.
func recordDates(e *value.Edit) {
	var run effect.Batch
	for i, field := range e.Dates {
		if i == 0 || field.Expiry != e.Dates[i-1].Expiry {
			run.Flush()
			run = e.Batch("HPERSIST", []byte("FIELDS"))
			if field.Expiry != 0 {
				run = e.Batch("HPEXPIREAT", effect.Decimal(min(e.Date(field.Expiry), rdb.MaxFieldDate)), []byte("FIELDS"))
			}
			run.Counted = true
			e.Use(rdb.FieldDates, e.Describe)
		}
		run.Add(field.Name)
	}
	run.Flush()
}
