package shortage

import (
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/feedqueue"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// A refusal by the state comes too late for a low disk: the log already has the call with all its arguments, and a client
// that retries fills the disk with them. So a member refuses before the log, at two thresholds:
//
//  1. A *low* disk refuses what the state would refuse. A script runs dry to its end for that. Writes that change nothing get
//     their replies outside the log (kv/low_disk_idle.go).
//  2. Any write takes some space in the log. So on a disk that is *nearly full*, clients may only delete whole keys,
//     then only large ones, and at last only flush a database.
//
// Some writes enter the log *in vain* all the same: a script whose refusal no dry run has foreseen, or a write that changes nothing
// and cannot have a trial. After maxInVain bytes of those, a dry run must show that a write has an effect.
//
// Nobody checks whether an effect is useful. A client that rotates a list for ever reaches the second threshold, and stops there.
//
// None of this is part of the state. A refused command has not run, so an outdated view can only refuse too much or too little.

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

// Disk is what this process has seen of the log, in bytes.
type Disk struct {
	logged int64
	inVain int64 // since the disk became low
	exempt int64 // of the vital writes that have passed a nearly full disk, and delete nothing
}

// RecordSlot counts the records around the commands of a slot.
func (d *Disk) RecordSlot() { d.logged += framingBytes }

// RecordCommand counts an encoded command of the log.
func (d *Disk) RecordCommand(size int) { d.logged += int64(size) }

// RecordInVain counts a write that has taken space in the log of a low disk for nothing.
func (d *Disk) RecordInVain(size int64) { d.inVain += size + framingBytes }

// Logged returns about the size of all recorded slots and commands.
func (d *Disk) Logged() int64 { return d.logged }

// EndLow forgets what writes have taken of a low disk.
func (d *Disk) EndLow() { *d = Disk{logged: d.logged} }

// IsSpent reports whether the writes in vain have used up their share of a low disk.
func (d *Disk) IsSpent() bool { return d.inVain >= maxInVain }

// AdmitInVain counts a write that will probably change nothing. It returns the error instead if the write must stay out of the log.
func (d *Disk) AdmitInVain(size int64) (refusal string) {
	if d.IsSpent() {
		return verdict.NoSpaceForIdleWrites
	}
	d.RecordInVain(size)
	return ""
}

// admitExempt is the same for a vital write that deletes nothing, on a nearly full disk.
func (d *Disk) admitExempt(size int64, space LogSpace) (refusal string) {
	if d.exempt+size > (space.ForDeletions-space.ForWrites)/exemptShare {
		return verdict.DiskNearlyFull
	}
	d.exempt += size + framingBytes
	return ""
}

// framingBytes is about the size of the records around the commands of a slot.
const framingBytes = 128

// Write is a write that is about to enter the log of a low disk.
type Write struct {
	Admission *request.Admission
	Args      [][]byte
	Size      int64 // of its encoding
	Rewrites  bool  // it may change a value that is on disk

	DB      *keyspace.Database // in which it starts
	AnyKeys bool               // some database has keys
}

// Admit counts a write against the second threshold. It returns the error instead if the write must stay out of the log.
func (d *Disk) Admit(w *Write, space LogSpace) (refusal string) {
	nearlyFull := w.Size > space.ForWrites
	switch {
	case w.Size > space.ForDeletions && !w.flushesKeys(w.Admission.Spec):
		return verdict.DiskFull
	case nearlyFull && !w.isVital(w.Admission, w.Args):
		return verdict.DiskNearlyFull
	case nearlyFull && w.deletesKeys() && !w.flushesKeys(w.Admission.Spec) && !space.affords(w.Size, w.deletedBytes()):
		return verdict.DeletionTooSmall
	case space.NoRewrites && w.Rewrites && !w.isVital(w.Admission, w.Args):
		return verdict.NoSpaceForRewrites
	case nearlyFull && !w.deletesKeys():
		return d.admitExempt(w.Size, space)
	}
	return ""
}

func isFlush(spec *command.Spec) bool { return spec.Name == "flushall" || spec.Name == "flushdb" }

// isDeletion reports whether a command deletes the keys that it names.
func isDeletion(spec *command.Spec) bool {
	return spec.Name == "del" || spec.Name == "unlink" || spec.Name == "getdel"
}

// flushesKeys reports whether a command is a flush that finds keys. It can follow itself only after another write.
func (w *Write) flushesKeys(spec *command.Spec) bool {
	return spec.Name == "flushall" && w.AnyKeys || spec.Name == "flushdb" && w.DB.Keys > 0
}

// isVital reports whether a write may take the last space of a disk: it deletes a key, completes a pop, or has no keys and is an operator's.
func (w *Write) isVital(a *request.Admission, args [][]byte) bool {
	switch {
	case a.Transaction != nil:
		vital := func(c request.Part) bool { return c.Write && w.isVital(&c.Admission, c.Args) }
		other := func(c request.Part) bool { return c.Write && !isDeletion(c.Spec) && !vital(c) }
		return slices.ContainsFunc(a.Transaction.Commands, vital) && !slices.ContainsFunc(a.Transaction.Commands, other)
	case isDeletion(a.Spec):
		return slices.ContainsFunc(args[1:], func(key []byte) bool {
			_, present := w.DB.Get(shard.Of(key), key)
			return present
		})
	case isFlush(a.Spec):
		return w.flushesKeys(a.Spec)
	case a.Keyed:
		return savesTakenJob(a.Spec, args)
	}
	return !a.Grows && !a.MayGrow && !a.Spec.MayPublish() && a.Spec.Name != feedqueue.Command
}

// deletesKeys reports whether a vital write frees space. Any other one can be repeated for ever. So can a transaction with a flush,
// until the first one of its pipeline is applied.
func (w *Write) deletesKeys() bool {
	a := w.Admission
	if a.Transaction != nil {
		return !slices.ContainsFunc(a.Transaction.Commands, func(c request.Part) bool { return c.Write && !isDeletion(c.Spec) })
	}
	return isDeletion(a.Spec) || isFlush(a.Spec)
}

// parts returns the commands of a transaction, or the command itself.
func (w *Write) parts() []request.Part {
	if t := w.Admission.Transaction; t != nil {
		return t.Commands
	}
	return []request.Part{{Admission: *w.Admission, Args: w.Args}}
}

// deletedBytes returns the size of the items that a command or transaction deletes by name. Each item counts once.
func (w *Write) deletedBytes() (bytes int64) {
	seen := map[string]bool{}
	for _, c := range w.parts() {
		if !isDeletion(c.Spec) {
			continue
		}
		for _, key := range c.Spec.Keys(c.Args) {
			if it, present := w.DB.Get(shard.Of(key), key); present && !seen[string(key)] {
				seen[string(key)] = true
				bytes += it.Size()
			}
		}
	}
	return bytes
}
