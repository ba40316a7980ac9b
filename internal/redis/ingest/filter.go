package ingest

import (
	"cmp"
	"fmt"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
)

// The limits of every diskv.
const (
	maxKey   = 64 << 10
	maxValue = 512 << 20
)

// Options are the limits of the target. Zero means the highest possible one.
type Options struct {
	MaxValue  int // bytes of a string or an element
	Databases int
	// Lacks reports whether the target is below a feature level. It may be nil.
	Lacks func(release.Level) bool
}

func (o Options) lacks(l release.Level) bool { return o.Lacks != nil && o.Lacks(l) }

// Filter finds the records that the target cannot hold. It must see all records in their order.
type Filter struct {
	Options
	key     []byte // the present one
	omitted bool   // the present key
	length  int    // of the present string
}

// Admit reports whether the target can hold a record, and names the data that it cannot. Each
// omitted key gets one note, possibly after some of its parts were admitted.
func (f *Filter) Admit(r *rdb.Record) (admitted bool, notes []Note) {
	switch r.Type {
	case rdb.RecordAux:
		if string(r.Key) == "keydb-subexpire-key" && !f.omitted {
			text := fmt.Sprintf("its member %.100q does not expire any more, because diskv lacks EXPIREMEMBER of KeyDB", r.Text)
			notes = []Note{{DB: r.DB, Key: f.key, Offset: r.Offset, Text: text}}
		}
		return true, notes
	case rdb.RecordFunction:
		return true, nil
	case rdb.RecordModuleAux:
		return false, []Note{moduleNote(r)}
	}
	if r.First {
		f.key = r.Key
		f.omitted = false
		f.length = 0
	}
	if f.omitted {
		return false, nil
	}
	note := Note{DB: r.DB, Key: r.Key, Offset: r.Offset, Text: f.obstacle(r)}
	if note.Text != "" {
		f.omitted, note.Omitted = true, true
		return false, []Note{note}
	}
	if r.First && r.Last && Length(&r.Value) == 0 && r.Value.Kind != rdb.KindString && r.Value.Kind != rdb.KindStream {
		note.Text = "the collection is empty, so it is left out, as Redis does"
		return false, []Note{note}
	}
	for _, note.Text = range r.Lost {
		notes = append(notes, note)
	}
	return true, notes
}

// obstacle returns the reason why the target cannot hold the key of a record, or "".
func (f *Filter) obstacle(r *rdb.Record) string {
	limit, longest := cmp.Or(f.MaxValue, maxValue), 0
	if r.Type == rdb.RecordValue && r.Value.Kind == rdb.KindString {
		f.length += len(r.Value.Strings[0])
	}
	for s := range elements(&r.Value) {
		longest = max(longest, len(s))
	}
	switch {
	case r.Type == rdb.RecordForeign:
		return r.Foreign.Error()
	case r.Value.Kind == rdb.KindModule && f.lacks(datatype.Rows[datatype.Named(r.Value.TypeName(), release.Current)].Level):
		return fmt.Sprintf("the target has no module type %s until diskvctl upgrade finish", r.Value.TypeName())
	case f.Databases == 1 && r.DB > 0:
		return "the target has only database 0"
	case f.Databases > 0 && r.DB >= f.Databases:
		return fmt.Sprintf("the target has only %d databases (--databases)", f.Databases)
	case len(r.Key) > maxKey:
		return fmt.Sprintf("its name has more than %d bytes", maxKey)
	case f.length > limit:
		return fmt.Sprintf("the string has more than %d bytes (--max-value-bytes)", limit)
	case r.Value.Kind == rdb.KindModule && moduleBytes(r.Value.Module) > limit && divider(r.Value.Module) == nil:
		return fmt.Sprintf("its value has %d bytes, more than %d (--max-value-bytes)", moduleBytes(r.Value.Module), limit)
	case longest > limit:
		return fmt.Sprintf("an element has %d bytes, more than %d (--max-value-bytes)", longest, limit)
	}
	return ""
}

// moduleBytes bounds the payload of a module's value.
func moduleBytes(m *rdb.Module) int {
	size := 2 * elementOverhead
	for _, item := range m.Items {
		size += elementOverhead + len(item.Text)
	}
	return size
}
