package redis

import (
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// saveHandlers are commands about this member's own snapshots and its end.
var saveHandlers = []handler{
	{&kv.Spec{Name: "lastsave", Arity: 1, Flags: kv.InAdmin | kv.Loading | kv.Stale | kv.Fast, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Returns the time of the newest snapshot."}, lastSave},
	{&kv.Spec{Name: "save", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of keys.",
		Summary: "Takes a snapshot and waits for it."}, save},
	{&kv.Spec{Name: "bgsave", Arity: -1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Has a snapshot taken."}, bgSave},
	{&kv.Spec{Name: "bgrewriteaof", Arity: 1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Has a snapshot taken, which is what makes the log shorter."}, bgRewriteAOF},
	{&kv.Spec{Name: "shutdown", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Is refused: a signal stops a member."}, shutdown},
}

func shutdown(c *client, _ [][]byte) {
	c.fail("ERR no client may stop a member: send SIGTERM to diskvd")
}

func lastSave(c *client, _ [][]byte) {
	s, err := c.server.node.Status()
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.out = resp.AppendInt(c.out, c.server.node.LastSaved(s).Unix())
}

// save implements SAVE. Only its own connection waits for the snapshot.
func save(c *client, _ [][]byte) {
	var first, now replica.Status
	begun := false
	c.waitWhile(0, func() bool {
		err := c.server.node.Do(func(r *replica.Replica) {
			if !begun { // an older snapshot may be under way
				first = r.Status()
				begun = first.Snapshot.Slot >= first.Begun || r.TakeSnapshot()
			}
			now = r.Status()
		})
		return err != nil || begun && (!now.Saving || now.Snapshot.Slot >= first.Begun)
	})
	if !begun || now.Snapshot.Slot < first.Begun {
		c.fail("ERR the snapshot could not be written: see the log of this member")
		return
	}
	c.ok()
}

// bgSave implements BGSAVE [SCHEDULE].
func bgSave(c *client, args [][]byte) {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "SCHEDULE") {
		c.fail(errSyntax)
		return
	}
	c.takeSnapshot("Background saving started", "ERR Background save already in progress")
}

func bgRewriteAOF(c *client, _ [][]byte) {
	c.takeSnapshot("Background append only file rewriting started", "ERR Background append only file rewriting already in progress")
}

func (c *client) takeSnapshot(begun, busy string) {
	taking := false
	switch {
	case c.server.node.Do(func(r *replica.Replica) { taking = r.TakeSnapshot() }) != nil:
		c.fail("ERR " + node.ErrStopped.Error())
	case !taking:
		c.fail(busy)
	default:
		c.out = resp.AppendSimple(c.out, begun)
	}
}
