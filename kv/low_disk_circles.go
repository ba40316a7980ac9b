package kv

import (
	"bytes"
	"hash/crc32"
	"slices"
	"time"

	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/lowdisk"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A write that changes keys and frees nothing can be repeated for ever, such as RPOPLPUSH ring ring. Only the log shows whether progress
// follows it. So a member reads the journal of each write that it applies on a low disk, and package lowdisk keeps the debts.
//
// A member begins that with the first write of its own clients, and refuses only those. A refusal by the leader would take an entry of the log.

const errCircles = "MISCONF a disk of the group has less than --min-free-bytes free, and writes that free nothing have used up half of the rest: " +
	"try again, finish other jobs, or free some space; diskvctl status names the member"

// RefuseCircling returns the error for an encoded write whose source has freed nothing for too long, or "". The store follows
// the logged writes from the first call until [Store.EndLowDisk]. The conditions of [Store.RefuseOnLowDisk] apply.
func (s *Store) RefuseCircling(encoded []byte, now int64, space LogSpace) (refusal string) {
	debts := &s.lowDisk.debts
	s.lowDisk.following = true
	debts.Measure(space.ForWrites)
	if !debts.BarsAny() {
		return ""
	}
	s.examineWrite(encoded, func(cmd *Command, a *admission) {
		from, isBarred := s.barredDebtor(now, cmd, a)
		if !isBarred {
			return
		}
		if isProbe := debts.TakeProbe(from, time.Duration(now)); !isProbe {
			refusal = errCircles
		}
	})
	return refusal
}

// barredDebtor examines a write, and returns its source if that keeps it out of the log.
func (s *Store) barredDebtor(now int64, cmd *Command, a *admission) (from lowdisk.Debtor, isBarred bool) {
	if !s.isJudgedAsIdle(cmd, a) || mustPass(cmd, a) {
		return from, false
	}
	if s.isBarredSender(now, cmd, a) {
		return senderOf(s.scriptsOf(cmd, a)[0]), true
	}
	from = s.debtorOf(cmd, a)
	if !s.lowDisk.debts.Bars(from) {
		return from, false
	}
	a.dropMessages()
	if !a.isUndoable() {
		return from, true
	}
	cmd.LowDisk = true
	run := s.runDry(nil, now, a, forEffect)
	return from, !run.drains
}

// isBarredSender reports whether some scripts would only publish, and have done that for too long without any progress of workers.
func (s *Store) isBarredSender(now int64, cmd *Command, a *admission) bool {
	scripts := s.scriptsOf(cmd, a)
	if len(scripts) == 0 || !s.lowDisk.debts.Bars(senderOf(scripts[0])) {
		return false
	}
	whole := *a // the dry run shortens its transaction
	if a.transaction != nil {
		whole.transaction = new(*a.transaction)
	}
	cmd.LowDisk = true
	s.lowDisk.outcome.Sends = false
	s.trial.mutesMessages = true
	run := s.runLeadingScripts(now, &whole)
	s.trial.mutesMessages = false
	return run.effect == dryUnchanged && s.lowDisk.outcome.Sends
}

// senderOf returns the source of the calls in which a script only publishes. It has no keys, because the job of any worker may do that.
func senderOf(script lowdisk.Script) lowdisk.Debtor {
	return lowdisk.Debtor{Name: script.Name + " publish", Unknown: script.Unknown}
}

// mustPass reports whether the refusal of a write would lose a job that a worker has taken, or would stop a member or a tool.
func mustPass(cmd *Command, a *admission) bool {
	return slices.ContainsFunc(partsOf(cmd, a), func(c admitted) bool { return isSecondStep(c.spec, c.args) || isOwn(c.spec) })
}

// followOnLowDisk counts a logged command that is about to commit.
func (s *Store) followOnLowDisk(cmd *Command, a *admission) {
	journal := &s.space.Journal
	if journal.Len() == 0 {
		s.followIdle(cmd, a)
		s.followSender(cmd, a)
		return
	}
	use := s.lowDisk.debts.Follow(lowdisk.Write{
		Bytes: cmd.Size(), Changes: s.sizeChanges,
		Delivers: journal.Delivered, Acknowledges: journal.Acknowledged, Rewinds: journal.Rewound,
	})
	if use == lowdisk.Helps || !s.passesLowDisk(cmd, a) || mustPass(cmd, a) || s.isChargedOtherwise(cmd, a) {
		return
	}
	from := s.debtorOf(cmd, a)
	if use == lowdisk.Moves && !s.lowDisk.debts.IsSpent(from) {
		return
	}
	if !s.changesQueue() { // such as the renewal of a worker's lock
		from.Keys = nil
	}
	s.lowDisk.debts.Charge(from, cmd.Size())
}

func (s *Store) changesQueue() bool {
	for c := range s.sizeChanges {
		if c.IsQueue {
			return true
		}
	}
	return false
}

// followIdle counts a logged write that has changed nothing, although its dry run has. The same XCLAIM, many times in a pipeline,
// changes its entry only once in a millisecond. Scripts have been charged after their run.
func (s *Store) followIdle(cmd *Command, a *admission) {
	changesKeys := slices.ContainsFunc(partsOf(cmd, a), func(c admitted) bool { return undoableWrites[c.spec] })
	if !changesKeys || a.mayGrow || cmd.Waiting || !s.passesLowDisk(cmd, a) || mustPass(cmd, a) {
		return
	}
	if isPaid := s.lowDisk.allowance.TakeForeseen(cmd.Size()); !isPaid {
		s.lowDisk.debts.Charge(s.debtorOf(cmd, a), cmd.Size())
	}
}

// followSender counts a logged script that has changed nothing, if it has published.
func (s *Store) followSender(cmd *Command, a *admission) {
	if !s.lowDisk.outcome.Sends || !s.passesLowDisk(cmd, a) {
		return
	}
	if scripts := s.scriptsOf(cmd, a); len(scripts) > 0 {
		s.lowDisk.debts.Charge(senderOf(scripts[0]), cmd.Size())
	}
}

// passesLowDisk reports whether a client's write has passed the rules of a low disk. A member with a low disk also applies the
// growing writes of a group that does not need it.
func (s *Store) passesLowDisk(cmd *Command, a *admission) bool {
	grows := a.mayGrow || a.grows && !s.movesFreely(a.spec, cmd.Args, a.transaction)
	return cmd.Purpose == 0 && (cmd.LowDisk || !grows)
}

// isChargedOtherwise reports whether the running write counts as another kind of waste, or toward a reserve of workers.
func (s *Store) isChargedOtherwise(cmd *Command, a *admission) bool {
	_, isRenewal := renewedValue(a.spec, cmd.Args)
	call := s.lowDisk.outcome
	return isRenewal || call.Renews || call.Works && s.changesLock() || s.onlyPostpones(cmd, a)
}

// changesLock reports whether the running write has created or deleted a string with a deadline. A worker does that when it begins or ends
// a job, also one that has returned to its queue for a retry.
func (s *Store) changesLock() bool {
	for c := range s.space.Journal.All() {
		if c.Undo != nil || c.Vacated != nil {
			continue
		}
		it, present := c.DB.Get(shard.Of(c.Before.Key()), c.Before.Key())
		if c.Existed {
			it = c.Before
		}
		if present != c.Existed && it.Kind() == TypeString && it.Expiry() != 0 {
			return true
		}
	}
	return false
}

// sizeChanges yields the changes of keys by the running write. It may pause.
func (s *Store) sizeChanges(yield func(lowdisk.Change) bool) {
	for c := range s.space.Journal.All() {
		if c.Undo != nil || c.Vacated != nil {
			continue
		}
		if !yield(s.sizeChange(c)) {
			return
		}
		s.budget.Pass(work.Key + len(c.Before.Key()))
	}
}

func (s *Store) sizeChange(c *keyspace.Change) lowdisk.Change {
	key := c.Before.Key()
	change := lowdisk.Change{Key: hashOfKey(c.DB.Number, key)}
	kind := c.Before.Kind()
	if c.Existed {
		change.Before = int64(c.Before.ValueLen()) + 1
	}
	if after, present := c.DB.Get(shard.Of(key), key); present {
		kind = after.Kind()
		change.After = int64(after.ValueLen()) + 1
		change.EndsSooner = c.Existed && endsMuchSooner(c.Before.Expiry(), after.Expiry(), s.now())
	}
	change.IsStream = kind == TypeStream
	change.IsQueue = change.IsStream || kind == TypeList || kind == TypeSet || kind == TypeZSet
	return change
}

// endsMuchSooner reports whether a new deadline is the first one, or takes a sixteenth off the time to live. Smaller steps can go on for ever.
func endsMuchSooner(before, after, now int64) bool {
	return after != 0 && (before == 0 || before-after > (before-now)/16)
}

func hashOfKey(db uint8, key []byte) lowdisk.Key {
	return lowdisk.Key(crc32.Update(uint32(db), crc32.IEEETable, key))
}

// debtorOf returns the source of a write that frees nothing. Its numbers do not count, such as the IDs of XCLAIM or a time to live.
func (s *Store) debtorOf(cmd *Command, a *admission) lowdisk.Debtor {
	from := lowdisk.Debtor{Name: a.spec.Name, Words: uint32(cmd.DB)}
	if scripts := s.scriptsOf(cmd, a); len(scripts) > 0 {
		from.Name = scripts[0].Name
		from.Unknown = scripts[0].Unknown
	}
	for _, c := range partsOf(cmd, a) {
		for _, key := range c.spec.Keys(c.args) {
			from.Words = crc32.Update(from.Words, crc32.IEEETable, key)
			if len(from.Keys) < lowdisk.MaxKeys {
				from.Keys = append(from.Keys, hashOfKey(cmd.DB, key))
			}
		}
		for _, word := range c.args[1:] {
			if isNumber := len(bytes.TrimLeft(word, "0123456789.-")) == 0; !isNumber {
				from.Words = crc32.Update(from.Words, crc32.IEEETable, word)
			}
		}
	}
	return from
}
