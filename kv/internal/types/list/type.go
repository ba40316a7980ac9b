// Package list is the type list. Its elements are the keys of its entries, from head to tail, so an index
// is a rank in the tree, and an edit anywhere costs as much as one at an end. The exception is a sealed list: see sealed.go.
package list

import (
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return listCommands }

var (
	_ value.InParts = Type{}
	_ value.Merger  = Type{}
)

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	if p.Entries.Form != 0 {
		return p.UnknownForm()
	}
	return p.CheckEntries(nil, value.CheckBare)
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	v := draft.Of(c, it)
	return rdb.KindList, func(w *rdb.Writer) {
		w.Count(v.Len())
		for _, e := range v.Each(0, v.Len()) {
			w.String(e.Key)
		}
	}
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeList), v, expiry, func(to *draft.Collection) bool {
		l := list{*to}
		for part := range slices.Chunk(v.Strings, 4096) {
			if c.Going() {
				l.push(atTail, part...)
			}
		}
		*to = l.Collection
		return true
	})
}

// Builder implements [value.InParts].
func (Type) Builder(c *command.Call, key []byte) value.Builder {
	b := &builder{list: draft.Replacement(c, key, keyspace.TypeList)}
	b.out = b.list.Insert(0)
	return b
}

type builder struct {
	list draft.Collection
	out  draft.Builder
}

func (b *builder) Add(part rdb.Value) string {
	return value.AddStrings(b.list.C, part, func(i int) { b.out.Add(part.Strings[i], nil) })
}

func (b *builder) Finish(rdb.Value) (draft.Collection, bool) {
	b.out.Finish()
	return b.list, true
}

// Diff implements [value.Type]. It only creates lists, because the commands that edit one have echoes.
func (Type) Diff(c *effect.Change) bool {
	if !c.Creates() {
		return false
	}
	entries, pushes := c.Next.Entries(), c.Batch("RPUSH")
	for _, e := range entries.Forward(0, entries.Len()) {
		if !c.Going(work.Visit) {
			return true
		}
		pushes.Add(e.Key)
	}
	pushes.Flush()
	return true
}

// The echoes of the blocking commands are their plain forms, because a replica must not block.

// asLMPop names only the key that had elements. Redis 6.2 lacks LMPOP.
var asLMPop command.Echo = func(c *command.Call, key []byte) [][]byte {
	first := c.Spec.FirstKey
	keys, _ := resp.ParseInt(c.Args[first-1])
	side := c.Args[first+int(keys):] // and COUNT with its number
	if !c.Has(release.ReplicaDialects) {
		return append([][]byte{[]byte("LMPOP"), []byte("1"), key}, side...)
	}
	name := "RPOP"
	if command.Is(side[0], "LEFT") {
		name = "LPOP"
	}
	return append([][]byte{[]byte(name), key}, side[min(2, len(side)):]...)
}

// asPop is a command that takes one element from the changed key.
func asPop(name string) command.Echo {
	return func(_ *command.Call, key []byte) [][]byte { return [][]byte{[]byte(name), key} }
}

// withoutTimeout is a command with all arguments but the last.
func withoutTimeout(name string) command.Echo {
	return func(c *command.Call, _ []byte) [][]byte {
		return append([][]byte{[]byte(name)}, c.Args[1:len(c.Args)-1]...)
	}
}

// Elements implements [value.Type].
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return value.Words(entries, 0, func(e seq.Entry) [][]byte { return [][]byte{e.Key} })
}

// Encoding implements [value.Type].
func (Type) Encoding(it keyspace.Item, by value.EncodingRules) string {
	if by.Level >= release.ValkeyEncodings && !it.IsSealed() && fitsOneNode(by.ListSize, it.Entries()) {
		return "listpack"
	}
	return "quicklist"
}

// fitsOneNode reports whether a list is within list-max-listpack-size: a number of elements, or
// from -1 to -5 a size of 4 to 64 KiB.
func fitsOneNode(setting int64, elements seq.Seq) bool {
	const head, perElement = 7, 2 // bytes
	count, room := max(setting, 1), 8<<10-head
	if setting < 0 {
		count, room = value.MaxCompact, 2<<10<<min(-setting, 5)-head
	}
	return value.AllCompact(elements, elements.Len(), count, func(e seq.Entry) bool {
		room -= len(e.Key) + perElement
		return room >= 0
	})
}

// Length implements [value.Merger].
func (Type) Length(v *draft.Collection) int { return v.Count() }

// Merge implements [value.Merger]. All elements arrive at once, so consumers take them in their order.
func (Type) Merge(to, from *draft.Collection, left bool) (rest int) {
	at, event := to.Len(), "rpush"
	first, second := to.Sealed(), from.Sealed()
	if left {
		at, event = 0, "lpush"
		first, second = second, first
	}
	to.Adopt(at, from, 0, from.Len())
	if first.Blocks+second.Blocks > 0 {
		to.SetSealed(new(blocks.Joined(to.Entries, &first, &second)))
	}
	to.Save(event)
	return 0
}
