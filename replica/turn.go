package replica

import (
	"fmt"
	"math"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// execution is the progress of the state machine. The machine works in turns, one
// for each Output, so that heartbeats and votes leave between and within
// commands. The end of a turn affects neither the state nor any reply.
//
// Entries and queries take their turns in the order of their arrival. Queries and
// snapshots see only whole slots, because a slot names one state.
type execution struct {
	left int64 // work that the present turn may still do
	// redo has entries that the core counts as applied, but the machine lacks. They
	// precede the entries of the core.
	redo  []paxos.Entry
	open  bool       // the machine has begun the next entry
	slot  paxos.Slot // of that entry
	batch Batch      // of that entry
	next  int        // index of its next command
	begun int64      // the machine's count of work before that entry

	reader batchReader // owns the commands of batch

	recorded paxos.Slot // the last slot as of the last output
	rested   bool       // the last turn has done no work; see [Replica.logsFirst]

	paused    bool // within a command or a query; see pause.go
	congested bool // see [Replica.Congest]
	vacant    bool // the state is dropped; see install.go
	abandoned bool // and no snapshot has arrived yet; see values.go
}

// whole reports whether the machine has exactly the state of the core's applied
// slot.
func (x *execution) whole() bool { return !x.open && !x.paused && !x.vacant && len(x.redo) == 0 }

// betweenSlots reports whether no entry and no query is under way.
func (x *execution) betweenSlots() bool { return !x.open && !x.paused || x.vacant }

// begun returns the last slot whose commands may have replies.
func (r *Replica) begun() paxos.Slot {
	if r.exec.open && len(r.exec.redo) == 0 {
		return r.core.Applied() + 1
	}
	return r.core.Applied()
}

// workCall is the work that every call of the machine costs in addition to its
// own count. So a turn ends even if the machine counts nothing.
const workCall = 128

// charge deducts a call of the machine from the turn. counted is the machine's own count for that call.
// It returns the deducted work.
func (x *execution) charge(counted int64) int64 {
	x.left -= workCall + counted
	return workCall + counted
}

// longEntry is the size in bytes from which an entry takes longer to apply than a further round of the driver.
const longEntry = 1 << 10

// logsFirst reports whether a follower leaves its work to the next turn. It usually learns that a slot is chosen from the message
// with the next one. The leader waits for the fsync of that one, so the follower applies the earlier slot meanwhile.
func (r *Replica) logsFirst() bool {
	if r.leading || r.exec.rested || r.core.Last() <= r.exec.recorded {
		return false
	}
	e, chosen := r.nextEntry()
	return chosen && len(e.Value) >= longEntry
}

// nextEntry returns the entry that the machine applies now or next.
func (r *Replica) nextEntry() (paxos.Entry, bool) {
	if len(r.exec.redo) > 0 {
		return r.exec.redo[0], true
	}
	return r.core.NextCommitted()
}

// hasWork reports whether an entry or a request waits for a turn.
func (r *Replica) hasWork() bool {
	if s := r.values.spills; r.exec.betweenSlots() && (s.Ended() || s.Due()) {
		return true
	}
	reads := r.reads.leader.hasWork(r.core.Applied()) && !r.holdsRequests()
	return r.machineHasWork() || reads || r.sender.RelayDue(new(r.senderFacts())) || r.HasRequests()
}

func (r *Replica) machineHasWork() bool {
	if r.exec.paused {
		return !r.values.blocked()
	}
	_, ok := r.nextEntry()
	return !r.exec.congested && !r.exec.vacant && (ok && !r.postponesEntry() || r.exec.whole() && r.reads.runnable())
}

// steps is the body of [Replica.work], on whichever goroutine.
func (r *Replica) steps() error {
	if r.values.incomplete() {
		return r.values.complete()
	}
	for r.exec.left > 0 && !r.exec.congested && !r.exec.vacant {
		e, ok := r.nextEntry()
		if r.exec.whole() {
			if answered := r.answerNext(e.Slot); answered {
				continue
			}
		}
		if !ok || r.postponesEntry() || r.values.stop.holds(e.Slot) {
			return nil
		}
		if err := r.apply(e); err != nil {
			return fmt.Errorf("slot %d: %w", e.Slot, err)
		}
	}
	return nil
}

// applyAll applies all chosen entries in one turn. It serves before Start, when
// nobody waits for heartbeats.
func (r *Replica) applyAll() error {
	r.exec.left = math.MaxInt64
	return r.work()
}

// apply begins or continues the next entry, until it or the turn ends.
func (r *Replica) apply(e paxos.Entry) error {
	x := &r.exec
	tracer, prefetcher := r.machine.tracer, r.machine.prefetcher
	traced := tracer != nil && tracer.Executing(nil)
	if !x.open {
		if err := r.beginEntry(e); err != nil || r.runner.dropped {
			return err
		}
	}
	x.slot = e.Slot
	commands, own := x.batch.Commands, r.proposals.waiting[e.Slot]
	for ; x.next < len(commands); x.next++ {
		command := commands[x.next]
		if r.machine.stalled() != 0 { // no turn ends here, so the leader gets back whole runs
			r.applyStalled(e.Slot, command, own)
			continue
		}
		if x.left <= 0 {
			return nil
		}
		if rest := commands[x.next:]; prefetcher != nil && x.next%prefetched == 0 && len(rest) > 1 {
			prefetcher.Prefetch(rest[:min(prefetched, len(rest))])
		}
		h, _, _ := origin.Cut(command)
		if step := r.stepAtItsPlace(h, own); step != nil {
			if done := runRiders(step, command, &r.machine, &r.runner, &r.arena); !done {
				return nil
			}
		}
		if traced {
			tracer.Executing(driverToken(r.tokenOf(h, own)))
		}
		r.applyCommand(e.Slot, h, command, own)
		if r.runner.dropped {
			return nil
		}
		if err := r.values.failure(); err != nil {
			return err
		}
	}
	r.endEntry(e)
	return nil
}

// tokenOf returns the token of the next command, or nil if no client of this member awaits it.
func (r *Replica) tokenOf(h origin.Head, own *proposal) Token {
	if t := own.tokenAt(r.exec.next); t != nil {
		return t
	}
	return r.sender.TokenOf(h)
}

// stepAtItsPlace returns the step of this member's run that the machine takes next, or nil.
func (r *Replica) stepAtItsPlace(h origin.Head, own *proposal) *Step {
	t := own.tokenAt(r.exec.next)
	if t == nil && r.sender.HasCommands() {
		t = r.sender.TokenAtItsPlace(h, r.machine.origins())
	}
	step, _ := t.(*Step)
	return step
}

// beginEntry prepares the machine for the commands of an entry.
func (r *Replica) beginEntry(e paxos.Entry) (err error) {
	var b Batch
	switch e.Kind {
	case paxos.KindLevel:
		if err := r.applyLevel(e.Value); err != nil {
			return err
		}
	case paxos.KindBatch:
		b, err = r.exec.reader.read(e.Value)
		if err != nil {
			return err
		}
		r.clock.Apply(r.now.Mono, b.stamp())
		if b.Leap != 0 && r.machine.leaping != nil {
			r.machine.leaping.Leap(b.Leap)
		}
		r.machine.SetWallOffset(b.WallOffset)
		r.machine.LimitMemory(b.MemoryLimit)
		r.machine.limitWorkingMemory(b.WorkingMemory)
		r.memory.batchLimit = b.MemoryLimit
	default:
	}
	before := r.machine.Work()
	r.machine.Begin(uint64(e.Slot), r.clock.Applied())
	if goOn := r.runner.returned(); !goOn {
		return nil
	}
	r.snapshots.work += r.exec.charge(r.machine.Work() - before)
	r.exec.open = true
	r.exec.batch = b
	r.exec.begun = before
	r.proposals.chosen(e.Slot, b.Origin)
	return r.values.failure()
}

// applyCommand executes a command. own is the proposal that waits for the reply,
// or nil.
func (r *Replica) applyCommand(s paxos.Slot, h origin.Head, command []byte, own *proposal) {
	r.arena.reserve()
	start, before := len(r.arena), r.machine.Work()
	r.arena = r.machine.Apply(r.arena, command)
	if r.exec.paused {
		own = r.proposals.waiting[s] // it may have ended meanwhile
	}
	if !r.runner.returned() {
		r.arena = nil
		return
	}
	work := r.machine.Work() - before
	r.snapshots.work += r.exec.charge(work)
	if work >= leastMetered {
		reportWork(r.tokenOf(h, own), work)
	}
	reply := r.arena[start:len(r.arena):len(r.arena)]
	r.digests.addReply(reply)
	r.receipts.noteReply(h, reply)
	moved := false
	if len(reply) >= leastMoved {
		reply, moved = moveReply(r.tokenOf(h, own), reply)
	}
	proposed := false
	if own != nil {
		proposed = r.answerCommand(s, own, r.exec.next, reply)
	}
	submitted := r.sender.Applied(r.now.Mono, s, h, reply)
	if moved || !proposed && !submitted {
		r.arena = r.arena[:start]
	}
}

// endEntry completes an entry after its last command.
func (r *Replica) endEntry(e paxos.Entry) {
	x := &r.exec
	r.digests.endSlot(e, &r.machine)
	r.writeThrottle.charge(r.now.Mono, len(e.Value), r.machine.Work()-x.begun)
	if r.leading {
		r.reports.chargeLowDisks(len(e.Value), r.core)
	}
	r.publishOptions()
	if r.opts.OnApplied != nil {
		h := r.headerAt(e.Slot)
		r.opts.OnApplied(e, h.Position(), h.Level)
	}
	r.receipts.noteSlot(e.Slot, x.batch.Origin)
	if p := r.proposals.waiting[e.Slot]; p != nil {
		r.out.Decided = append(r.out.Decided, Decided{Proposed: p.proposed, Commands: x.next, Bytes: p.bytes})
		r.proposals.gather.Observe(r.now.Mono - p.proposed)
		r.proposals.end(e.Slot, Done)
	}
	x.reader.release()
	x.open = false
	x.batch = Batch{}
	x.next = 0
	r.values.endSlot(e.Slot, x)
	if len(x.redo) > 0 {
		x.redo[0] = paxos.Entry{} // releases the value
		x.redo = x.redo[1:]
		return
	}
	r.core.MarkApplied()
	r.runner.appliedAt = r.now.Mono
	if r.captures.due(r.core.Applied()) {
		r.captures.finish(r.snapshotTask())
	}
	r.followMachine()
	r.yieldToSnapshot()
}
