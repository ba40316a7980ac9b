package redis

import (
	"errors"

	"diskv/kv"
	"diskv/replica"
)

// formingHandlers implement DISKV.INIT. diskvctl init uses it to form a group.
var formingHandlers = []handler{
	{&kv.Spec{Name: "diskv.init", Arity: 1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Forms a group that has never run, once."}, func(c *client, _ [][]byte) {
		var err error
		switch {
		case c.server.node.Do(func(r *replica.Replica) { err = r.Form() }) != nil:
			c.stopped()
		case errors.Is(err, replica.ErrUnheard):
			c.fail("TRYAGAIN " + err.Error())
		case err != nil:
			c.fail("ERR " + err.Error())
		default:
			c.ok()
		}
	}},
}
