package replica

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/gather"
	"diskv/replica/internal/logclock"
	"diskv/replica/internal/reuse"
)

// proposals holds a leader's commands until it has applied them. A sync for each command would bound
// the speed of the group by that of its disks. So commands gather in a queue during the sync of one
// batch, and share the next slot. A command is proposed in only one slot. The value that is chosen
// there thus decides its outcome, also after this member has lost the leadership.
type proposals struct {
	out     *outbox
	queue   []command                // without a slot
	skipped []command                // by a stalled machine; they go before the queue
	waiting map[paxos.Slot]*proposal // with a slot, but not applied
	bytes   int                      // total size of queue, skipped and waiting
	spare   [][]byte                 // backing array for the commands of the next batch
	refusal Outcome                  // of the last call of Propose; 0: queued
	meter   writeMeter
	gather  gather.Rule
}

// command is a command that waits for a slot.
type command struct {
	token     Token
	bytes     []byte
	since     time.Duration
	follows   bool          // belongs into the slot of the command before it
	evicts    bool          // see ProposeEviction
	awaitedBy paxos.Members // whose clients wait for the slot
	steps     int           // 0 unless bytes is an [origin.Bundle]
}

// appendEntries appends the commands that a machine gets for c.
func (c *command) appendEntries(dst [][]byte) [][]byte {
	if c.steps == 0 {
		return append(dst, c.bytes)
	}
	return slices.AppendSeq(dst, origin.Bundle(c.bytes).Entries())
}

// countCommands returns the number of commands that a machine gets for a part of the queue.
func countCommands(list []command) (n int) {
	for i := range list {
		n += max(list[i].steps, 1)
	}
	return n
}

// relayed is the token of an origin's command. The origin finds the reply in the log.
type relayed struct{}

// proposal is the batch that this replica has proposed in a slot.
type proposal struct {
	origin    paxos.Ballot
	tokens    []Token
	pipelines int
	answered  int           // number of commands with a reply
	skips     bool          // the machine has skipped a command
	since     time.Duration // arrival of the first command
	proposed  time.Duration
	bytes     int
}

// tokenAt returns the token of the i-th command, or nil if that has a reply or belongs to an origin. p may be nil.
func (p *proposal) tokenAt(i int) Token {
	if p == nil || i < p.answered {
		return nil
	}
	if _, numbered := p.tokens[i].(relayed); numbered {
		return nil
	}
	return p.tokens[i]
}

// Propose requests the execution of a command through the log. The caller must
// not change the command before its reply.
func (r *Replica) Propose(t Token, cmd []byte) {
	r.admitProposal(len(cmd))
	r.proposals.add(command{token: t, bytes: cmd, since: r.now.Mono})
}

// admitProposal decides on the pipeline that begins with a command of this size.
func (r *Replica) admitProposal(size int) {
	p := &r.proposals
	switch {
	case r.values.groupDown:
		p.refusal = NoLeader
	case !r.leading || r.suspect():
		p.refusal = NotLeader
	case p.bytes > 0 && p.bytes+size > r.opts.MaxQueueBytes:
		p.refusal = Overloaded
	default:
		p.refusal = 0
	}
}

// ProposeNext continues a pipeline directly after Propose or ProposeNext. The caller
// bounds its size. A pipeline gets one slot, so it is executed in order or not at all. Of
// two slots, later leaders may choose only the second.
func (r *Replica) ProposeNext(t Token, cmd []byte) {
	r.proposals.add(command{token: t, bytes: cmd, since: r.now.Mono, follows: true})
}

func newProposals(out *outbox) proposals {
	return proposals{out: out, waiting: make(map[paxos.Slot]*proposal)}
}

// add queues a command, unless its pipeline was refused.
func (p *proposals) add(c command) {
	if p.refusal != 0 {
		p.out.reply(c.token, p.refusal, nil)
		return
	}
	p.queue = append(p.queue, c)
	p.bytes += len(c.bytes)
}

// addRelayed queues a command of an origin. Its window has limited it already.
func (p *proposals) addRelayed(c command) {
	p.refusal, c.token = 0, relayed{}
	p.add(c)
}

// nextBatch measures the first whole pipelines that fit into limit bytes. It takes at
// least one.
func (p *proposals) nextBatch(limit int) (commands, size int) {
	sum := 0
	for i, c := range p.queue {
		sum += len(c.bytes)
		if sum > limit && commands > 0 {
			break
		}
		if i+1 == len(p.queue) || !p.queue[i+1].follows {
			commands, size = i+1, sum
		}
	}
	return commands, size
}

// fullBatchBytes is the size from which the bytes of a batch cost more than its fsync, so that it waits for no more.
const fullBatchBytes = 128 << 10

func countPipelines(commands []command) (n int) {
	for i := range commands {
		if !commands[i].follows {
			n++
		}
	}
	return n
}

// load describes the proposals and a queue of some pipelines.
func (p *proposals) load(queued int) gather.Load {
	l := gather.Load{Queued: queued, Since: p.queue[0].since}
	for _, own := range p.waiting {
		l.Proposed += own.pipelines
	}
	return l
}

// proposeQueue proposes the queued commands in batches. The commands of the next batch gather
// during the fsync of one, and a little longer under load; see package gather. They also wait
// while this replica has a backlog, so that the log does not run ahead of the state.
func (r *Replica) proposeQueue() {
	if _, backlog := r.nextEntry(); backlog {
		return
	}
	if !r.proposals.resume(r.now.Mono, r.machine.stalled(), r.core.Applied(), r.leading) {
		return
	}
	if r.writeThrottle.holds(r.now.Mono) || r.values.holdsWrites() {
		return
	}
	p := &r.proposals
	p.meter.engage(r.now.Mono, r.cacheOverLimit)
	for len(p.queue) > 0 && r.core.Unsynced() < r.opts.MaxUnsynced {
		limit, allowed := p.meter.allows(r.opts.MaxBatchBytes)
		if !allowed || p.evictionAwaitsWrite(r.now.Mono) {
			return
		}
		n, size := p.nextBatch(limit)
		pipelines := countPipelines(p.queue[:n])
		if n == len(p.queue) && size < fullBatchBytes && !r.values.gate.hasBatch() {
			held := p.gather.Hold(r.now.Mono, p.load(pipelines))
			if held {
				return
			}
		}
		if r.values.usesGate() {
			n, size = r.values.admitBatch(p, limit)
			if n == 0 {
				return
			}
			pipelines = countPipelines(p.queue[:n])
		}
		tokens, cmds := make([]Token, 0, countCommands(p.queue[:n])), p.spare
		var awaitedBy paxos.Members
		for _, c := range p.queue[:n] {
			cmds = c.appendEntries(cmds)
			for range max(c.steps, 1) {
				tokens = append(tokens, c.token)
			}
			awaitedBy |= c.awaitedBy
		}
		slot, ok := r.proposeBatch(cmds)
		p.spare = reuse.Emptied(cmds)
		if !ok {
			return
		}
		if p.waiting[slot] != nil {
			panic(fmt.Sprintf("replica %d: slot %d proposed twice", r.id.Index, slot))
		}
		p.waiting[slot] = &proposal{
			origin: r.core.Promised(), tokens: tokens, pipelines: pipelines, since: p.queue[0].since, proposed: r.now.Mono, bytes: size,
		}
		p.meter.charge(p.queue[:n], size)
		p.queue = reuse.DropFirst(p.queue, n)
		r.announce(awaitedBy, slot)
		r.core.Owe(awaitedBy, slot)
		r.values.proposed(slot)
	}
}

// proposeBatch proposes a batch, unless the group waits for a level.
func (r *Replica) proposeBatch(cmds [][]byte) (paxos.Slot, bool) {
	if r.awaitsLevel() {
		return 0, false
	}
	return r.proposeAtOnce(cmds)
}

// proposeAtOnce proposes a batch with the leader's time.
func (r *Replica) proposeAtOnce(cmds [][]byte) (paxos.Slot, bool) {
	size := batchHeaderBytes
	for _, c := range cmds {
		size += 4 + len(c)
	}
	return r.core.Propose(paxos.KindBatch, appendBatch(make([]byte, 0, size), r.nextBatch(cmds)))
}

// nextBatch returns a batch with the leader's time and limits.
func (r *Replica) nextBatch(cmds [][]byte) Batch {
	return Batch{
		Origin: r.core.Promised(), Time: r.time(), WallOffset: r.clock.NextOffset(logclock.Reading(r.now)),
		MemoryLimit: r.memory.nextBatchLimit(r.Members()), WorkingMemory: r.workingMemory(), Commands: cmds,
	}
}

// chosen refuses the commands that this replica had proposed in a slot, if
// another value was chosen there. They were not executed and never will be,
// because they were proposed in no other slot.
func (p *proposals) chosen(s paxos.Slot, origin paxos.Ballot) {
	if own := p.waiting[s]; own != nil && own.origin != origin {
		p.end(s, NotLeader)
	}
}

// answerCommand gives the i-th command of a proposal its reply, unless it has one. It
// reports whether the reply has left.
func (r *Replica) answerCommand(s paxos.Slot, p *proposal, i int, reply []byte) (used bool) {
	if i != p.answered {
		return false
	}
	p.answered++
	token := p.tokens[i]
	p.tokens[i] = nil // a token may keep its reply, and the slot may last long
	switch t := token.(type) {
	case relayed:
		return false
	case readIndexRequest:
		r.sendReadIndex(t, s)
		return false
	}
	r.out.answer(Reply{Token: token, Outcome: Done, Data: reply, Slot: s})
	return true
}

// end removes the proposal of a slot. Its commands without a reply get the outcome o.
func (p *proposals) end(s paxos.Slot, o Outcome) {
	own := p.waiting[s]
	delete(p.waiting, s)
	p.bytes -= own.bytes
	for _, t := range own.tokens[own.answered:] {
		p.out.reply(t, o, nil)
	}
}

// stepDown refuses the commands without a slot, because this replica no longer
// leads. Commands with a slot keep waiting: a later leader may propose them
// again.
func (p *proposals) stepDown() {
	p.requeue()
	p.refuse(len(p.queue))
}

// refuse refuses the first n commands of the queue.
func (p *proposals) refuse(n int) {
	for _, c := range p.queue[:n] {
		p.out.reply(c.token, NotLeader, nil)
		p.bytes -= len(c.bytes)
	}
	p.queue = reuse.DropFirst(p.queue, n)
}

// expire ends the commands that arrived before limit. It reports whether it has dropped some that had no slot.
func (p *proposals) expire(limit time.Duration) (dropped bool) {
	old := 0
	for old < len(p.queue) && p.queue[old].since < limit {
		old++
	}
	p.refuse(old)
	var slots []paxos.Slot
	for s, own := range p.waiting {
		if own.since < limit {
			slots = append(slots, s)
		}
	}
	slices.Sort(slots)
	for _, s := range slots {
		p.end(s, Unknown)
	}
	return old > 0
}

// expireRequests ends the requests that have waited for too long.
func (r *Replica) expireRequests(sinceLastTick time.Duration) {
	if r.core.Backlogged() && !r.values.hung {
		r.requestTimeouts.backlogAt = r.now.Mono
	}
	if sinceLastTick > r.opts.RequestTimeout/2 {
		r.requestTimeouts.recordStandstill(r.now.Mono)
	}
	limit, ok := r.requestTimeouts.limit(r.now.Mono, r.opts.RequestTimeout)
	if !ok {
		return
	}
	if r.proposals.expire(limit) {
		r.intake.endStreams(everyStream) // their numbers may have a gap now
		r.values.gate.reset(r.values.fetcher)
	}
	r.reads.expire(limit)
}
