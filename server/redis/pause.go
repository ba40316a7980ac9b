package redis

import (
	"slices"
	"strings"
	"time"

	"diskv/kv"
)

// pause holds back the commands of clients at this member (CLIENT PAUSE). It never
// changes.
type pause struct {
	until time.Duration // uptime
	all   bool          // otherwise only writes
}

// clientPause implements CLIENT PAUSE timeout [WRITE | ALL]. As in Redis, it never shortens
// or narrows a pause. Commands that are under way still finish.
func clientPause(c *client, args [][]byte) {
	mode := "ALL"
	if len(args) > 3 {
		mode = strings.ToUpper(string(args[3]))
	}
	if len(args) > 4 || mode != "ALL" && mode != "WRITE" {
		c.fail("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	timeout, ok := c.parseMillis(args[2])
	if !ok {
		return
	}
	srv := c.server
	srv.mu.Lock()
	defer srv.mu.Unlock()
	now := srv.node.Uptime()
	next := pause{until: now + timeout, all: mode == "ALL"}
	if old := srv.pause.Load(); old != nil && old.until > now {
		next = pause{until: max(next.until, old.until), all: next.all || old.all}
	}
	srv.pause.Store(&next)
	c.ok()
}

func clientUnpause(c *client, _ [][]byte) {
	c.server.pause.Store(nil)
	c.ok()
}

// paused reports whether a command must wait. Commands of operators and of other members
// never wait, so that a pause can always be ended and stops no migration.
func (c *client) paused(cmd *command) bool {
	p := c.server.pause.Load()
	switch {
	case p == nil || cmd.refusal != "" || c.server.node.Uptime() >= p.until:
		return false
	case c.forwarded && cmd.handler == nil && cmd.req.publishes():
		return false // another member has published it
	case p.all:
		return cmd.Spec.Flags&kv.Admin == 0 && (cmd.handler == nil || cmd.Spec.Group != "server")
	case cmd.Spec == execSpec:
		return slices.ContainsFunc(c.tx.queue, func(q command) bool { return q.req.Write })
	default:
		return cmd.req.Write && !c.queues(cmd)
	}
}

// awaitUnpause waits while a command is paused. It returns false if the client or the
// member is gone before the pause ends.
func (c *client) awaitUnpause(cmd *command) bool {
	if !c.paused(cmd) {
		return true
	}
	c.finishBatch()
	resumed := false
	c.waitWhile(0, func() bool {
		resumed = !c.paused(cmd)
		return resumed
	})
	c.hold()
	c.quit = c.quit || !resumed
	return !c.quit
}
