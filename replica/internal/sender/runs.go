package sender

import (
	"time"

	"diskv/internal/state/origin"
)

// A run has one number, and stays the first numbered command until its last step is applied. Each step has a token of its own,
// which gets one outcome.

// sentBack is the outcome of the steps behind the prefix that a run has executed.
var sentBack = Result{Outcome: Done, Reply: []byte(origin.SentBack)}

// appliedStep is [Sender.Applied] for a step of any run.
func (s *Sender) appliedStep(now time.Duration, h origin.Head, r Result) (used bool) {
	if h.Step.IsFirst() {
		s.step = 0
		if s.isNext(h) && len(r.Reply) > 0 {
			s.step = 1
		}
	}
	if s.step == 0 {
		return false
	}
	ends := h.Step.IsLast() || string(r.Reply) == origin.SentBack
	s.answerStep(r)
	if ends {
		s.answerFirst(now, sentBack)
		s.finishFence()
	}
	return true
}

// takeKept takes the next reply that a snapshot has kept for the first numbered command.
func (s *Sender) takeKept(now time.Duration, r Result) {
	if s.numbered[0].Steps == nil {
		s.answerFirst(now, r)
		return
	}
	s.step = max(s.step, 1)
	s.answerStep(r)
}

// answerStep answers the next step of the first numbered command, unless a replaced state has done so.
func (s *Sender) answerStep(r Result) {
	c, place := &s.numbered[0], s.step-1
	s.step++
	if place != c.answered {
		return
	}
	token := c.tokenAt(place)
	c.answered++
	if token != nil {
		s.cfg.Clients.Answer(token, r)
	}
}

// tokenAt returns the token of a step without an outcome, or nil. A single command has one step.
func (c *Command) tokenAt(place int) any {
	switch {
	case place < c.answered:
		return nil
	case place < len(c.Steps):
		return c.Steps[place]
	case place == 0:
		return c.Token
	}
	return nil
}

// answer gives an outcome to each step that has none.
func (c *Command) answer(clients Clients, r Result) {
	for place := c.answered; place < max(len(c.Steps), 1); place++ {
		if token := c.tokenAt(place); token != nil {
			clients.Answer(token, r)
		}
	}
}

// heirs returns the Token and the Steps of a command that is about to get the outcome Unknown.
func (c *Command) heirs() (token any, steps []any) {
	if c.Steps == nil {
		return heirOf(c.Token), nil
	}
	steps = make([]any, len(c.Steps))
	for place := range steps {
		steps[place] = heirOf(c.tokenAt(place))
	}
	return steps[0], steps
}

// heirOf returns the token for the reply to a command whose client has been told Unknown, or nil. An earlier leader may
// have executed that command, and the element of a pop must then return to its key.
func heirOf(token any) any {
	if t, ok := token.(interface{ AfterUnknown() any }); ok {
		return t.AfterUnknown()
	}
	return nil
}
