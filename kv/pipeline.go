package kv

// pipelineOrder keeps the writes of a pipeline in order while a shard moves. The member repeats a write that has
// missed its shard at another group, and by then the later writes would have run. So these carry the mark
// [Command.Follows], and get the same refusal.
//
// This is no part of the state, because a pipeline has one slot. Only a stall can split it, and none begins
// while a pipeline is stopped. A needless refusal is harmless: the member repeats that command too.
type pipelineOrder struct {
	stopped bool // a write of the present pipeline has missed its shard
}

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
