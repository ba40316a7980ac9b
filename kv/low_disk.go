package kv

import (
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/shortage"
	"diskv/kv/internal/spill"
)

// A member refuses writes before the log while a disk is low. [shortage.Disk] has the reasons and the thresholds. This file
// adds the dry runs, which foresee what the state would refuse.

// LogSpace has the bytes that the log may still take on a low disk.
type LogSpace = shortage.LogSpace

// MayNeedNoSpace reports whether only the state can tell if a command that [Prepared.Grows] needs more disk space. From
// feature level 0.5 on, such a command gets the stamp [Command.LowDisk] in place of a refusal.
func (p *Prepared) MayNeedNoSpace() bool { return p.mayNeedNoSpace }

// TakesLowDiskStamp reports whether a command gets the stamp [Command.LowDisk] in place of a refusal.
func (p *Prepared) TakesLowDiskStamp() bool {
	if p.mayNeedNoSpace {
		return true
	}
	if !p.Grows || p.spec == nil {
		return false
	}
	return p.OnlyMoves() || shortage.MayRenew(p.spec, p.Command.Args) || shortage.CreatesIfAbsent(p.spec)
}

// OnlyMoves reports whether a command outside scripts needs more space only to move elements, which is no growth.
// At an earlier feature level, the state may refuse it all the same.
func (p *Prepared) OnlyMoves() bool {
	return p.spec != nil && shortage.OnlyMoves(release.Current, p.spec, p.Command.Args, p.transaction)
}

// LoggedBytes returns about the size of the log that this store has applied.
func (s *Store) LoggedBytes() int64 { return s.lowDisk.Logged() }

// EndLowDisk forgets what writes have taken of a low disk.
func (s *Store) EndLowDisk() { s.lowDisk.EndLow() }

// RefuseOnLowDisk returns the error for an encoded write that must stay out of the log while a disk is low, or "". It leaves the state alone,
// and never pauses. now is the log time in ns. No other command may be under way.
func (s *Store) RefuseOnLowDisk(encoded []byte, now int64, space LogSpace) (refusal string) {
	s.examineWrite(encoded, func(cmd *Command, a *exec.Request) { refusal = s.refuseOnLowDisk(encoded, cmd, a, now, space) })
	return refusal
}

// examineWrite decodes a write outside the log, and calls examine if it would run. That cannot pause, or wait for a value on disk.
func (s *Store) examineWrite(encoded []byte, examine func(*Command, *exec.Request)) {
	outer := s.values.Begin(spill.Outside)
	defer s.values.Resume(outer)
	pausing := s.exec.Pausing.Pause
	s.exec.Pausing.Pause = nil
	defer func() { s.exec.Pausing.Pause = pausing }()
	defer s.endCommand()
	cmd := &s.decoded
	if cmd.Decode(encoded, s.level) != nil {
		return
	}
	a, refusal := s.admit(cmd)
	if refusal == "" && (!a.Keyed || s.shards.Serves(a.Shard)) && !s.isRepeated(cmd) {
		examine(cmd, a)
	}
}

func (s *Store) refuseOnLowDisk(encoded []byte, cmd *Command, a *exec.Request, now int64, space LogSpace) string {
	size := int64(len(encoded))
	w := shortage.Write{
		Admission: &a.Admission, Args: cmd.Args, Size: size, Rewrites: space.NoRewrites && s.mayRewrite(encoded, a),
		DB: &s.space.DBs[cmd.DB], AnyKeys: s.space.Keys > 0,
	}
	refusal := s.lowDisk.Admit(&w, space)
	if refusal != "" {
		return refusal
	}
	if !cmd.LowDisk {
		return ""
	}
	verdict := s.checkShortage(cmd, a)
	switch {
	case verdict.LacksDisk:
		return s.refuseGrowth(now, a)
	case a.MayGrow:
		return s.refuseScripts(now, a, size)
	}
	return ""
}

// refuseGrowth returns the error for the decoded write that needs more space, or "" if it may find its group or consumer present.
func (s *Store) refuseGrowth(now int64, a *exec.Request) string {
	if !shortage.MayFindPresent(s.level, a.Spec) {
		return verdict.LowDisk
	}
	if effect := s.foresee(now, a); effect == exec.Changes {
		return verdict.LowDisk
	}
	return ""
}

// refuseScripts runs the decoded call or transaction dry to its end, and returns its error or "".
func (s *Store) refuseScripts(now int64, a *exec.Request, size int64) string {
	effect := exec.Unknown
	if !s.replicaOf.Withholds(&a.Admission) && exec.MayRehearse(&a.Admission) {
		effect = s.effectOfDryRun(command.Rehearsal, now, a)
	}
	switch {
	case effect == exec.Refused:
		return verdict.LowDisk
	case effect == exec.Unchanged:
		return s.lowDisk.AdmitInVain(size)
	case effect == exec.Unknown && s.lowDisk.IsSpent():
		return verdict.NoSpaceForIdleWrites
	}
	return ""
}

// mayRewrite reports whether a write may change a value that is on disk. A script need not declare its keys, so it counts once the
// changed values have filled their memory.
func (s *Store) mayRewrite(encoded []byte, a *exec.Request) bool {
	return s.values.Rewrites(encoded) > 0 || a.MayGrow && s.values.Overfull()
}

// isRepeated reports whether the session of a command answers it without running it.
func (s *Store) isRepeated(cmd *Command) bool {
	if !cmd.Session.IsValid() {
		return false
	}
	_, kept, refusal := s.sessions.Admit(cmd.Session, cmd.Seq, cmd.SessionOwner(), s.now())
	return kept != nil || refusal != ""
}
