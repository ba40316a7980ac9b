package request

// Pacer pauses in the checks of a command with millions of arguments, which precede its budget.
// A nil pacer never pauses.
type Pacer struct {
	Pause func() bool // nil: no pauses
	steps int
}

// PacedSteps is the number of arguments or commands between two pauses.
const PacedSteps = 1 << 14

// Step counts an argument or a command, and pauses when that is due.
func (p *Pacer) Step() {
	if p == nil || p.Pause == nil {
		return
	}
	p.steps++
	if p.steps%PacedSteps == 0 && !p.Pause() {
		p.Pause = nil
	}
}
