package command

import (
	"fmt"
	"strings"

	"diskv/internal/redis/verdict"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// Get returns the item of a key with its value, whatever its type, unless the key is absent or expired.
func (c *Call) Get(key []byte) (keyspace.Item, bool) {
	it, ok := c.Peek(key)
	if !ok || c.ready(it) {
		return it, ok
	}
	return c.Load(it)
}

// ready reports whether [Call.Load] would have nothing to do.
func (c *Call) ready(it keyspace.Item) bool { return c.Settings.ValuesOnDisk == 0 && !it.Cold() }

// Load returns an item of the selected database with its value. It returns false if the command must stop. The price is
// the same wherever the value is.
func (c *Call) Load(it keyspace.Item) (keyspace.Item, bool) {
	if c.Settings.ValuesOnDisk != 0 && !c.Inspects {
		c.Lookups.Opened++
		if it.MaySpill() && !c.payForValue(it) {
			return keyspace.Item{}, false
		}
	}
	if it.Cold() && c.Space == nil {
		c.Lookups.Fetched++
	}
	whole, err := c.DB.Load(it, c.Budget)
	return whole, err == nil
}

// Unload takes a loaded item out of the working memory of a long read, which no longer refers to it. So that read can
// stream more values than the memory holds. On the store, a member may keep the value until the command ends.
func (c *Call) Unload(it keyspace.Item) {
	if c.Space == nil && c.Settings.ValuesOnDisk != 0 && it.MaySpill() {
		c.Budget.Free(it.ValueLen())
	}
}

// payForValue charges a value that may spill. A plain read pays no work, because it never waits on the member's loop.
func (c *Call) payForValue(it keyspace.Item) bool {
	n := it.ValueLen()
	if c.Logged || c.InScript {
		c.Budget.Open(c.DB.Number, it.Key(), n)
	}
	return c.Budget.Hold(n)
}

// LoadBlock returns the value of a block of the list at a key, or nil if the command must stop. The price is the same wherever it is.
func (c *Call) LoadBlock(key []byte, b blocks.Block) []byte {
	if c.MaySendBack { // if no member could read the block, a logged read would stop them all
		c.Budget.Abandon(verdict.LongRead)
	}
	price := c.Prices().Step * b.Elements
	if c.Logged || c.InScript {
		price += work.Fetch + int(b.Ref.Length)
	}
	c.Budget.Wrote(-price)
	if !c.Spend(price) {
		return nil
	}
	c.Lookups.Opened++
	if b.Value != nil {
		return b.Value
	}
	if c.Space == nil {
		c.Lookups.Fetched++
	}
	loaded, err := c.DB.Load(keyspace.BlockItem(key, b), c.Budget)
	if err != nil {
		return nil
	}
	return loaded.Flat()
}

// RefuseSealed ends a command that needs a whole list, and has met a sealed one. Its transaction or script is undone too.
func (c *Call) RefuseSealed() {
	c.Budget.Abandon(fmt.Sprintf(verdict.SealedListFormat, strings.ToUpper(c.Spec.Name)))
}

// OpensBlocks reports whether a write is likely to need the blocks next to the ends of its list.
func OpensBlocks(s *Spec) bool {
	isPush := s.Flags&(DenyOOM|Moves) == DenyOOM
	return s.RunsScript() || s.Flags&(TakesSealed|Write) == TakesSealed|Write && !isPush
}

// ReadsBlocks reports whether a read returns elements of a sealed list, which may lie in any block.
func ReadsBlocks(s *Spec) bool { return s.Flags&(TakesSealed|ReadOnly|Fast) == TakesSealed|ReadOnly }

// LoadsValues reports whether a command is likely to open the values of its keys.
func LoadsValues(s *Spec, args [][]byte) bool {
	return s.Flags&(KeysOnly|DropsValues) == 0 || s.Flags&ReturnsOld != 0 && s.reply.values(args) > 0
}
