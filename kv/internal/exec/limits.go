package exec

import (
	"diskv/internal/redis/verdict"
	"diskv/kv/internal/command"
	"diskv/kv/internal/session"
	"diskv/kv/internal/shortage"
)

// Limits are the conditions on the reply to one request. Most requests have none.
type Limits struct {
	// IfCreated is the refusal of a shortage for XGROUP CREATE and CREATECONSUMER, unless they find their group or consumer.
	IfCreated string
	Read      ReadLimit
	Hold      ReplyHold
}

// The budget of a logged read. It belongs to the log format.
const (
	loggedReadWork   = 2 << 20
	loggedReadMemory = 8 << 20
)

// ReadLimit bounds a logged read that may be sent back.
type ReadLimit struct {
	Applies bool
	Reply   int64 // its most bytes
}

// ReplyHold undoes the operation of a proxy if its session cannot hold the reply.
type ReplyHold struct {
	Capacity session.Capacity
	Lacked   int // bytes of that reply after the execution; 0: it has found space
}

// CheckLimits is the [Guard] for the limits of a request.
func CheckLimits(c *command.Call, req *Request, reply []byte) {
	if req.IfCreated != "" || req.Read.Applies || req.Hold.Capacity.Applies() {
		checkLimits(c, req, reply)
	}
}

func checkLimits(c *command.Call, req *Request, reply []byte) {
	size := len(reply)
	switch {
	case req.IfCreated != "" && !c.Budget.Overdrawn() && !shortage.FoundPresent(reply):
		c.Budget.Abandon(req.IfCreated)
	case req.Read.Applies && int64(size) > req.Read.Reply && c.Going():
		c.Budget.Abandon(verdict.LongRead)
	case req.Hold.Capacity.Lacks(size) && c.Going():
		req.Hold.Lacked = size
		c.Budget.Abandon(verdict.CannotHold)
	case req.Hold.Capacity.Exceeds(size) && c.Going() && changesKeys(c): // a script that only reads loses nothing
		c.Budget.Abandon(verdict.TooLargeToHold)
	}
}

// changesKeys reports whether a command has changed a key. A script that it has cached does not count.
func changesKeys(c *command.Call) bool {
	for change := range c.Space.Journal.All() {
		if change.Undo == nil {
			return true
		}
	}
	return false
}
