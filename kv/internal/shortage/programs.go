package shortage

import (
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// Workers drain their queues with scripts, and begin by loading them. So a shortage spares a load that adds nothing or little.

// Programs are the scripts and function libraries of the group.
type Programs struct {
	Set *program.Set
	// Pause is called after each PauseInterval of work on the digest of a long source. It may be nil.
	Pause         func() bool
	PauseInterval int
}

// LoadsProgram reports whether a command is SCRIPT LOAD or FUNCTION LOAD.
func LoadsProgram(s *command.Spec) bool {
	return s.Flags&command.StoredPrograms != 0 && s.Name == "load"
}

// loadsScript reports whether a command is SCRIPT LOAD.
func loadsScript(spec *command.Spec, args [][]byte) bool {
	return LoadsProgram(spec) && command.Is(args[0], "SCRIPT")
}

// loadsForWorker reports whether a command loads a short script into a group that has few. The first worker of a library may need one to
// start, such as that of a lock.
func (p Programs) loadsForWorker(level release.Level, spec *command.Spec, args [][]byte) bool {
	const shortScript, fewScripts = 1 << 10, 16 << 10 // bytes of sources; they belong to the log format
	if level < release.DrainingWorkers || !loadsScript(spec, args) {
		return false
	}
	return len(args[2]) <= shortScript && p.Set.LoadedBytes() < fewScripts
}

// Reloads reports whether a command loads a script or a function library that the group already has. cost is the work of the search.
func (p Programs) Reloads(level release.Level, spec *command.Spec, args [][]byte) (reloads bool, cost int64) {
	source := args[len(args)-1]
	if level < release.ReloadsWhenFull || !LoadsProgram(spec) || len(source) > program.Rules(level).MaxSource() {
		return false, 0
	}
	cost = int64(work.Hash * len(source))
	if loadsScript(spec, args) {
		var pace work.Budget
		if p.Pause != nil {
			pace.PauseEvery(p.PauseInterval, p.Pause)
		}
		return p.Set.Script(script.Digest(source, pace.Pass)) != nil, cost
	}
	for l := range p.Set.Libraries {
		if l.Source == string(source) {
			return true, cost
		}
	}
	return false, cost
}
