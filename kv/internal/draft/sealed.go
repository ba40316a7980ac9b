package draft

import (
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// The draft of a sealed list has its rows among its entries. The size of a row differs between members, so no walk of the
// draft may pass one, and no splice may add one. Only the ends are plain, and [Collection.Sealed] gives the rest.

// takeSealed makes v the draft of a sealed list. It stays empty if the command does not know such lists.
func (v *Collection) takeSealed(it keyspace.Item) {
	v.stored = keyspace.Item{} // no successor can use its memory
	if v.C.Spec.Flags&command.TakesSealed == 0 {
		v.C.RefuseSealed()
		return
	}
	v.SetSealed(new(it.Sealed()))
}

// Count is [Collection.Len], but counts each element in the blocks of a sealed list.
func (v *Collection) Count() int {
	if v.Blocks == nil {
		return v.Len()
	}
	return v.Len() - v.Blocks.Blocks + v.Blocks.Elements
}

// Sealed returns a copy of any list for work on its blocks.
func (v *Collection) Sealed() blocks.List {
	l := blocks.List{Entries: v.Entries}
	if v.Blocks != nil {
		l.Summary = *v.Blocks
	}
	return l
}

// SetSealed replaces the draft by an edited result of [Collection.Sealed].
func (v *Collection) SetSealed(l *blocks.List) {
	v.Entries = l.Entries
	v.Blocks = nil
	if l.Blocks > 0 {
		v.Blocks = new(l.Summary)
	}
}

func (v *Collection) storeSealed() {
	v.digestResult()
	v.C.Put(keyspace.NewSealed(v.Key, new(v.Sealed()), v.expiry))
}
