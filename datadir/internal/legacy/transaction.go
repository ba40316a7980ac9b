package legacy

import (
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

const maxTransactionReply = 64 << 20

var errReplyDropped = fmt.Sprintf("ERR executed; its reply was dropped, since those of the transaction have more than %d bytes", maxTransactionReply)

type transaction struct {
	watched []watched
	steps   []step
}

// watched is a key that must not have changed after a slot of a group.
type watched struct {
	group shard.GroupID
	slot  uint64
	key   string
}

// readTransaction reads DISKV.EXEC key numwatched [token key ...] [numargs name [arg ...] ...].
func (c *call) readTransaction(args [][]byte) (t transaction) {
	if len(args[1]) > 0 {
		c.route(args[1])
	}
	rest := args[2:]
	// take returns the arguments of the items that the next argument counts.
	take := func(width int64) (items [][]byte) {
		n, ok := resp.ParseInt(rest[0])
		if !ok || n < 0 || n > int64(len(rest)-1)/width {
			c.malformed = true
			return nil
		}
		items, rest = rest[1:1+n*width], rest[1+n*width:]
		return items
	}
	for pairs := take(2); len(pairs) > 0; pairs = pairs[2:] {
		group, slot, _ := strings.Cut(string(pairs[0]), "-")
		g, errGroup := strconv.ParseUint(group, 10, 64)
		s, errSlot := strconv.ParseUint(slot, 10, 64)
		c.malformed = c.malformed || errGroup != nil || errSlot != nil
		c.route(pairs[1])
		t.watched = append(t.watched, watched{shard.GroupID(g), s, string(pairs[1])})
	}
	for len(rest) > 0 && !c.malformed {
		t.steps = append(t.steps, c.resolve(take(1)))
	}
	return t
}

// transact executes all commands of a transaction, or none if a watched key may have changed.
func (c *call) transact(t transaction) {
	for _, w := range t.watched {
		if !c.unchanged(w) {
			c.null()
			return
		}
	}
	c.array(len(t.steps))
	start := len(c.out)
	for i, st := range t.steps {
		if i > 0 {
			c.s.reap(reapPerCommand)
		}
		before := len(c.out)
		c.execute(st)
		if len(c.out)-start > maxTransactionReply {
			c.out = resp.AppendError(c.out[:before], errReplyDropped)
		}
	}
}

// unchanged reports whether a watched key is as it was. An absent key counts as changed by
// the removal of any key of its shard.
func (c *call) unchanged(w watched) bool {
	if w.group != c.s.group || w.slot > c.s.slot {
		return false
	}
	if it := c.s.shards[c.shard].get(w.key); it != nil {
		return c.alive(it) && it.changed <= w.slot
	}
	return c.s.removed[c.shard] <= w.slot
}
