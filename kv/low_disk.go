package kv

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/diskspace"
	"diskv/internal/state/feedqueue"
	"diskv/kv/internal/command"
	"diskv/kv/internal/lowdisk"
	"diskv/kv/internal/spill"
	"diskv/shard"
)

// A refusal by the state comes too late for a low disk: the log already has the call with all its arguments, and a client
// that retries fills the disk with them. So a member refuses before the log what it can foresee, in three steps:
//
//  1. It tries the scripts of a call up to their first permitted write, and refuses the call if the state would.
//  2. Some refusals come after such a write. They are waste, which package lowdisk bounds.
//  3. Any write takes some space in the log. So on a disk that is nearly full, clients may only delete whole keys,
//     then only large ones, and at last only flush a database.
//
// Writes that change nothing stay out of the log too: see low_disk_idle.go. For those that free nothing, see low_disk_circles.go.
//
// None of this is part of the state. A refused command has not run, so an outdated view can only refuse too much or too little.

// errSpent returns the error for a write whose source has used up its part of the allowance.
func errSpent(effect lowdisk.Effect) string {
	const untilFree = " until space is free"
	writes, advice := "refused or growing calls of this script", "the script is refused"+untilFree
	switch effect {
	case lowdisk.Large:
		writes, advice = "large calls of this script", "pass less than 2 KiB of arguments"+untilFree
	case lowdisk.Pending:
		writes, advice = "large calls of scripts that are under way", "try again"
	case lowdisk.Idle:
		writes, advice = "writes that change nothing", "this one is refused"+untilFree
	case lowdisk.Postpones:
		writes, advice = "writes that only extend a time to live", "this one is refused"+untilFree
	case lowdisk.Untried:
		writes, advice = "calls of this command", "free some space, or use another member"
	default:
	}
	return "MISCONF a disk of the group has less than --min-free-bytes free, and " + writes + " have used up their share of it: " +
		advice + "; diskvctl status names the member"
}

const (
	errNoRewrites = "MISCONF a disk of the group has no space to write a changed value to a new value file: delete keys or free some space; " +
		"diskvctl status names the member"
	errSmallDeletion = "MISCONF a disk of the group is nearly full, and this deletion frees too little for its size: name only keys that exist, " +
		"and delete the largest first; diskvctl status names the member"
	errFull       = "MISCONF a disk of the group is full: only FLUSHDB and FLUSHALL may write until space is free; diskvctl status names the member"
	errNearlyFull = diskspace.NearlyFull
)

// TakesLowDiskStamp reports whether a command gets the stamp [Command.LowDisk] in place of a refusal, in a group with a feature level.
func (p *Prepared) TakesLowDiskStamp(level release.Level) bool {
	if p.mayNeedNoSpace {
		return level >= release.StampedLowDisk
	}
	return p.Grows && (p.OnlyMoves(level) || p.mayRenew(level) || p.mayFindPresent(level))
}

// OnlyMoves reports whether a command outside scripts needs more space only to move elements, which is no growth from feature level 0.6 on.
func (p *Prepared) OnlyMoves(level release.Level) bool {
	return level >= release.DrainingWorkers && p.spec != nil && onlyMoves(p.spec, p.Command.Args, p.transaction)
}

// LogSpace has the bytes that the log may still take on a low disk: for any write, and for the deletion of keys.
type LogSpace struct {
	ForWrites, ForDeletions int64
	// NoRewrites means that the disk has no space to write a changed value from a value file again.
	NoRewrites bool
}

const (
	// idleArguments is the number of bytes by which a deletion on a nearly full disk may exceed the keys that it frees.
	idleArguments = 1 << 10
	// The last part of the space for deletions, with this divisor, is for those that free this multiple of their size.
	lastShare, lastGain = 4, 16
)

// affords reports whether a nearly full disk takes a deletion of some size that frees some bytes. Small deletions
// would otherwise use up the space that the deletion of a large key needs.
func (l LogSpace) affords(size, freed int64) bool {
	last := (l.ForDeletions - l.ForWrites) / lastShare
	if l.ForDeletions-size < last {
		return freed >= lastGain*(size+framingBytes)
	}
	return size <= freed+idleArguments
}

// ForgetScreened tells the store that the calls which [Store.RefuseOnLowDisk] has let pass are no longer under way.
func (s *Store) ForgetScreened() { s.lowDisk.allowance.ForgetPending() }

// LoggedBytes returns about the size of the log that this store has applied.
func (s *Store) LoggedBytes() int64 { return s.lowDisk.logged }

// EndLowDisk forgets the waste on a low disk.
func (s *Store) EndLowDisk() {
	s.lowDisk.allowance = lowdisk.Allowance{}
	s.lowDisk.debts = lowdisk.Debts{}
	s.lowDisk.following = false
}

// lowDiskWatch is what this process has seen of the log.
type lowDiskWatch struct {
	logged    int64
	allowance lowdisk.Allowance
	debts     lowdisk.Debts
	outcome   lowdisk.Outcome // of the present call
	following bool            // debts learns of each logged write
}

// mayBeIdle reports whether a call counts as idle after its dry run. If the outcome of a run with chance decided that, a script that writes
// with probability p would write with p². A poll that reads the clock still passes when a job is due, or its queue would never drain.
func (run dryRun) mayBeIdle() bool { return run.sawChance || run.effect == dryUnchanged }

// framingBytes is about the size of the records around the commands of a slot.
const framingBytes = 128

// RefuseOnLowDisk returns the error for an encoded write that must stay out of the log while a disk is low, or "". It leaves the state alone,
// and never pauses. now is the log time in ns. No other command may be under way.
func (s *Store) RefuseOnLowDisk(encoded []byte, now int64, space LogSpace) (refusal string) {
	s.examineWrite(encoded, func(cmd *Command, a *admission) { refusal = s.refuseOnLowDisk(encoded, cmd, a, now, space) })
	return refusal
}

// examineWrite decodes a write outside the log, and calls examine if it would run. That cannot pause, or wait for a value on disk.
func (s *Store) examineWrite(encoded []byte, examine func(*Command, *admission)) {
	outer := s.values.Begin(spill.Outside)
	defer s.values.Resume(outer)
	pausing := s.pausing.pause
	s.pausing.pause = nil
	defer func() { s.pausing.pause = pausing }()
	defer s.endCommand()
	cmd := &s.decoded
	if cmd.decode(encoded, s.level) != nil {
		return
	}
	a, refusal := s.admit(cmd)
	if refusal == "" && (!a.keyed || s.shards.Serves(a.shard)) && !s.isRepeated(cmd) {
		examine(cmd, a)
	}
}

func (s *Store) refuseOnLowDisk(encoded []byte, cmd *Command, a *admission, now int64, space LogSpace) string {
	size, allowance := int64(len(encoded)), &s.lowDisk.allowance
	free := lowdisk.Space{ForWrites: space.ForWrites, ForDeletions: space.ForDeletions}
	switch {
	case size > space.ForDeletions && !s.flushesKeys(cmd.DB, a):
		return errFull
	case size > space.ForWrites && !s.isVital(cmd.DB, a, cmd.Args):
		return errNearlyFull
	case size > space.ForWrites && deletesKeys(a) && !s.flushesKeys(cmd.DB, a) && !space.affords(size, s.deletedBytes(cmd, a)):
		return errSmallDeletion
	case space.NoRewrites && s.mayRewrite(encoded, a) && !s.isVital(cmd.DB, a, cmd.Args):
		return errNoRewrites
	}
	if size > space.ForWrites && !deletesKeys(a) {
		if admitted := allowance.Admit(lowdisk.Source{Effect: lowdisk.Exempt}, len(encoded), free); !admitted {
			return errNearlyFull
		}
	}
	if !cmd.LowDisk {
		return ""
	}
	allowance.Measure(free.ForWrites, s.space.Bytes)
	foreseen := dryChanges
	if s.mayFindPresent(a) {
		foreseen = s.foresee(now, a)
	}
	switch {
	case s.shortages(cmd, a).lowDisk && foreseen == dryChanges:
		return errLowDisk
	case allowance.IsSpent(lowdisk.Source{Effect: lowdisk.Overwrites}, free) && s.renews(&s.space.DBs[cmd.DB], a.spec, cmd.Args):
		return errLowDisk
	case !a.mayGrow:
		return ""
	}
	return s.refuseCall(&lowdisk.Call{Scripts: s.scriptsOf(cmd, a), Bytes: len(encoded), Held: s.declaredBytes(cmd, a)}, a, now, free)
}

// refuseCall is refuseOnLowDisk for the decoded call of scripts.
func (s *Store) refuseCall(call *lowdisk.Call, a *admission, now int64, free lowdisk.Space) string {
	allowance := &s.lowDisk.allowance
	if spent := allowance.Judge(call, free); spent != lowdisk.None {
		return errSpent(spent)
	}
	run := s.runLeadingScripts(now, a)
	if run.effect == dryRefused && !run.sawChance {
		return errLowDisk
	}
	if run.mayBeIdle() && allowance.BarsIdle(call) {
		return errSpent(lowdisk.Idle)
	}
	if admitted := allowance.AdmitCall(call); !admitted {
		return errSpent(lowdisk.Pending)
	}
	return ""
}

// mayRewrite reports whether a write may change a value that is on disk. A script need not declare its keys, so it counts once the
// changed values have filled their memory.
func (s *Store) mayRewrite(encoded []byte, a *admission) bool {
	return s.values.Rewrites(encoded) > 0 || a.mayGrow && s.values.Overfull()
}

// isRepeated reports whether the session of a command answers it without running it.
func (s *Store) isRepeated(cmd *Command) bool {
	if !cmd.Session.IsValid() {
		return false
	}
	_, kept, refusal := s.sessions.Admit(cmd.Session, cmd.Seq, cmd.sessionOwner(), s.now())
	return kept != nil || refusal != ""
}

// flushesKeys reports whether a command is a flush that finds keys. It can follow itself only after another write.
func (s *Store) flushesKeys(db uint8, a *admission) bool {
	return a.spec.Name == "flushall" && s.space.Keys > 0 || a.spec.Name == "flushdb" && s.space.DBs[db].Keys > 0
}

var keyDeletions = specsOf("del", "unlink", "getdel")

// isVital reports whether a write may take the last space of a disk: it deletes a key, completes a pop, or has no keys and is an operator's.
func (s *Store) isVital(db uint8, a *admission, args [][]byte) bool {
	switch {
	case a.transaction != nil:
		vital := func(c admitted) bool { return c.write && s.isVital(db, &c.admission, c.args) }
		other := func(c admitted) bool { return c.write && !keyDeletions[c.spec] && !vital(c) }
		return slices.ContainsFunc(a.transaction.commands, vital) && !slices.ContainsFunc(a.transaction.commands, other)
	case keyDeletions[a.spec]:
		return slices.ContainsFunc(args[1:], func(key []byte) bool {
			_, present := s.space.DBs[db].Get(shard.Of(key), key)
			return present
		})
	case a.spec.Name == "flushall" || a.spec.Name == "flushdb":
		return s.flushesKeys(db, a)
	case a.keyed:
		return savesTakenJob(a.spec, args)
	}
	return !a.grows && !a.mayGrow && !a.spec.MayPublish() && a.spec.Name != feedqueue.Command
}

// deletesKeys reports whether a vital write frees space. Any other one can be repeated for ever. So can a transaction with a flush,
// until the first one of its pipeline is applied.
func deletesKeys(a *admission) bool {
	if a.transaction != nil {
		return !slices.ContainsFunc(a.transaction.commands, func(c admitted) bool { return c.write && !keyDeletions[c.spec] })
	}
	return keyDeletions[a.spec] || a.spec.Name == "flushall" || a.spec.Name == "flushdb"
}

// runLeadingScripts runs the decoded command dry, up to its first permitted or plain write.
func (s *Store) runLeadingScripts(now int64, a *admission) dryRun {
	if !s.has(release.ScriptTrials) || s.replicaOf.withholds(a) {
		return dryRun{effect: dryUnknown}
	}
	plain := -1
	if t := a.transaction; t != nil {
		plain = slices.IndexFunc(t.commands, func(c admitted) bool { return c.write && !c.spec.RunsScript() })
		if plain >= 0 {
			t.commands = t.commands[:plain]
		}
	}
	run := s.runDry(nil, now, a, forRefusal)
	if plain >= 0 && run.effect == dryUnchanged {
		run.effect = dryUnknown
	}
	return run
}

// partsOf returns the commands of a transaction, or the command itself.
func partsOf(cmd *Command, a *admission) []admitted {
	if a.transaction != nil {
		return a.transaction.commands
	}
	return []admitted{{*a, cmd.Args}}
}

// declaredBytes returns the size of the items that a command or transaction declares.
func (s *Store) declaredBytes(cmd *Command, a *admission) int64 {
	return s.itemBytes(cmd.DB, partsOf(cmd, a))
}

// deletedBytes returns the size of the items that a command or transaction deletes by name.
func (s *Store) deletedBytes(cmd *Command, a *admission) int64 {
	other := func(c admitted) bool { return !keyDeletions[c.spec] }
	return s.itemBytes(cmd.DB, slices.DeleteFunc(slices.Clone(partsOf(cmd, a)), other))
}

// itemBytes returns the size of the items that some commands declare. Each item counts once.
func (s *Store) itemBytes(db uint8, commands []admitted) (bytes int64) {
	seen := map[string]bool{}
	for _, c := range commands {
		for _, key := range c.spec.Keys(c.args) {
			if it, present := s.space.DBs[db].Get(shard.Of(key), key); present && !seen[string(key)] {
				seen[string(key)] = true
				bytes += it.Size()
			}
		}
	}
	return bytes
}

// scriptsOf returns the scripts and functions that a command or transaction calls, and that may write.
func (s *Store) scriptsOf(cmd *Command, a *admission) (scripts []lowdisk.Script) {
	for _, c := range partsOf(cmd, a) {
		switch {
		case !c.mayGrow:
		case c.spec.Flags&command.StoredPrograms != 0:
			scripts = append(scripts, lowdisk.Script{Name: lowerName(c.args[1])})
		default:
			sha := s.scripting.names.Of(c.args[1], s.budget.Pass)
			scripts = append(scripts, lowdisk.Script{Name: sha, SourceBytes: len(c.args[1]), Unknown: s.programs.Script(sha) == nil})
		}
	}
	return scripts
}

// chargeLowDisk counts a logged command with the stamp, after its run.
func (s *Store) chargeLowDisk(cmd *Command, a *admission, reply []byte, changed bool) {
	if !a.mayGrow {
		if _, renewal := renewedValue(a.spec, cmd.Args); renewal {
			s.lowDisk.allowance.Charge(lowdisk.Source{Effect: lowdisk.Overwrites}, int64(cmd.Size()))
		}
		return
	}
	outcome := s.lowDisk.outcome
	outcome.Idle = !changed
	outcome.Refused = outcome.Refused || refusedForDisk(reply)
	s.lowDisk.allowance.ChargeCall(&lowdisk.Call{Scripts: s.scriptsOf(cmd, a), Bytes: cmd.Size()}, outcome)
}
