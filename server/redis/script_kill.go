package redis

import (
	"bytes"

	"diskv/kv"
)

// errUnkillable has the code with which Redis refuses to kill a script that has written.
const errUnkillable = "UNKILLABLE A long script or command is running, and every member must end it at the same step. " +
	"Wait: at command-time-limit it is undone. CONFIG SET can then lower that limit."

// The entries of SCRIPT KILL and FUNCTION KILL.
var scriptKillSpec, functionKillSpec = storeSpec("script kill"), storeSpec("function kill")

func storeSpec(name string) *kv.Spec {
	r, _ := kv.Commands().Resolve(bytes.Fields([]byte(name)))
	return r.Spec
}

// refuseKill answers SCRIPT KILL and FUNCTION KILL during a long command. The store would answer
// NOTBUSY, but only after that command.
func (c *client) refuseKill(spec *kv.Spec) (refusal string) {
	if (spec == scriptKillSpec || spec == functionKillSpec) && !c.tx.open && c.server.node.Busy() {
		return errUnkillable
	}
	return ""
}
