package kv

import (
	"slices"

	"diskv/internal/state/diskspace"
	"diskv/internal/state/feedqueue"
	"diskv/kv/internal/request"
	"diskv/kv/internal/spill"
	"diskv/shard"
)

// A refusal by the state comes too late for a low disk: the log already has the call with all its arguments, and a client
// that retries fills the disk with them. So a member refuses before the log, at two thresholds:
//
//  1. A *low* disk refuses what the state would refuse. A script runs dry to its end for that. Writes that change nothing get
//     their replies outside the log (low_disk_idle.go).
//  2. Any write takes some space in the log. So on a disk that is *nearly full*, clients may only delete whole keys,
//     then only large ones, and at last only flush a database.
//
// Some writes enter the log *in vain* all the same: a script whose refusal no dry run has foreseen, or a write that changes nothing
// and cannot have a trial. After maxInVain bytes of those, a dry run must show that a write has an effect.
//
// Nobody judges whether an effect is useful. A client that rotates a list for ever reaches the second threshold, and stops there.
//
// None of this is part of the state. A refused command has not run, so an outdated view can only refuse too much or too little.

const (
	errInVain = "MISCONF a disk of the group has less than --min-free-bytes free, and writes that change nothing have used up their share of it: " +
		"this one is refused until space is free; diskvctl status names the member"
	errNoRewrites = "MISCONF a disk of the group has no space to write a changed value to a new value file: delete keys or free some space; " +
		"diskvctl status names the member"
	errSmallDeletion = "MISCONF a disk of the group is nearly full, and this deletion frees too little for its size: name only keys that exist, " +
		"and delete the largest first; diskvctl status names the member"
	errFull       = "MISCONF a disk of the group is full: only FLUSHDB and FLUSHALL may write until space is free; diskvctl status names the member"
	errNearlyFull = diskspace.NearlyFull
)

// TakesLowDiskStamp reports whether a command gets the stamp [Command.LowDisk] in place of a refusal.
func (p *Prepared) TakesLowDiskStamp() bool {
	return p.mayNeedNoSpace || p.Grows && (p.OnlyMoves() || p.mayRenew() || createsIfAbsent(p.spec))
}

// OnlyMoves reports whether a command outside scripts needs more space only to move elements, which is no growth.
func (p *Prepared) OnlyMoves() bool {
	return p.spec != nil && onlyMoves(p.spec, p.Command.Args, p.transaction)
}

// LogSpace has the bytes that the log may still take on a low disk: for any write, and for the deletion of keys.
type LogSpace struct {
	ForWrites, ForDeletions int64
	// NoRewrites means that the disk has no space to write a changed value from a value file again.
	NoRewrites bool
}

const (
	// maxInVain is the number of bytes that writes in vain may take of a low disk.
	maxInVain = 4 << 20
	// exemptShare is the divisor of the space for deletions for the vital writes that delete nothing.
	exemptShare = 8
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

// LoggedBytes returns about the size of the log that this store has applied.
func (s *Store) LoggedBytes() int64 { return s.lowDisk.logged }

// EndLowDisk forgets what writes have taken of a low disk.
func (s *Store) EndLowDisk() { s.lowDisk = lowDiskWatch{logged: s.lowDisk.logged} }

// lowDiskWatch is what this process has seen of the log, in bytes.
type lowDiskWatch struct {
	logged int64
	inVain int64 // since the disk became low
	exempt int64 // of the vital writes that have passed a nearly full disk, and delete nothing
}

func (w *lowDiskWatch) isSpent() bool { return w.inVain >= maxInVain }

// admitInVain counts a write that will probably change nothing. It returns the error instead if the write must stay out of the log.
func (w *lowDiskWatch) admitInVain(size int64) (refusal string) {
	if w.isSpent() {
		return errInVain
	}
	w.inVain += size + framingBytes
	return ""
}

// admitExempt is the same for a vital write that deletes nothing, on a nearly full disk.
func (w *lowDiskWatch) admitExempt(size int64, space LogSpace) (refusal string) {
	if w.exempt+size > (space.ForDeletions-space.ForWrites)/exemptShare {
		return errNearlyFull
	}
	w.exempt += size + framingBytes
	return ""
}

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
	if cmd.Decode(encoded, s.level) != nil {
		return
	}
	a, refusal := s.admit(cmd)
	if refusal == "" && (!a.Keyed || s.shards.Serves(a.Shard)) && !s.isRepeated(cmd) {
		examine(cmd, a)
	}
}

func (s *Store) refuseOnLowDisk(encoded []byte, cmd *Command, a *admission, now int64, space LogSpace) string {
	size := int64(len(encoded))
	switch {
	case size > space.ForDeletions && !s.flushesKeys(cmd.DB, &a.Admission):
		return errFull
	case size > space.ForWrites && !s.isVital(cmd.DB, &a.Admission, cmd.Args):
		return errNearlyFull
	case size > space.ForWrites && deletesKeys(a) && !s.flushesKeys(cmd.DB, &a.Admission) && !space.affords(size, s.deletedBytes(cmd, a)):
		return errSmallDeletion
	case space.NoRewrites && s.mayRewrite(encoded, a) && !s.isVital(cmd.DB, &a.Admission, cmd.Args):
		return errNoRewrites
	}
	if size > space.ForWrites && !deletesKeys(a) {
		if refusal := s.lowDisk.admitExempt(size, space); refusal != "" {
			return refusal
		}
	}
	switch {
	case !cmd.LowDisk:
		return ""
	case s.shortages(cmd, a).lowDisk:
		return s.refuseGrowth(now, a)
	case a.MayGrow:
		return s.refuseScripts(now, a, size)
	}
	return ""
}

// refuseGrowth returns the error for the decoded write that needs more space, or "" if it may find its group or consumer present.
func (s *Store) refuseGrowth(now int64, a *admission) string {
	if !s.mayFindPresent(a) {
		return errLowDisk
	}
	if effect := s.foresee(now, a); effect == dryChanges {
		return errLowDisk
	}
	return ""
}

// refuseScripts runs the decoded call or transaction dry to its end, and returns its error or "".
func (s *Store) refuseScripts(now int64, a *admission, size int64) string {
	effect := dryUnknown
	if !s.replicaOf.Withholds(&a.Admission) && a.mayRunToEnd() {
		effect = s.runDry(nil, now, a, forRefusal).effect
	}
	switch {
	case effect == dryRefused:
		return errLowDisk
	case effect == dryUnchanged:
		return s.lowDisk.admitInVain(size)
	case effect == dryUnknown && s.lowDisk.isSpent():
		return errInVain
	}
	return ""
}

// mayRunToEnd reports whether a dry run can roll back all plain writes of a transaction. The host of a script checks its commands.
func (a *admission) mayRunToEnd() bool {
	lasts := func(c request.Part) bool { return c.Write && !c.Spec.RunsScript() && !rollsBack(c.Spec) }
	return a.Transaction == nil || !slices.ContainsFunc(a.Transaction.Commands, lasts)
}

// rollsBack reports whether a write leaves no trace in a dry run. A message leaves only when its command commits.
func rollsBack(spec *Spec) bool { return undoableWrites[spec] || spec.Flags&PubSub != 0 }

// mayRewrite reports whether a write may change a value that is on disk. A script need not declare its keys, so it counts once the
// changed values have filled their memory.
func (s *Store) mayRewrite(encoded []byte, a *admission) bool {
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

// flushesKeys reports whether a command is a flush that finds keys. It can follow itself only after another write.
func (s *Store) flushesKeys(db uint8, a *request.Admission) bool {
	return a.Spec.Name == "flushall" && s.space.Keys > 0 || a.Spec.Name == "flushdb" && s.space.DBs[db].Keys > 0
}

var keyDeletions = specsOf("del", "unlink", "getdel")

// isVital reports whether a write may take the last space of a disk: it deletes a key, completes a pop, or has no keys and is an operator's.
func (s *Store) isVital(db uint8, a *request.Admission, args [][]byte) bool {
	switch {
	case a.Transaction != nil:
		vital := func(c request.Part) bool { return c.Write && s.isVital(db, &c.Admission, c.Args) }
		other := func(c request.Part) bool { return c.Write && !keyDeletions[c.Spec] && !vital(c) }
		return slices.ContainsFunc(a.Transaction.Commands, vital) && !slices.ContainsFunc(a.Transaction.Commands, other)
	case keyDeletions[a.Spec]:
		return slices.ContainsFunc(args[1:], func(key []byte) bool {
			_, present := s.space.DBs[db].Get(shard.Of(key), key)
			return present
		})
	case a.Spec.Name == "flushall" || a.Spec.Name == "flushdb":
		return s.flushesKeys(db, a)
	case a.Keyed:
		return savesTakenJob(a.Spec, args)
	}
	return !a.Grows && !a.MayGrow && !a.Spec.MayPublish() && a.Spec.Name != feedqueue.Command
}

// deletesKeys reports whether a vital write frees space. Any other one can be repeated for ever. So can a transaction with a flush,
// until the first one of its pipeline is applied.
func deletesKeys(a *admission) bool {
	if a.Transaction != nil {
		return !slices.ContainsFunc(a.Transaction.Commands, func(c request.Part) bool { return c.Write && !keyDeletions[c.Spec] })
	}
	return keyDeletions[a.Spec] || a.Spec.Name == "flushall" || a.Spec.Name == "flushdb"
}

// partsOf returns the commands of a transaction, or the command itself.
func partsOf(cmd *Command, a *admission) []request.Part {
	if a.Transaction != nil {
		return a.Transaction.Commands
	}
	return []request.Part{{Admission: a.Admission, Args: cmd.Args}}
}

// deletedBytes returns the size of the items that a command or transaction deletes by name. Each item counts once.
func (s *Store) deletedBytes(cmd *Command, a *admission) (bytes int64) {
	seen := map[string]bool{}
	for _, c := range partsOf(cmd, a) {
		if !keyDeletions[c.Spec] {
			continue
		}
		for _, key := range c.Spec.Keys(c.Args) {
			if it, present := s.space.DBs[cmd.DB].Get(shard.Of(key), key); present && !seen[string(key)] {
				seen[string(key)] = true
				bytes += it.Size()
			}
		}
	}
	return bytes
}
