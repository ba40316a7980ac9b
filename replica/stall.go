package replica

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// All commands of a slot have one log time, and a member cannot answer reads within a slot. A slot
// full of long commands would therefore stop the group's clock and its reads for as long as it lasts. So a
// [Stalling] machine skips the rest of such a slot, and all later commands, alike on every member. The
// leader keeps the skipped commands, and proposes them again behind a mark that ends the stall.

// applyStalled is applyCommand for a stalled machine, which gives no reply.
func (r *Replica) applyStalled(s paxos.Slot, command []byte, own *proposal) {
	r.machine.Apply(nil, command)
	r.exec.left -= workCall
	r.digests.addReply(nil)
	r.receipts.noteReply(origin.Head{}, nil)
	if r.machine.stalled() != 0 {
		leads := r.leading && r.exec.batch.Origin == r.core.Promised()
		if own == nil && leads {
			r.intake.endStreams(everyStream) // the proposal has timed out, so the origins must repeat it
		}
		if own != nil && own.answered == r.exec.next {
			r.proposals.skip(r.now.Mono, own, command, leads)
		}
	} else if own != nil {
		r.answerCommand(s, own, r.exec.next, nil)
	}
}

// skip keeps the next command of a proposal, which the machine has skipped. Only the leader that
// has proposed it can do so again.
func (p *proposals) skip(now time.Duration, own *proposal, bytes []byte, leads bool) {
	t := own.tokens[own.answered]
	own.answered++
	if !leads {
		p.out.reply(t, NotLeader, nil)
		return
	}
	bytes = slices.Clone(bytes) // the next batch overwrites a command from a frame of release 0.7
	p.skipped = append(p.skipped, command{token: t, bytes: bytes, since: now, follows: own.skips, awaitedBy: ^paxos.Members(0)})
	p.bytes += len(bytes)
	own.skips = true
}

// resume prepares the queue after the stall at a slot, or 0. It returns false while proposals are under way, because
// the machine may skip them too, and they belong before the queue.
func (p *proposals) resume(now time.Duration, slot uint64, applied paxos.Slot, leading bool) bool {
	if slot != 0 && (!leading || p.ahead(applied)) {
		return false
	}
	p.requeue()
	if slot == 0 {
		return true
	}
	mark := origin.Head{Kind: origin.Mark, Seen: slot}.Append(nil, nil)
	if len(p.queue) == 0 || !bytes.Equal(p.queue[0].bytes, mark) {
		p.queue = slices.Insert(p.queue, 0, command{token: relayed{}, bytes: mark, since: now})
		p.bytes += len(mark)
	}
	return true
}

// ahead reports whether this replica has yet to apply one of its proposals. One that a
// snapshot covers may wait for its receipt in vain.
func (p *proposals) ahead(applied paxos.Slot) bool {
	for s := range p.waiting {
		if s > applied {
			return true
		}
	}
	return false
}

// requeue moves the skipped commands to the front of the queue.
func (p *proposals) requeue() {
	if len(p.skipped) > 0 {
		p.queue, p.skipped = append(p.skipped, p.queue...), nil
	}
}

// answerFromReceipt is answerCommand for a reply that another member has kept. An empty one
// means that the command was not executed.
func (r *Replica) answerFromReceipt(s paxos.Slot, p *proposal, i int, reply []byte) {
	if len(reply) > 0 {
		r.answerCommand(s, p, i, reply)
	} else if i == p.answered {
		p.answered++
		r.out.reply(p.tokens[i], NotLeader, nil)
	}
}
