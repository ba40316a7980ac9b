package list

import (
	"diskv/internal/data/seq"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// This file has the work of the commands on the blocks of a sealed list; see package blocks.
//
// Only a write seals, and never the background: the early refusals assume that memory stays full between two writes.
// Sealing holds no working memory, so that it makes no write fail. It is bounded instead.

// The numbers belong to the log format.
const (
	// sealedAtOnce is the number of blocks that a command, transaction or script seals beyond the size of its own pushes.
	sealedAtOnce = 16
	// unsealedAtOnce is the size in bytes after which it stops opening blocks that it does not need.
	unsealedAtOnce = 1 << 20
	// unsealingMemory is the working memory that must be left for the next of these. It exceeds the size of any block.
	unsealingMemory = 2 << 20
	// sealingWork is the work that must be left for the next block. It exceeds the price of any block.
	sealingWork = 4 << 20
)

// saveGrown is [draft.Collection.Save] for a write that may seal the list.
func (l *list) saveGrown(events ...string) {
	if l.C.Settings.ListSpillBytes != 0 {
		l.seal()
	}
	l.Save(events...)
}

// seal packs more of the list into blocks, if it exceeds list-spill-bytes. The writes of a source seal nothing, because
// a refusal of its next LREM would end the link.
func (l *list) seal() {
	c, sealed := l.C, l.Sealed()
	if c.Settings.ValuesOnDisk == 0 || c.FromSource || int64(sealed.Size()) <= c.Settings.ListSpillBytes {
		return
	}
	if sealed.Blocks == 0 && !beginsSealing(c) {
		return
	}
	for _, arg := range c.Args[2:] {
		c.Budget.Sealed -= seq.SizeOf(len(arg), 0)
	}
	blockBytes := blocks.BytesFor(c.Settings.ListSpillBytes)
	for _, tail := range []bool{atTail, atHead} {
		for c.Budget.Sealed < sealedAtOnce*blockBytes && c.Budget.Left >= sealingWork {
			bytes := sealed.Seal(tail, blockBytes, c.Space.Slot)
			l.pay(&sealed, bytes)
			if bytes == 0 {
				break
			}
			c.Budget.Sealed += bytes
		}
	}
	l.SetSealed(&sealed)
}

// beginsSealing reports whether a write may give a plain list its first block: a push, or the LTRIM key 0 -1 of diskvctl spill.
// Workers move their jobs to a list and acknowledge them with LREM, so a move may not.
func beginsSealing(c *command.Call) bool {
	if c.Spec.Name == "ltrim" {
		return string(c.Args[2]) == "0" && string(c.Args[3]) == "-1"
	}
	return c.Spec.Flags&command.Moves == 0
}

// unseal opens some blocks of a list whose group has turned sealing off, while the memory allows it. So repeated trims
// are the way back to a plain list.
func (l *list) unseal() {
	c := l.C
	if c.Settings.ListSpillBytes != 0 && c.Settings.ValuesOnDisk != 0 || c.Env.Full(-unsealedAtOnce) {
		return
	}
	for l.Blocks != nil && c.Budget.Sealed < unsealedAtOnce && c.Budget.Left >= sealingWork && c.Budget.Spare() >= unsealingMemory {
		before := l.Blocks.Bytes
		if going := l.openBlock(atHead); !going || l.Blocks == nil {
			return
		}
		c.Budget.Sealed += before - l.Blocks.Bytes
	}
}

// pay spends the work for the last edit of the blocks, which has copied some bytes.
func (l *list) pay(sealed *blocks.List, bytes int) {
	price := bytes + (l.C.Prices().Step+work.Pack)*sealed.Passed
	if bytes > 0 {
		price += l.C.Prices().Edit
	}
	sealed.Passed = 0
	l.C.Budget.Wrote(-price)
	l.C.Spend(price)
}

// resized follows an edit of the plain elements at an end. The list had some entries and bytes before it.
func (l *list) resized(tail bool, entries, bytes int) {
	if l.Blocks != nil {
		l.Blocks.Resize(tail, l.Len()-entries, l.Entries.Bytes()-bytes)
	}
}

// plainAt returns the number of elements at an end that are in no block.
func (l *list) plainAt(tail bool) int {
	if l.Blocks == nil {
		return l.Len()
	}
	return l.Blocks.End(tail).Entries
}

// openEnd opens blocks until an end has n plain elements. It returns false if the command must stop.
func (l *list) openEnd(tail bool, n int) (going bool) {
	for l.plainAt(tail) < n {
		if going := l.openBlock(tail); !going {
			return false
		}
	}
	return true
}

// openBlock turns the block next to an end into plain elements. It returns false if the command must stop.
func (l *list) openBlock(tail bool) (going bool) {
	c, sealed := l.C, l.Sealed()
	b, opened := sealed.Open(tail, l.loader())
	if !opened {
		return false
	}
	l.SetSealed(&sealed)
	l.pay(&sealed, 0)
	if b.Value == nil && c.Logged {
		c.Space.Values.Forget(keyspace.BlockItem(l.Key, b))
	}
	return c.Budget.Hold(int(b.Ref.Length)) && c.SpendBytes(int(b.Ref.Length))
}

func (l *list) loader() blocks.Loader {
	c, key := l.C, l.Key
	return func(b blocks.Block) []byte { return c.LoadBlock(key, b) }
}

// drop removes n elements at an end of any list. It reads at most one block.
func (l *list) drop(tail bool, n int) {
	for n > 0 && l.C.Going() {
		if plain := min(n, l.plainAt(tail)); plain > 0 {
			l.cut(tail, plain)
			n -= plain
			continue
		}
		sealed := l.Sealed()
		dropped := sealed.Drop(tail, n)
		l.SetSealed(&sealed)
		l.pay(&sealed, 0)
		n -= dropped
		if dropped == 0 {
			l.openBlock(tail)
		}
	}
}

// replySealed appends a range of the elements of a sealed list.
func (l *list) replySealed(from, to int) {
	c, sealed := l.C, l.Sealed()
	if !c.Spend(l.SeekWork() + c.Prices().Step*sealed.Distance(from)) {
		return
	}
	for element := range sealed.Forward(from, to, l.loader()) {
		if !c.Spend(c.Prices().Step * draft.WalkSteps(seq.Entry{Key: element})) {
			return
		}
		c.Bytes(element)
	}
}
