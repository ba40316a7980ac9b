package shortage

import (
	"bytes"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// ScriptFacts describe the start of a script. The memory at the start decides, so that a script does not stop halfway.
type ScriptFacts struct {
	Level release.Level
	Now   int64    // log time in ms
	Args  [][]byte // its keys and arguments

	ReadOnly, LowDisk, FewReplicas bool // as in [Facts]
	Full, Overfull                 bool // by [Memory.FullForClients] and [Memory.Overfull]
	AllowsOOM                      bool // the script has the flag allow-oom

	// These change while the script runs.
	Space  *keyspace.Space
	Budget *work.Budget
	Memory DrainGauge
}

// DrainGauge gives [Memory.BeyondDrainReserve] for the present state.
type DrainGauge interface{ BeyondDrainReserve() bool }

// Script is the account of one run of a script. Its host calls, in this order:
//
//  1. Begin, and CheckStart if the script declares that it writes.
//  2. For each command: Check, Record if it will run, and RecordChange if it has changed something.
//  3. CheckEnd.
type Script struct {
	facts       ScriptFacts
	bytesBefore int64 // of the keys, at the start

	wrote    bool // a write has run
	changed  bool // a write has had an effect, unlike DEL of an absent key
	added    bool // a command has run that may grow the keys, and is no move
	renewing bool // the present command is a renewal in a shortage
}

// Begin opens the account of a run.
func (s *Script) Begin(f ScriptFacts) { *s = Script{facts: f, bytesBefore: f.Space.Bytes} }

// CheckStart returns the refusal of a script whose flags declare that it writes, or "".
func (s *Script) CheckStart() (refusal string) {
	switch f := &s.facts; {
	case f.ReadOnly:
		return verdict.ReadOnlyScript
	case f.FewReplicas:
		return verdict.NoReplicas
	case f.Full && !f.AllowsOOM:
		return command.OutOfMemory
	}
	return ""
}

// Check notes the next command of the script, and returns its refusal or "". db is the database that the script has selected.
func (s *Script) Check(db *keyspace.Database, a *request.Admission, args [][]byte) (refusal string) {
	f := &s.facts
	l := lacks{readOnly: f.ReadOnly, replicas: f.FewReplicas, inScript: true}
	s.renewing = (f.Full || f.LowDisk) && s.drains() && s.keepsWorkerAlive(db, a.Spec, args)
	if s.renewing || s.drains() && a.Spec.Flags&command.Moves != 0 {
		l.memory = f.Overfull && !s.changed && f.Memory.BeyondDrainReserve()
	} else {
		l.memory = s.lacksMemory()
		l.disk = f.LowDisk && !s.changed
	}
	return l.refusal(a)
}

// keepsWorkerAlive reports whether a command is a renewal, or counts as one because a worker repeats it for as long as it runs.
func (s *Script) keepsWorkerAlive(db *keyspace.Database, spec *command.Spec, args [][]byte) bool {
	if renews(db, s.facts.Now, spec, args) || isBullMQStalledCheck(spec, args) {
		return true
	}
	return s.facts.Level >= release.EverySecondStep && declaresCeleryQueue(spec, args)
}

// drains reports whether the rules of drain.go apply.
func (s *Script) drains() bool { return s.facts.Level >= release.DrainingWorkers }

// lacksMemory reports whether the next command may not grow the data. A script that has written goes on, and CheckEnd
// looks at what it has added.
func (s *Script) lacksMemory() bool {
	f := &s.facts
	if f.Full && !s.wrote && !f.AllowsOOM {
		return true
	}
	return f.Overfull && (!s.drains() || !s.changed)
}

// Record notes that the command of the last Check runs.
func (s *Script) Record(a *request.Admission) {
	if a.Write {
		s.wrote = true
	}
	if a.Grows && a.Spec.Flags&command.Moves == 0 && !s.renewing {
		s.added = true
	}
}

// RecordChange notes that the command has had an effect.
func (s *Script) RecordChange() { s.changed = true }

// Changed reports whether a command of the script has had an effect.
func (s *Script) Changed() bool { return s.changed }

// CheckEnd pays for a look at the changed keys, if a shortage needs that. It returns the refusal for which the whole
// script must be undone, or "".
func (s *Script) CheckEnd(reply []byte) (refusal string) {
	if s.facts.LowDisk && s.failsForDisk(reply) {
		return verdict.LowDisk
	}
	if s.facts.Overfull && s.failsForMemory() {
		return command.OutOfMemory
	}
	return ""
}

// failsForDisk reports whether a low disk refuses a script as a whole: it has added too much, or it has changed nothing and passes on
// the refusal of a command. Its client then gets the code MISCONF, which promises that nothing has changed. A script cannot
// return that code itself.
func (s *Script) failsForDisk(reply []byte) bool {
	switch {
	case s.changed && s.drains():
		return s.breaksWorkerRule()
	case s.changed:
		return s.growth() > workerGrowth
	}
	return bytes.HasPrefix(reply, []byte("-")) && bytes.Contains(reply, []byte(verdict.LowDisk))
}

// failsForMemory reports whether the reserve for workers refuses a script as a whole.
func (s *Script) failsForMemory() bool {
	if !s.added || !s.drains() {
		return false
	}
	return s.growth() > 0 && s.facts.Memory.BeyondDrainReserve() || s.breaksWorkerRule()
}

// breaksWorkerRule pays for a look at the changed keys, and returns whether the script breaks rule 2 of drain.go.
func (s *Script) breaksWorkerRule() bool {
	if !s.added || s.growth() <= 0 {
		return false
	}
	space := s.facts.Space
	s.facts.Budget.Spend(work.Key * space.Journal.Len())
	allowance := workerGrowth + growthPerElement*int64(space.Journal.Taken) + s.resultAllowance()
	return s.growth() > allowance || !space.HasShrunkAKey()
}

// growth returns the bytes that the script has added to the keys.
func (s *Script) growth() int64 { return s.facts.Space.Bytes - s.bytesBefore }

// resultAllowance returns the bytes that the script may add to store its arguments.
func (s *Script) resultAllowance() int64 {
	var size int64
	for _, arg := range s.facts.Args {
		size += int64(len(arg))
	}
	return resultCopies * min(size, maxResult)
}
