package kv

import (
	"bytes"
	"slices"

	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// A group whose memory or disk is full must still let workers drain their queues. They do that with scripts, and begin by
// loading them. Only the state can tell whether such a command needs more. It knows its memory, but a disk belongs to one
// member. So a member that finds a disk low stamps the command, and all members decide alike by that stamp.

// errLowDisk belongs to the log format.
const errLowDisk = "MISCONF a disk of the group has less than --min-free-bytes free: writes that need more are refused until space is free; diskvctl status names the member"

// MayNeedNoSpace reports whether only the state can tell if a command that [Prepared.Grows] needs more disk space. From
// feature level 0.5 on, such a command gets the stamp [Command.LowDisk] in place of a refusal.
func (p *Prepared) MayNeedNoSpace() bool { return p.mayNeedNoSpace }

// loadsProgram reports whether a command is SCRIPT LOAD or FUNCTION LOAD.
func loadsProgram(s *Spec) bool { return s.Flags&command.StoredPrograms != 0 && s.Name == "load" }

// shortages returns the conditions of a logged command, outside scripts.
func (s *Store) shortages(cmd *Command, a *admission) conditions {
	c := conditions{fewReplicas: cmd.FewReplicas, readOnly: s.replicaOf.ReadOnly()}
	if cmd.Waiting || cmd.Purpose == ForRefund {
		return c
	}
	if !a.Grows {
		c.pausesWorker = s.pausesWorker(a.Spec, cmd.Args)
		return c
	}
	c.full = s.lacksMemoryFor(a.Spec, cmd.Args, a.Transaction)
	c.lowDisk = cmd.LowDisk && !s.movesFreely(a.Spec, cmd.Args, a.Transaction)
	if (c.full || c.lowDisk) && s.renews(&s.space.DBs[cmd.DB], a.Spec, cmd.Args) {
		c.full = c.full && s.beyondDrainReserve()
		c.lowDisk = false
	}
	if (c.full || c.lowDisk) && (s.loadsForWorker(a.Spec, cmd.Args) || s.reloads(a.Spec, cmd.Args)) {
		c.full, c.lowDisk = false, false
	}
	return c
}

// movesFreely reports whether a command with the flag DenyOOM counts as no growth.
func (s *Store) movesFreely(spec *Spec, args [][]byte, t *request.Transaction) bool {
	return s.has(release.DrainingWorkers) && onlyMoves(spec, args, t)
}

// lacksMemoryFor reports whether the memory limit refuses a command with that flag.
func (s *Store) lacksMemoryFor(spec *Spec, args [][]byte, t *request.Transaction) bool {
	switch {
	case !s.fullForClients(0):
		return false
	case !s.movesFreely(spec, args, t):
		return true
	case completesMove(spec, args, t):
		return s.hasDrawn(2 * drainReserveBytes)
	}
	return s.beyondDrainReserve()
}

// shortagesOf returns the conditions of a script's next command. The memory at the start decides, and a script that has
// written goes on, so that it does not stop halfway. Its end judges what it has added.
func (h *scriptHost) shortagesOf(spec *Spec, args [][]byte) conditions {
	c := h.outer
	found := conditions{fewReplicas: c.FewReplicas, inScript: true, readOnly: refusesWrites(c)}
	drains := c.Has(release.DrainingWorkers)
	h.renewing = (h.full || c.LowDisk) && (storeOf(c).renews(h.inner.DB, spec, args) || drains && isBullMQStalledCheck(spec, args))
	if drains && spec.Flags&command.Moves != 0 || h.renewing {
		found.full = h.overfull && !h.changed && c.Env.BeyondDrainReserve()
		return found
	}
	found.full = h.full && !h.wrote && h.flags&script.AllowOOM == 0 || h.overfull && (!drains || !h.changed)
	found.lowDisk = c.LowDisk && !h.changed
	return found
}

// reloads reports whether a command loads a script or a library that the group already has.
func (s *Store) reloads(spec *Spec, args [][]byte) bool {
	source := args[len(args)-1]
	if !s.has(release.ReloadsWhenFull) || !loadsProgram(spec) || len(source) > program.Rules(s.level).MaxSource() {
		return false
	}
	s.work += int64(work.Hash * len(source))
	if slices.Contains(scriptSubcommands, spec) {
		var pace work.Budget
		s.pausing.enable(&pace)
		return s.programs.Script(script.Digest(source, pace.Pass)) != nil
	}
	for l := range s.programs.Libraries {
		if l.Source == string(source) {
			return true
		}
	}
	return false
}

// failsForDisk reports whether a low disk refuses a script as a whole: it has added too much, or it has changed nothing and passes on
// the refusal of a command. Its client then gets the code MISCONF, which promises that nothing has changed. A script cannot
// return that code itself.
func (h *scriptHost) failsForDisk(reply []byte) bool {
	switch {
	case !h.outer.LowDisk:
		return false
	case h.changed && h.outer.Has(release.DrainingWorkers):
		return h.breaksWorkerRule()
	case h.changed:
		return h.outer.Space.Bytes-h.bytesBefore > workerGrowth
	}
	return failedAt(reply, 0) && bytes.Contains(reply, []byte(errLowDisk))
}

// refusedForDisk reports whether a reply is the refusal of a low disk.
func refusedForDisk(reply []byte) bool { return string(reply) == "-"+errLowDisk+"\r\n" }
