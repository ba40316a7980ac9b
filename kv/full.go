package kv

import (
	"bytes"
	"slices"

	"diskv/internal/release"
	"diskv/internal/script"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// A group whose memory or disk is full must still let workers drain their queues. They do that with scripts, and begin by
// loading them. Only the state can tell whether such a command needs more. It knows its memory, but a disk belongs to one
// member. So a member that finds a disk low stamps the command, and all members decide alike by that stamp.

// errLowDisk belongs to the log format.
const errLowDisk = "MISCONF a disk of the group has less than --min-free-bytes free: writes that need more are refused until space is free; diskvctl status names the member"

// lowDiskGrowth is the number of bytes that a script may add to the state on a low disk, after it has deleted something. That
// is enough to record a finished job. It belongs to the log format.
const lowDiskGrowth = 16 << 10

// MayNeedNoSpace reports whether only the state can tell if a command that [Prepared.Grows] needs more disk space. From
// feature level 0.5 on, such a command gets the stamp [Command.LowDisk] in place of a refusal.
func (p *Prepared) MayNeedNoSpace() bool { return p.mayNeedNoSpace }

// loadsProgram reports whether a command is SCRIPT LOAD or FUNCTION LOAD.
func loadsProgram(s *Spec) bool { return s.Flags&command.StoredPrograms != 0 && s.Name == "load" }

// shortages returns the conditions of a logged command, outside scripts.
func (s *Store) shortages(cmd *Command, a *admission) conditions {
	c := conditions{fewReplicas: cmd.FewReplicas, readOnly: s.replicaOf.readOnly()}
	if !a.grows || cmd.Waiting || cmd.Purpose == ForRefund {
		return c
	}
	c.full = s.full(0)
	c.lowDisk = cmd.LowDisk
	if (c.full || c.lowDisk) && s.reloads(a.spec, cmd.Args) {
		c.full, c.lowDisk = false, false
	}
	return c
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
	case h.changed:
		return h.outer.Space.Bytes-h.bytesBefore > lowDiskGrowth
	}
	return failedAt(reply, 0) && bytes.Contains(reply, []byte(errLowDisk))
}

// refusedForDisk reports whether a reply is the refusal of a low disk.
func refusedForDisk(reply []byte) bool { return string(reply) == "-"+errLowDisk+"\r\n" }
