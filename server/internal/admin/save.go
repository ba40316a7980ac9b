package admin

import (
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// saveCommands are commands about this member's own snapshots and its end.
var saveCommands = []Command{
	{Spec: &kv.Spec{Name: "lastsave", Arity: 1, Flags: kv.InAdmin | kv.Loading | kv.Stale | kv.Fast, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Returns the time of the newest snapshot."}, Run: (*Service).lastSave},
	{Spec: &kv.Spec{Name: "save", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of keys.",
		Summary: "Takes a snapshot and waits for it."}, Run: caughtUp(patiently, (*Service).save)},
	{Spec: &kv.Spec{Name: "bgsave", Arity: -1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Has a snapshot taken."}, Run: caughtUp(patiently, (*Service).bgSave)},
	{Spec: &kv.Spec{Name: "bgrewriteaof", Arity: 1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Has a snapshot taken, which is what makes the log shorter."}, Run: caughtUp(patiently, (*Service).bgRewriteAOF)},
	{Spec: &kv.Spec{Name: "shutdown", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Is refused: a signal stops a member."}, Run: (*Service).shutdown},
}

func (s *Service) shutdown(c Conn, _ [][]byte) {
	c.Fail("ERR no client may stop a member: send SIGTERM to diskvd")
}

func (s *Service) lastSave(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	replyInt(c, s.Node.LastSaved(st).Unix())
}

// save implements SAVE. Only its own connection waits for the snapshot.
func (s *Service) save(c Conn, _ [][]byte) {
	var first, now replica.Status
	begun := false
	c.Await(0, func() bool {
		err := s.Node.Do(func(r *replica.Replica) {
			if !begun { // an older snapshot may be under way
				first = r.Status()
				begun = first.Snapshot.Slot >= first.Begun || r.TakeSnapshot()
			}
			now = r.Status()
		})
		return err != nil || begun && (!now.Saving || now.Snapshot.Slot >= first.Begun)
	})
	if !begun || now.Snapshot.Slot < first.Begun {
		c.Fail("ERR the snapshot could not be written: see the log of this member")
		return
	}
	replyOK(c)
}

// bgSave implements BGSAVE [SCHEDULE].
func (s *Service) bgSave(c Conn, args [][]byte) {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "SCHEDULE") {
		c.Fail(errSyntax)
		return
	}
	s.takeSnapshot(c, "Background saving started", "ERR Background save already in progress")
}

func (s *Service) bgRewriteAOF(c Conn, _ [][]byte) {
	s.takeSnapshot(c, "Background append only file rewriting started", "ERR Background append only file rewriting already in progress")
}

func (s *Service) takeSnapshot(c Conn, begun, busy string) {
	taking := false
	err := s.Node.Do(func(r *replica.Replica) { taking = r.TakeSnapshot() })
	switch {
	case err != nil:
		c.Fail("ERR " + node.ErrStopped.Error())
	case !taking:
		c.Fail(busy)
	default:
		c.Reply(resp.AppendSimple(nil, begun))
	}
}
