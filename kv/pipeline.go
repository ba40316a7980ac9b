package kv

import (
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/internal/state/origin"
	"diskv/kv/internal/work"
)

// pipelineOrder keeps the writes of a pipeline in order while a shard moves. The member repeats a write that has
// missed its shard at another group, and by then the later writes would have run. So in a run with
// [origin.Terms.Ordered] these get the same refusal.
//
// This is no part of the state, because a pipeline has one slot. Only a stall can split it, and none begins
// while a pipeline is stopped. A needless refusal is harmless: the member repeats that command too.
type pipelineOrder struct {
	stopped bool // a write of the present pipeline has missed its shard
	replies replyCount
	run     origin.Run

	// Of the present command.
	origin origin.ID // 0: none
	step   origin.Step
}

// begin precedes each command.
func (p *pipelineOrder) begin(id origin.ID, step origin.Step) {
	p.origin = id
	p.step = step
}

// applyOfRun executes a step of a run. entry has the head and the body.
func (s *Store) applyOfRun(dst []byte, head origin.Head, entry, body []byte) []byte {
	p := &s.pipeline
	if head.Step.IsFirst() {
		p.run.Begin(&s.origins, head, origin.TermsOf(entry))
		p.stopped = false
		p.replies = openCount(p.run.Terms.Counted, p.run.Terms.Bound) // the leader may have refused this step
	}
	p.begin(p.run.Origin, head.Step)
	return p.run.Apply(dst, s.space.Slot, head, body, s.applyUnlessStalled)
}

// applyUnlessStalled ends a run in which the store has stalled. The stall itself begins behind its last step.
func (s *Store) applyUnlessStalled(dst, encoded []byte) []byte {
	if s.stall.slot != 0 {
		return append(dst, SentBack...)
	}
	return s.apply(dst, encoded)
}

// applyTerms gives the present step the terms of its run.
func (p *pipelineOrder) applyTerms(cmd *Command) {
	terms, first := &p.run.Terms, p.step.IsFirst()
	if cmd.Client == nil {
		cmd.Client = terms.Client
	}
	cmd.Follows = terms.Ordered && !first
	cmd.OpensCount = terms.Counted && first
	cmd.Counted = terms.Counted && !first
	cmd.ReplyBound = terms.Bound
}

// refusing reports whether the rest of the present pipeline will be refused.
func (p *pipelineOrder) refusing() bool { return p.stopped || p.replies.full }

// admit records the next command of the slot, and returns whether it may run.
func (p *pipelineOrder) admit(cmd *Command, spec *Spec, served bool) bool {
	switch {
	case cmd.Follows:
		p.stopped = p.stopped || !served
		return !p.stopped
	case spec != nil && spec.Flags&Blocking != 0:
		// The leader puts the attempts of blocked clients between the writes of a pipeline.
		p.stopped = p.stopped || !served
	default:
		p.stopped = !served
	}
	return served
}

// SentBack is the reply to a command that was not executed, and never will be.
const SentBack = origin.SentBack

// replyCount bounds the replies to the writes of a pipeline. A thousand pops may return gigabytes, and their member can neither
// drop these replies nor stop a chosen slot by itself. So it logs a bound, in [origin.Terms]. Every member counts the
// replies, and refuses the same writes.
//
// The count also bounds their work. Each version of a large value that they make may stay in the view of a rider, and the clock
// of a slot stands still. Beside that much work, another fsync costs little.
//
// This is no part of the state either. The rest of a pipeline that a stall has split finds no open count, and is sent back.
type replyCount struct {
	open  bool
	full  bool  // a command was sent back
	bound int64 // see [Command.ReplyBound]
	left  int64 // bytes of the bound; negative after the reply that has exceeded it
	work  int   // of the counted writes
	owed  owedKeys
}

func openCount(open bool, bound uint32) replyCount {
	return replyCount{open: open, bound: int64(bound), left: int64(bound)}
}

// mostPipelineWork is the work after which the rest of a pipeline is sent back. It belongs to the log format.
const mostPipelineWork = 16 * work.PerMilli

// admit records the next command of the slot, and returns whether it may run.
func (c *replyCount) admit(cmd *Command, spec *Spec) bool {
	switch {
	case cmd.Counted:
		c.full = c.full || c.owed.due || !c.open || c.left < 0 || c.work > mostPipelineWork
		return !c.full
	case cmd.OpensCount:
		*c = openCount(true, cmd.ReplyBound)
	case spec == nil || spec.Flags&Blocking == 0: // otherwise it may be an attempt within the pipeline
		*c = replyCount{}
	}
	return true
}

// add counts the reply and the work of a command, and ends its pipeline if no later write may overtake that reply.
func (c *replyCount) add(cmd *Command, spec *Spec, reply []byte, used int, level release.Level) {
	c.left -= int64(len(reply))
	c.work += used
	if audience.IsRefusal(reply) { // its member repeats it
		c.full = true
	}
	if verdict.EndsCount.HasReply(reply) && level >= release.BoundedLoggedReads {
		c.full = true
	}
	if len(reply) > 0 && StillWaits(reply) {
		c.missed(cmd, spec)
	}
}

// missed records a command that has found no element, or has missed its shard. If it is a counted blocking pop, its member
// lets it wait, and so the rest of its pipeline is sent back. The pop of a session never waits.
func (c *replyCount) missed(cmd *Command, spec *Spec) {
	if (cmd.OpensCount || cmd.Counted) && !cmd.Session.IsValid() && blocks(spec, cmd.Args) {
		c.full = true
	}
}
