// Package set is the type set. Its entries are a [draft.Dictionary] without values. A small set has the order
// that Redis shows. A large one has the order of its members' hashes, so unions and intersections are merges.
package set

import (
	"cmp"
	"iter"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return setCommands }

var (
	_ value.InParts  = Type{}
	_ value.Digester = Type{}
)

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	switch form := p.Entries.Form; {
	case form == draft.SmallForm:
		return p.CheckEntries(func(a, b []byte) bool { return draft.CompareAsNumbers(a, b) < 0 }, value.CheckBare)
	case form == draft.HashedForm:
		return p.CheckEntries(value.Ascending, func(e seq.Entry) error { return cmp.Or(value.CheckBare(e), value.CheckHashed(e)) })
	case form != draft.ListedForm || p.Level < release.ListedSets:
		return p.UnknownForm()
	}
	if err := p.CheckEntries(nil, value.CheckBare); err != nil {
		return err
	}
	return p.CheckDistinct(0)
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	s := draft.Dictionary{Collection: draft.Of(c, it)}
	return rdb.KindSet, func(w *rdb.Writer) {
		w.Count(s.Len())
		for _, e := range s.Each(0, s.Len()) {
			w.String(s.Name(e))
		}
	}
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeSet), v, expiry, func(to *draft.Collection) bool {
		s, entries := draft.Dictionary{Collection: *to}, make([]seq.Entry, len(v.Strings))
		for i := range entries {
			entries[i].Key = v.Strings[i]
		}
		s.Fill(entries)
		*to = s.Collection
		return true
	})
}

// Builder implements [value.InParts].
func (Type) Builder(c *command.Call, key []byte) value.Builder {
	return &builder{set: draft.Dictionary{Collection: draft.Replacement(c, key, keyspace.TypeSet)}, names: draft.NewNames(c)}
}

type builder struct {
	set     draft.Dictionary
	names   *draft.Names
	members int
}

func (b *builder) Add(part rdb.Value) string {
	b.members += len(part.Strings)
	return value.AddStrings(b.set.C, part, func(i int) { b.names.Add(part.Strings[i], nil) })
}

func (b *builder) Finish(rdb.Value) (draft.Collection, bool) {
	b.set.PutNames(b.names)
	return b.set.Collection, b.set.Len() == b.members
}

// Diff implements [value.Type].
func (Type) Diff(c *effect.Change) bool {
	e := value.NewEdit(c, "SADD", &members{value.EntriesOf(c.Old)}, &members{c.Next.Entries()})
	if !e.Compare() {
		return false
	}
	e.Remove("SREM")
	return true
}

// members implements [value.Named].
type members struct{ entries seq.Seq }

func (m *members) Entries() *seq.Seq { return &m.entries }
func (m *members) End() int          { return m.entries.Len() }
func (m *members) Element(e seq.Entry) value.Element {
	return value.Element{Name: draft.NameIn(&m.entries, e)}
}
func (*members) Derived(seq.Difference) bool { return false }

func (*members) Put(b effect.Batch, e value.Element) effect.Batch {
	b.Add(e.Name)
	return b
}

// Elements implements [value.Type].
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return value.Words(entries, 0, func(e seq.Entry) [][]byte { return [][]byte{draft.NameIn(entries, e)} })
}

// Digest implements [value.Digester].
func (Type) Digest(entries *seq.Seq, _, inAnyOrder func([]byte)) {
	for _, e := range entries.Forward(0, entries.Len()) {
		inAnyOrder(seq.Entry{Key: draft.NameIn(entries, e)}.Append(nil))
	}
}

// Encoding implements [value.Type].
func (Type) Encoding(it keyspace.Item, by value.EncodingRules) string {
	entries := it.Entries()
	return encoding(entries, entries.Len(), by)
}

// compact is the [value.Compact] of sets.
func compact(entries seq.Seq, n int, by value.EncodingRules) bool {
	return encoding(entries, n, by) != "hashtable"
}

func encoding(entries seq.Seq, n int, by value.EncodingRules) string {
	integer := func(e seq.Entry) bool { _, ok := resp.ParseInt(draft.NameIn(&entries, e)); return ok }
	short := func(e seq.Entry) bool { return int64(len(draft.NameIn(&entries, e))) <= by.SetValue }
	switch {
	case value.AllCompact(entries, n, by.IntsetEntries, integer):
		return "intset"
	case by.Level >= release.ValkeyEncodings && value.AllCompact(entries, n, by.SetEntries, short):
		return "listpack"
	}
	return "hashtable"
}
