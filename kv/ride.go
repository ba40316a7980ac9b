package kv

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/types"
	"diskv/shard"
)

// A read between two writes of a pipeline must see the first and not the second. If it waited for the end of a slot, the
// second write would need a slot of its own. So such a read rides: its member runs it in the middle of the slot.
//
// Invariants:
//  1. A rider changes nothing that a later command of the slot can notice, because the other members do not run it.
//  2. It never waits and never pauses, because its state is gone after the next command. It takes a view instead.

// maxRiderArgs keeps the checks of a rider far below the first pause of a [pacer].
const maxRiderArgs = pacedSteps / 8

// ridingCommands has the reads of values that need no more than a view. A search may have to wait for its index.
var ridingCommands = func() map[*Spec]bool {
	all := make(map[*Spec]bool)
	for _, container := range slices.Concat(generic.Commands, types.Commands()) {
		for _, s := range append([]*Spec{container}, container.Subcommands...) {
			all[s] = viewCommands[s]
		}
	}
	return all
}()

// MayRide reports whether [Store.Ride] takes the command. It must be a read that names all its keys.
func (p *Prepared) MayRide() bool {
	if p.Write || !p.Keyed || len(p.Command.Args) > maxRiderArgs || p.Command.Purpose != 0 {
		return false
	}
	t := p.transaction
	if t == nil {
		return mayRide(p.spec, p.Command.Args)
	}
	return len(t.watched) == 0 && !slices.ContainsFunc(t.commands, func(c admitted) bool { return !mayRide(c.spec, c.args) })
}

func mayRide(s *Spec, args [][]byte) bool {
	return ridingCommands[s] && visitKeys(s, args, func([]byte) {})
}

// Ride executes a read between two commands of a slot, at the slot's log time. The read must be one that [Prepared.MayRide].
// Like a logged command, it sees elements that blocked clients have not taken yet.
//
// If the read takes long, needs a value from the disk, or onView is set, it returns as a [LongRead], and dst is unchanged.
// The view of that read has only the shards of its keys.
func (s *Store) Ride(dst, query []byte, onView bool) (reply []byte, long *LongRead) {
	waiters, timeIsBound := s.observers.waiters, s.leased.timeIsBound
	s.observers.waiters = nil
	s.leased.timeIsBound = false
	s.attempt.riding = true
	s.attempt.skipped = onView
	reply, long, ok := s.QueryOrBegin(dst, s.logTime, query)
	s.observers.waiters = waiters
	s.leased.timeIsBound = timeIsBound
	s.attempt.riding = false
	s.attempt.skipped = false
	if !ok {
		panic("kv: a rider has to wait")
	}
	return reply, long
}

// endRide takes the place of a rider's commit, which would settle the unpaid work and the pace of the indexes.
func (s *Store) endRide(c *command.Call, a *admission) {
	if s.publisher.pending != nil { // the events of missing keys
		s.report()
	}
	s.observers.finalReads(a.transaction)
	s.countLookups(c)
}

// shardsOf returns the shards of a rider's keys, perhaps with repetitions.
func shardsOf(a *admission, args [][]byte) (ids []shard.ID) {
	if !a.crossed {
		return []shard.ID{a.shard}
	}
	add := func(key []byte) { ids = append(ids, shard.Of(key)) }
	if a.transaction == nil {
		visitKeys(a.spec, args, add)
		return ids
	}
	for _, c := range a.transaction.commands {
		visitKeys(c.spec, c.args, add)
	}
	return ids
}
