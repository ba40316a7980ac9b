// Package str is the type string. As in Redis, bitmaps and HyperLogLogs are strings too, so their commands are here.
package str

import (
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec {
	return slices.Concat(stringCommands, bitmapCommands, hyperLogLogCommands)
}

// Check implements [value.Type]. Any bytes are a string.
func (Type) Check(value.Part) error {
	return nil
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	return rdb.KindString, func(w *rdb.Writer) {
		w.Count(it.ValueLen())
		for _, part := range it.Parts(0, it.ValueLen()) {
			if !c.Spend(work.Next) {
				return
			}
			w.Bytes(part)
		}
	}
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	if refusal := value.PayStrings(c, key, v); refusal != "" {
		return keyspace.Item{}, refusal
	}
	if !c.Budget.Hold(len(v.Strings[0])) {
		return keyspace.Item{}, work.ErrMemory
	}
	return c.NewString(key, v.Strings[0], expiry), ""
}

// Diff implements [value.Type]. SET replaces a value of any type, and sets the expiry too.
func (Type) Diff(c *effect.Change) bool {
	words, length := 2, c.Next.ValueLen()
	if c.Next.Expiry() != 0 {
		words = 4
	}
	c.Begin("SET", words)
	c.Word(c.Key)
	c.BeginWord(length)
	for _, part := range c.Next.Parts(0, length) {
		c.Part(part)
	}
	c.EndWord()
	if c.Next.Expiry() != 0 {
		c.Text("PXAT")
		c.Number(c.Date(c.Next.Expiry()))
	}
	return true
}

// Elements implements [value.Type]. A string has none.
func (Type) Elements(*seq.Seq) iter.Seq[[][]byte] {
	return func(func([][]byte) bool) {}
}

// Encoding implements [value.Type].
func (Type) Encoding(it keyspace.Item, by value.EncodingRules) string {
	longest := embeddedString
	if by.Level >= release.ValkeyEncodings {
		longest = embeddedRoom(it)
	}
	switch _, number := resp.ParseInt(it.Flat()); {
	case it.Edited() && !by.Logged:
		return "raw"
	case number:
		return "int"
	case it.ValueLen() > longest:
		return "raw"
	}
	return "embstr"
}

// embeddedRoom returns the bytes of a value that Valkey keeps in one block with its key and expiry.
func embeddedRoom(it keyspace.Item) int {
	const block, heads, shortKey = 128, 15, 32
	room := block - heads - len(it.Key())
	if len(it.Key()) >= shortKey {
		room -= 2
	}
	if it.Expiry() != 0 {
		room -= 8
	}
	return room
}
