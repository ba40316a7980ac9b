package admin

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/follow"
	"diskv/server/node"
)

// switchoverCommands implement DISKV.MIGRATE. It needs the permission for REPLICAOF too, because it reveals and
// changes the source and its login.
var switchoverCommands = []Command{
	{Spec: &kv.Spec{Name: "diskv.migrate", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "diskv", Since: "0.3.0", Complexity: "O(1)",
		Syntax: "[edit|(TRY start)]", Summary: "Returns or changes the state of a move, or tries its source; diskvctl migrate sends it."}, Run: (*Service).migrate},
}

// migrate implements DISKV.MIGRATE [[TRY] edit]. Without an edit it returns the state. Package switchover has both encodings.
func (s *Service) migrate(c Conn, args [][]byte) {
	tries := len(args) == 3 && strings.EqualFold(string(args[1]), "try")
	switch v := s.Router.View(); {
	case len(args) > 2 && !tries:
		c.Fail(errSyntax)
	case !v.Plain():
		c.Fail("ERR only a plain group can follow a server: use diskvctl import")
	case !v.Known:
		c.Fail("CLUSTERDOWN " + v.Why)
	case tries:
		s.tryMove(c, args[2])
	case len(args) == 2:
		s.editMove(c, args[1])
	default:
		s.showMove(c)
	}
}

// infoMigration writes the fields of INFO about a move, if there is one.
func infoMigration(w *strings.Builder, st *node.Status) {
	if st.Migration != switchover.None {
		field(w, "migration_phase", st.Migration)
		field(w, "migration_source", st.MigrationSource)
	}
}

func (s *Service) showMove(c Conn) {
	if refusal := c.Pursue(kv.ForReplicaOf); refusal != "" {
		c.Fail(refusal)
		return
	}
	s.catchUp(patiently)
	var state []byte
	if s.Node.Do(func(r *replica.Replica) { state = node.StoreOf(r).Switchover().Append(nil) }) != nil {
		c.Fail(errStopped)
		return
	}
	c.ReplyBulk(state)
}

// tryMove answers with the fields of a [follow.Attempt], which this member makes for the edit of a start.
func (s *Service) tryMove(c Conn, encoded []byte) {
	if refusal := c.Pursue(kv.ForReplicaOf); refusal != "" {
		c.Fail(refusal)
		return
	}
	start, err := switchover.DecodeEdit(encoded)
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	a := follow.Try(s.Node, &start)
	c.Reply(resp.AppendStrings(resp.AppendArray(nil, 3), a.Run, a.Problem, a.Primary))
}

func (s *Service) editMove(c Conn, encoded []byte) {
	e, err := switchover.DecodeEdit(encoded)
	switch {
	case err != nil:
		c.Fail("ERR " + err.Error())
		return
	case e.Phase == switchover.Following && e.Source != "" && s.isMember(e.Source):
		c.Fail("ERR " + e.Source + " is a member of this group, which cannot follow itself: name the server that has the data")
		return
	}
	if reply := c.AskLeader(kv.ForReplicaOf, arguments("DISKV.SWITCHOVER", e.Phase.String(), string(encoded))); reply.Err() != nil {
		c.Fail(string(reply.Str))
		return
	}
	s.Node.Logger().Info("diskvctl migrate has recorded its phase", "phase", e.Phase.String(), "client", c.RemoteAddr().String())
	s.catchUp(patiently) // the next INFO must show it
	replyOK(c)
}
