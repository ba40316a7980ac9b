package shortage

import (
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

// Facts are the shortages that a command meets. They are cheap to collect.
type Facts struct {
	ReadOnly    bool // the group follows a source
	LowDisk     bool // the command has the mark [request.Command.LowDisk]
	FewReplicas bool // the command has the mark [request.Command.FewReplicas]
	Full        bool // [Memory.FullForClients] without a reserve; it matters only to a command that grows
	Draining    bool // [DrainReserve.InUse]
	LongList    bool // [Lists.Refuse]
}

// None reports whether no shortage applies. [Check] would then pass any command, so nobody needs to collect a [State].
func (f Facts) None() bool { return f == Facts{} }

// State is what the exceptions for workers need to know.
type State struct {
	Memory   Memory
	Now      int64              // log time in ms
	DB       *keyspace.Database // of the command
	Programs Programs
}

// Verdict is the result of [Check]. The zero value lets the command run.
type Verdict struct {
	// Refusal is the error reply to a command that must not run.
	Refusal string
	// Deferred is the error for a command that may run, but must be undone unless its reply is [FoundPresent].
	Deferred string
	// LacksDisk means that the command needs space that a low disk does not give, even if another refusal comes first.
	LacksDisk bool
	// Work is the cost of the check in ns.
	Work int64
}

// Refuses reports whether the command is refused, at once or at its end.
func (v Verdict) Refuses() bool { return v.Refusal != "" || v.Deferred != "" }

// Check decides whether a command or transaction is refused, and why. A [Script] checks the commands of a script.
func Check(f Facts, s *State, cmd *request.Command, a *request.Admission) Verdict {
	l := lacks{readOnly: f.ReadOnly, replicas: f.FewReplicas}
	var v Verdict
	switch {
	case cmd.Waiting || cmd.Purpose == request.ForRefund: // a blocked client was checked when it began, and a refund must not fail
	case a.Grows:
		l.memory, l.disk, v.Work = s.lacksForGrowth(f, cmd.Args, a)
		l.longList = f.LongList
	default:
		l.drainReserve = s.Memory.PausesWorker(a.Spec, cmd.Args)
	}
	v.LacksDisk = l.disk
	if (l.memory || l.disk) && MayFindPresent(s.Memory.Level, a.Spec) {
		v.Deferred = l.refusal(a)
		l.memory = false
		l.disk = false
	}
	v.Refusal = l.refusal(a)
	return v
}

// lacks has the shortages that remain for one command after all exceptions.
type lacks struct {
	readOnly     bool // the group follows a source
	disk         bool // the command gets no more disk space
	memory       bool // the command gets no more memory
	longList     bool // the command pushes to a list above max-list-bytes
	drainReserve bool // the command takes a job, and the workers have used up their reserve
	replicas     bool // min-replicas-to-write is not met
	inScript     bool
}

// refusal is the list of all reasons to refuse a valid command, in their order. It returns "" if the command may run.
func (l lacks) refusal(a *request.Admission) string {
	lacksReplicas := a.NeedsReplicas && l.replicas
	switch {
	case l.readOnly && a.ChangesData():
		return asReplyTo(a, verdict.ReadOnly)
	case a.Grows && l.disk:
		return verdict.LowDisk
	case lacksReplicas && l.inScript: // as in Redis, only a script checks the replicas before the memory
		return verdict.NoReplicas
	case a.Grows && l.memory:
		return command.OutOfMemory
	case l.longList:
		return verdict.LongList
	case l.drainReserve:
		return command.OutOfMemory
	case lacksReplicas:
		return asReplyTo(a, verdict.NoReplicas)
	}
	return ""
}

// asReplyTo adds the prefix with which Redis refuses EXEC, if the command is a transaction.
func asReplyTo(a *request.Admission, refusal string) string {
	if a.Transaction != nil {
		return verdict.Discarded + refusal
	}
	return refusal
}

// lacksForGrowth applies the exceptions for workers to a command that may grow the data. It returns what the command
// still lacks, and the cost of finding that out.
func (s *State) lacksForGrowth(f Facts, args [][]byte, a *request.Admission) (memory, disk bool, cost int64) {
	level := s.Memory.Level
	memory = f.Full && s.Memory.LacksFor(a.Spec, args, a.Transaction)
	disk = f.LowDisk && !movesFreely(level, a.Spec, args, a.Transaction)
	if !memory && !disk {
		return false, false, 0
	}
	if level >= release.DrainingWorkers && renews(s.DB, s.Now, a.Spec, args) {
		return memory && s.Memory.BeyondDrainReserve(), false, 0
	}
	if s.Programs.loadsForWorker(level, a.Spec, args) {
		return false, false, 0
	}
	reloads, cost := s.Programs.Reloads(level, a.Spec, args)
	if reloads {
		return false, false, cost
	}
	return memory, disk, cost
}

// RefusedForDisk reports whether a reply is [verdict.LowDisk].
func RefusedForDisk(reply []byte) bool { return string(reply) == "-"+verdict.LowDisk+"\r\n" }
