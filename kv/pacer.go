package kv

// pacer pauses in the checks of a command with millions of arguments, which precede its budget.
// A nil pacer never pauses.
type pacer struct {
	pause func() bool // nil: no pauses
	steps int
}

// pacedSteps is the number of arguments or commands between two pauses.
const pacedSteps = 1 << 14

func (p *pacer) step() {
	if p == nil || p.pause == nil {
		return
	}
	p.steps++
	if p.steps%pacedSteps == 0 && !p.pause() {
		p.pause = nil
	}
}
