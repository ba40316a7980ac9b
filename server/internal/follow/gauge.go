package follow

import (
	"slices"

	"diskv/kv"
)

// gauge measures the memory of a full copy as the group will count it. The length of the commands would miss deadlines and
// the layout of collections. So it executes them in a sandbox, which it replaces before that grows large. The zero value is empty.
type gauge struct {
	sandbox *kv.Sandbox
	earlier int64 // memory that is not in the sandbox
}

// sandboxBytes is the memory at which a gauge starts again.
const sandboxBytes = 4 << 20

// creating has the commands of a copy that need no earlier one.
var creating = []string{"MSET", "SET", "RESTORE", "APPEND", "HSET", "RPUSH", "SADD", "ZADD", "XADD"}

func (g *gauge) add(db int, args [][]byte) {
	if g.sandbox == nil {
		g.sandbox = kv.NewSandbox(1) // every deadline lies ahead
	}
	if g.sandbox.Memory() > sandboxBytes && slices.Contains(creating, string(args[0])) {
		g.earlier, g.sandbox = g.total(), g.sandbox.Emptied()
	}
	if g.sandbox.Do(db, args) != nil { // the group may have wider limits
		for _, arg := range args {
			g.earlier += int64(len(arg))
		}
	}
}

func (g *gauge) total() int64 {
	if g.sandbox == nil {
		return 0
	}
	return g.earlier + g.sandbox.Memory()
}
