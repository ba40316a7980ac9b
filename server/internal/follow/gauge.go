package follow

import (
	"bytes"
	"slices"

	"diskv/kv"
)

// gauge measures the memory of a full copy as the group will count it. The length of the commands would miss deadlines and
// the layout of collections. So it executes them in a sandbox, which it replaces before that grows large. The zero value is empty.
type gauge struct {
	sandbox *kv.Sandbox
	earlier int64  // memory that is not in the sandbox
	guessed int64  // the part of it that is not exact
	key     []byte // of the last command
}

// sandboxBytes is the memory at which a gauge starts again.
const sandboxBytes = 4 << 20

// A bound adds these shares of all memory, and of the guessed part.
const marginShare, guessedMarginShare = 1024, 32

// creating has the commands of a copy that need no earlier one.
var creating = []string{"MSET", "SET", "RESTORE", "APPEND", "HSET", "RPUSH", "SADD", "ZADD", "XADD"}

func (g *gauge) add(db int, args [][]byte) {
	if g.sandbox == nil {
		g.sandbox = kv.NewSandbox(1) // every deadline lies ahead
	}
	key := args[min(1, len(args)-1)]
	if g.sandbox.Memory() > sandboxBytes && slices.Contains(creating, string(args[0])) {
		if bytes.Equal(key, g.key) { // a whole collection has another layout than its pieces
			g.guessed += g.sandbox.Memory()
		}
		g.earlier, g.sandbox = g.total(), g.sandbox.Emptied()
	}
	g.key = append(g.key[:0], key...)
	if g.sandbox.Do(db, args) != nil { // the group may have wider limits
		for _, arg := range args {
			g.earlier += int64(len(arg))
			g.guessed += int64(len(arg))
		}
	}
}

func (g *gauge) total() int64 {
	if g.sandbox == nil {
		return 0
	}
	return g.earlier + g.sandbox.Memory()
}

// bound returns the total with a margin. The margin is narrow, because a source of the same size is often nearly full.
func (g *gauge) bound() int64 {
	return g.total() + g.total()/marginShare + g.guessed/guessedMarginShare
}
