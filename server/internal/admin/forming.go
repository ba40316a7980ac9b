package admin

import (
	"errors"

	"diskv/kv"
	"diskv/replica"
)

// formingCommands implement DISKV.INIT. diskvctl init uses it to form a group.
var formingCommands = []Command{
	{Spec: &kv.Spec{Name: "diskv.init", Arity: 1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Forms a group that has never run, once."}, Run: (*Service).form},
}

func (s *Service) form(c Conn, _ [][]byte) {
	s.Node.RenewObstacle()
	var err error
	stopped := s.Node.Do(func(r *replica.Replica) { err = r.Form() })
	switch {
	case stopped != nil:
		c.Fail(errStopped)
	case errors.Is(err, replica.ErrUnheard):
		c.Fail("TRYAGAIN " + err.Error())
	case err != nil:
		c.Fail("ERR " + err.Error())
	default:
		replyOK(c)
	}
}
