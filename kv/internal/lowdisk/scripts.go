package lowdisk

import "slices"

// Only the log shows the effect of a script. So each member charges its calls while it applies them, and judges a call by the past of its scripts.

// The arguments of a worker's call, and the growth of the keys by it, that are no waste. In bytes.
const usualArguments, usualGrowth = 2 << 10, 1 << 10

// Script is a script or function of a call.
type Script struct {
	Name        string // its hash, or the name of a function
	SourceBytes int    // 0 unless the call has the source
	Unknown     bool   // the group has not stored it
}

// Call is a command or transaction with scripts.
type Call struct {
	Scripts []Script
	Bytes   int   // in the log
	Held    int64 // the size of the keys that it declares
}

// arguments returns the size of the call without its sources.
func (c *Call) arguments() int {
	bytes := c.Bytes
	for _, s := range c.Scripts {
		bytes -= s.SourceBytes
	}
	return bytes
}

// Outcome describes the run of a logged call.
type Outcome struct {
	Growth  int64 // of the keys; negative if they have shrunk
	Works   bool  // it has taken an element from a queue, and has added something
	Renews  bool  // it has renewed a lock, and has taken nothing
	Idle    bool  // it has changed nothing, as the poll of an empty queue
	Sends   bool  // it has published; if that is all, it has a debt in place of idleness
	Refused bool  // for the disk, as a whole or in a part that the script has ignored
}

// excess returns the bytes of a successful call that no worker needs. A renewal counts whole, because nothing else ends its repetition.
func (c *Call) excess(o Outcome) int64 {
	if o.Renews {
		return int64(c.Bytes)
	}
	return max(int64(c.arguments()-usualArguments)+min(o.Growth, 0), o.Growth-usualGrowth, 0)
}

// isWorker reports whether a script has taken a job.
func (a *Allowance) isWorker(s Script) bool {
	_, seen := a.sources[Source{s.Name, Results}]
	return seen
}

// ChargeCall counts a logged call after its run.
func (a *Allowance) ChargeCall(c *Call, o Outcome) {
	a.pending = max(a.pending-int64(c.Bytes), 0)
	excess := c.excess(o)
	switch {
	case o.Refused:
		a.refused += int64(c.Bytes)
		a.chargeScripts(c, Refused, int64(c.Bytes))
		return
	case o.Works && a.plenty:
		a.chargeScripts(c, Results, 0)
	case o.Works || slices.ContainsFunc(c.Scripts, a.isWorker):
		a.chargeScripts(c, Results, excess)
	case o.Renews:
		a.chargeScripts(c, Renews, excess)
	case o.Growth > usualGrowth:
		a.chargeScripts(c, Grows, excess)
	case excess > 0:
		a.chargeScripts(c, Large, excess)
	}
	if o.Idle && !o.Sends && !a.BarsIdle(c) { // another member may let idle calls pass, and they must not use up the allowance
		a.chargeScripts(c, Idle, int64(c.Bytes)-excess)
	}
}

// chargeScripts charges each script of a call. Some programs make a new script for each call, so the first calls share a source too.
func (a *Allowance) chargeScripts(c *Call, effect Effect, wasted int64) {
	isFirst := false
	for _, s := range c.Scripts {
		from := Source{s.Name, effect}
		_, seen := a.sources[from]
		isFirst = isFirst || !seen
		if seen || len(a.sources) < maxSources {
			a.add(from, wasted, c.arguments())
		}
	}
	shared := Source{Effect: effect}
	if isFirst && effect.isReserved() && a.IsSpent(shared, Space{ForWrites: a.free}) { // a spent reserve bars no new script, which may delete
		a.Charge(Source{Effect: Grows}, wasted)
	}
	if isFirst || effect.isReserved() {
		a.add(shared, wasted, 0)
	}
	if !effect.isReserved() {
		a.wasted += wasted
	}
}

// Judge returns the effect for which a call must stay out of the log, or None.
func (a *Allowance) Judge(c *Call, free Space) Effect {
	mayDelete := int64(c.arguments()-usualArguments) <= c.Held && a.left() > 0 // the keys would pay for its arguments
	for _, effect := range []Effect{Refused, Grows, Renews, Results, Large} {
		excused := effect == Results && a.plenty || effect == Large && mayDelete
		if !excused && a.bars(c, effect, free) {
			return effect
		}
	}
	return None
}

// BarsIdle reports whether a call must stay out of the log if it will probably change nothing.
func (a *Allowance) BarsIdle(c *Call) bool { return a.bars(c, Idle, Space{}) }

// bars reports whether a script of a call is spent with some effect. That concerns only the calls that are about as large as
// a wasteful one, so a worker's smaller results still pass. There can be thousands of scripts, so their floors end after a second allowance.
func (a *Allowance) bars(c *Call, effect Effect, free Space) bool {
	overdrawn := a.isOverdrawn()
	return slices.ContainsFunc(c.Scripts, func(s Script) bool {
		own, seen := a.sources[Source{s.Name, effect}]
		switch {
		case !seen:
			isNew := s.Unknown || effect == Idle && len(a.sources) >= maxSources
			isShort := c.Bytes <= usualGrowth && !overdrawn // such as an operator's deletion
			return isNew && !isShort && !effect.isReserved() && a.IsSpent(Source{Effect: effect}, free)
		case effect.isReserved():
			return a.IsSpent(Source{Effect: effect}, free)
		}
		asLarge := c.arguments() >= own.leastArguments-own.leastArguments/8 // the log has some more stamps
		return asLarge && (overdrawn || a.IsSpent(Source{s.Name, effect}, free))
	})
}

// AdmitCall counts a call that is about to enter the log. It returns false if too many large ones are under way: hundreds of
// clients could otherwise pass the allowance before the first refusal is known. A worker needs no admission.
func (a *Allowance) AdmitCall(c *Call) bool {
	unproven := func(s Script) bool { return !a.isWorker(s) }
	if c.arguments() <= usualArguments || !slices.ContainsFunc(c.Scripts, unproven) {
		return true
	}
	if a.pending > 0 && a.pending >= a.left()/2 {
		return false
	}
	a.pending += int64(c.Bytes)
	return true
}

// ForgetPending ends the admissions, because a call may have been lost on its way.
func (a *Allowance) ForgetPending() { a.pending = 0 }
