package loop

import "time"

// pace keeps the shard mover and the census out of most rounds of a busy member. They step after an event, and
// otherwise once in an interval.
type pace struct {
	interval time.Duration
	due      bool // an event has occurred since the last step
	stepAt   time.Duration
}

// begin records a step if one is due, and then returns true. It asks for a leader's next step.
func (p *pace) begin(rd *round) bool {
	due := p.due || rd.now >= p.stepAt+p.interval
	if due {
		p.due = false
		p.stepAt = rd.now
	}
	if rd.leading() {
		rd.tickBy(p.stepAt + p.interval)
	}
	return due
}
