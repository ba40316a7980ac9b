package shortage

import (
	"bytes"

	"diskv/internal/release"
	"diskv/kv/internal/command"
)

// isSecondStepAt is [isSecondStep] without the commands that a feature level did not know.
func isSecondStepAt(level release.Level, spec *command.Spec, args [][]byte) bool {
	return isSecondStep(spec, args) && (level >= release.EverySecondStep || wasKnownSecondStep(spec, args))
}

// wasKnownSecondStep reports whether a second step was one below [release.EverySecondStep].
func wasKnownSecondStep(spec *command.Spec, args [][]byte) bool {
	switch spec.Name {
	case "sadd":
		return bytes.Contains(args[1], []byte("_kombu.binding.")) || enqueuesDueJob(spec, args)
	case "zadd":
		return bytes.HasSuffix(args[1], []byte("unacked_index")) || returnsSidekiqJob(spec, args) && len(args[3]) <= searchedBytes
	case "lpush", "rpush":
		j := job(args[2])
		return len(j) <= searchedBytes && (savesTakenJob(spec, args) || j.failed() || j.waitedASecond())
	}
	return true
}
