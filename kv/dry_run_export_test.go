package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
)

// RunDry runs an encoded write dry, without the limits of a low disk, and reports whether it would change anything.
func (s *Store) RunDry(encoded []byte, now int64) (changes, known bool) {
	effect := exec.Unknown
	s.examineWrite(encoded, func(_ *Command, a *exec.Request) { effect = s.effectOfDryRun(command.Probe, now, a) })
	return effect == exec.Changes, effect != exec.Unknown
}
