package generic

import (
	"bytes"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
)

// An undo returns lost elements to a collection that clients go on using. Ordinary commands can do that for a hash or a
// set. But workers would take the jobs of a list while its pieces still arrive, and so in the wrong order, and XADD takes
// no old ID. So the undo builds the elements under another name, and DISKV.MERGE moves them.

const errMergeLength = "ERR the source does not have the given length"

// merge implements DISKV.MERGE key source [LEFT|RIGHT] [LEN length]. It replies with the number of elements that are
// left in the source. The key keeps its elements and its time to live. A list arrives at the right end, unless
// the command has LEFT. With LEN, the command fails unless the source has that many elements.
func merge(c *command.Call) {
	left, length := false, int64(-1)
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case p.Flag("LEFT"):
			left = true
		case p.Flag("RIGHT"):
			left = false
		case p.Paid("LEN"):
			length = p.IntegerFrom(0, "ERR LEN must not be negative")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() {
		return
	}
	if bytes.Equal(c.Args[1], c.Args[2]) {
		c.Fail(command.ErrSameKey)
		return
	}
	if !c.Checking() {
		mergeKeys(c, left, length)
	}
}

// mergeKeys moves the elements. A negative length accepts any source.
func mergeKeys(c *command.Call, left bool, length int64) {
	it, found := c.Get(c.Args[2])
	if !found {
		c.Fail(command.ErrNoSuchKey)
		return
	}
	merger, ok := types.Of(it.Kind()).(value.Merger)
	if !ok {
		c.WrongType = true
		return
	}
	from, to := draft.Of(c, it), draft.Open(c, c.Args[1], it.Kind())
	if !c.Going() {
		return
	}
	if length >= 0 && length != int64(merger.Length(&from)) {
		c.Fail(errMergeLength)
		return
	}
	defer c.LimitGrowth(c.Env.Memory())
	defer c.Space.NetLosses(c.Space.Journal.Len())
	rest := merger.Merge(&to, &from, left)
	if rest == 0 {
		c.Del(c.Args[2])
	} else {
		from.Save()
	}
	c.Number(rest)
}
