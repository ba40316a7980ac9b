package sim

import (
	"diskv/internal/state/origin"
	"diskv/replica"
)

// Pipelines reach a replica as runs, as in diskvd. Below level 0.8 the replica sends their commands one by one, so the runs of
// a world that raises its level take both forms. The rules:
//
//   - A run executes a prefix, in one slot. No step behind that prefix is ever executed, and its member says so.
//   - A run without a count ends early only where the store stalls, or before a command in pieces.

// runToken is the token of a [replica.Run]. The tokens of its steps get their replies as if they had been single requests.
type runToken struct{ replica.Run }

func newRun(allow *replica.Allowance) *runToken { return &runToken{replica.Run{Allow: allow}} }

func (r *runToken) add(t replica.Token, command []byte, way replica.Way) {
	r.Steps = append(r.Steps, replica.Step{Command: command, Token: t, Way: way})
}

// splitRuns replaces the reply to each run by those to its steps.
func splitRuns(replies []replica.Reply) (single []replica.Reply) {
	for _, reply := range replies {
		r, ok := reply.Token.(*runToken)
		if !ok {
			single = append(single, reply)
			continue
		}
		r.End(reply)
		for _, step := range r.Steps {
			own := replica.Reply{Token: step.Token, Outcome: step.Outcome, Data: step.Reply, Slot: step.Slot}
			if step.Way == replica.Logged && step.Outcome == replica.Deferred {
				own.Outcome, own.Data = replica.Done, []byte(origin.SentBack)
			}
			if step.Outcome != 0 {
				single = append(single, own)
			}
		}
	}
	return single
}

// Marked implements replica.Running.
func (m keyMachine) Marked(command []byte, terms *origin.Terms, first bool) []byte {
	if !first {
		m.node.w.mark("members: run sent as single commands")
	}
	return m.store.Marked(command, terms, first)
}

// markStep handles the first application of a step.
func (c *checker) markStep(h origin.Head, reply []byte) {
	switch {
	case h.Step.IsFirst() && !h.Step.IsLast() && len(reply) == 0:
		c.w.mark("members: copy of a run skipped")
	case h.Step.IsLater() && h.Kind == origin.Refusal && len(reply) > 0:
		c.w.mark("members: step refused by the leader")
	case h.Step.IsLater() && len(reply) > 0:
		c.w.mark("members: run under one number")
	}
}

// checkEnd checks a write that the store has sent back.
func (m *machine) checkEnd(op *operation) {
	if !op.counted && !op.loggedRead {
		m.node.w.mark("members: run ended by a stall")
		m.owesStall = true
	}
}

// checkStall follows the last command of a slot.
func (m *machine) checkStall() {
	if m.owesStall && m.store.Stalled() == 0 {
		m.node.w.fail("member %d has ended a run without a count in slot %d, but has not stalled", m.node.id, m.slot)
	}
	m.owesStall = false
}
