package kv

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/request"
	"diskv/kv/internal/spill"
	"diskv/kv/internal/types"
	"diskv/shard"
)

// A read between two writes of a pipeline must see the first and not the second. If it waited for the end of a slot, the
// second write would need a slot of its own. So such a read rides: its member runs it in the middle of the slot.
//
// Invariants:
//  1. A rider changes nothing that a later command of the slot can notice, because the other members do not run it.
//  2. It never waits and never pauses, because its state is gone after the next command. It takes a view instead.

// maxRiderArgs keeps the checks of a rider far below the first pause of a [request.Pacer].
const maxRiderArgs = request.PacedSteps / 8

// riderMemory is the working memory after which a rider starts again on a view. Its reply may wait for its client among those of
// executed writes, and a view is far smaller.
const riderMemory = 256 << 10

// ridingCommands has the reads of values that need no more than a view. A search may have to wait for its index.
var ridingCommands = runningOnView(slices.Concat(generic.Commands, types.Commands()))

// MayRide reports whether [Store.Ride] takes the command. narrow means that it names all its keys, so that its view is small.
func (p *Prepared) MayRide() (rides, narrow bool) {
	if p.Write || len(p.Command.Args) > maxRiderArgs || p.Command.Purpose != 0 {
		return false, false
	}
	if t := p.transaction; t != nil {
		rides = len(t.Watched) == 0 && !slices.ContainsFunc(t.Commands, func(c request.Part) bool { return !ridingCommands[c.Spec] })
	} else {
		rides = ridingCommands[p.spec]
	}
	return rides, rides && p.Keyed && visitRead(p.spec, p.transaction, p.Command.Args, func([]byte) {})
}

// visitRead calls visit for the keys of a command, or of a transaction unless that is nil. It returns false if more may be read.
func visitRead(s *Spec, t *request.Transaction, args [][]byte, visit func(key []byte)) (named bool) {
	if t == nil {
		return visitKeys(s, args, visit)
	}
	for _, c := range t.Commands {
		if !visitKeys(c.Spec, c.Args, visit) {
			return false
		}
	}
	return true
}

// Ride executes a read between two commands of a slot, at the slot's log time. The read must be one that [Prepared.MayRide].
// Like a logged command, it sees elements that blocked clients have not taken yet; see [Store.Yields].
//
// If the read takes more work than its allowance, or needs a value from the disk, it returns as a [LongRead], and dst is unchanged.
// If that read names all its keys, its view has only their shards.
func (s *Store) Ride(dst, query []byte, allowance int) (reply []byte, long *LongRead) {
	return s.ride(dst, query, exec.Allowance{Work: allowance, Memory: riderMemory}, spill.Outside)
}

// ride is [Store.Ride] with an allowance of memory too, and with its way to values on disk.
func (s *Store) ride(dst, query []byte, allowance exec.Allowance, step spill.Step) (reply []byte, long *LongRead) {
	way := exec.Way{Mode: command.Rider, Now: s.now(), Allowance: allowance}
	reply, long, ok := s.tryRead(&reading{Way: way, step: step}, dst, s.logTime, query)
	if !ok {
		panic("kv: a rider has to wait")
	}
	return reply, long
}

// endRide takes the place of a rider's commit or rollback, which would settle the unpaid work and the pace of the indexes.
func (s *Store) endRide(result exec.Result, a *exec.Request) {
	if result != exec.Done {
		s.forgetReports()
		return
	}
	s.exec.Publisher.Deliver(&s.exec.Budget) // the events of missing keys
	s.observers.finalReads(a.Transaction)
	s.countLookups(&s.exec.Call)
}

// shardsOf returns the shards that a read needs, perhaps with repetitions, or nil if it may need any.
func shardsOf(a *exec.Request, args [][]byte) (ids []shard.ID) {
	named := visitRead(a.Spec, a.Transaction, args, func(key []byte) {
		if a.Crossed || len(ids) == 0 {
			ids = append(ids, shard.Of(key))
		}
	})
	if !named {
		return nil
	}
	return ids
}
