package kv

import (
	"bytes"

	"diskv/internal/release"
)

// A worker begins with XGROUP CREATE, and expects OK or BUSYGROUP. If a shortage refused that, a worker that restarts could not
// drain its stream. So from [release.DrainingWorkers] on the command runs, and gets its refusal only if it would create something.
// As in Redis, scripts and transactions have no such exception.

// createsIfAbsent reports whether a command is XGROUP CREATE or CREATECONSUMER.
func createsIfAbsent(spec *Spec) bool {
	return spec != nil && spec.Group == "stream" && (spec.Name == "create" || spec.Name == "createconsumer")
}

// mayFindPresent reports whether only the state can tell if a command creates something.
func (s *Store) mayFindPresent(a *admission) bool {
	return s.has(release.DrainingWorkers) && createsIfAbsent(a.Spec)
}

// foundPresent reports whether the reply to such a command says that its group or consumer exists.
func foundPresent(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-BUSYGROUP ")) || string(reply) == ":0\r\n"
}

// refuseOrDefer returns the error for a command that must not run now, or "". It defers that of a shortage to the end of such a command.
func (s *Store) refuseOrDefer(cmd *Command, a *admission) string {
	found := s.shortages(cmd, a)
	if (found.full || found.lowDisk) && s.mayFindPresent(a) {
		a.deferredRefusal = a.refusal(found)
		found.full = false
		found.lowDisk = false
	}
	return a.refusal(found)
}
