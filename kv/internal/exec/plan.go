package exec

import (
	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
)

// Plan has what all commands of a batch have in common. The store renews it when a batch begins, and when one of its facts changes.
type Plan struct {
	// Call has the fields of a call that do not depend on its command.
	Call  command.Call
	Users *acl.Users
	// TimeLimit is command-time-limit as work. WorkingMemory is in bytes; 0: no bound.
	TimeLimit, WorkingMemory int

	// Preparations precede each command.
	Preparations []func(*command.Call)
	// Guards follow it in their order, and the first refusal counts.
	Guards []Guard
}

// Guard sees a command that has run, and its reply. It refuses the command by abandoning its budget. All members must decide
// alike, so a guard depends only on the log and on the replicated state.
type Guard func(c *command.Call, req *Request, reply []byte)
