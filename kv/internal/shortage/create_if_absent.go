package shortage

import (
	"bytes"

	"diskv/internal/release"
	"diskv/kv/internal/command"
)

// A worker begins with XGROUP CREATE, and expects OK or BUSYGROUP. If a shortage refused that, a worker that restarts could not
// drain its stream. So from [release.DrainingWorkers] on the command runs, and gets its refusal only if it would create something.
// As in Redis, scripts and transactions have no such exception.

// CreatesIfAbsent reports whether a command is XGROUP CREATE or CREATECONSUMER.
func CreatesIfAbsent(spec *command.Spec) bool {
	return spec.Group == "stream" && (spec.Name == "create" || spec.Name == "createconsumer")
}

// MayFindPresent reports whether only the state can tell if a command creates something.
func MayFindPresent(level release.Level, spec *command.Spec) bool {
	return level >= release.DrainingWorkers && CreatesIfAbsent(spec)
}

// FoundPresent reports whether the reply to such a command says that its group or consumer exists.
func FoundPresent(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-BUSYGROUP ")) || string(reply) == ":0\r\n"
}
