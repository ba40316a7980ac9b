package scripting

import (
	"diskv/internal/redis/verdict"
	"diskv/internal/state/idlewrite"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
)

// Applications call their reading scripts with EVALSHA, like all others, and a slot for each call would cost an fsync. So a
// member may try such a call as a linearizable query. The trial ends at the first step that needs the log, such as a write,
// and the member then submits the same command. Otherwise its reply is the one that a slot would have given.
//
// A trial ends like an overdrawn budget, which pcall cannot catch. A script could otherwise swallow the refusal, and report a
// write that has never happened. The script then runs again, so the side effects of a trial wait for its success. chance.go
// lists what that second run could see differently.

// needLog notes that the run needs the log, and ends it if it is a trial. It returns false in that case.
func (h *host) needLog() (goesOn bool) {
	s := h.scripts
	if h.chance.drewInTrial && !h.neededLog {
		s.reruns.addLoggedByChance(h.outer.Args[1])
	}
	h.neededLog = true
	if h.outer.Mode.IsDry() {
		h.outer.NeedLog()
		return false
	}
	return true
}

// checkTrial looks at the next command of a script, which admit has checked. It returns false if that ends a trial.
// Logged runs make the same checks, so that the member knows whether the next trial will pay.
func (h *host) checkTrial(a *request.Admission, args [][]byte, refusal string) (goesOn bool) {
	if !h.checksTrial || h.neededLog || a.Spec == nil {
		return true
	}
	e := h.scripts.Exec
	if h.outer.Mode == command.Rehearsal {
		return h.checkRehearsal(a, refusal)
	}
	refusedEarly := e.TakeRefusal(refusal)
	switch {
	case refusal == verdict.LowDisk || refusedEarly: // the log would have the same stamp, or the same limit
		return true
	case a.Write && (refusal != "" || !h.mayRunDry(a.Spec, args)): // the log has the present limits and stamps
		return h.needLog()
	case a.Spec.Name == "time" && e.Way().MayRefuse:
		e.NoteClock()
		return true
	case exec.DiffersInLog(a.Spec):
		return h.needLog()
	}
	return true
}

// checkRehearsal is checkTrial for a run whose reply nobody gets. It ends only before a write that it cannot roll back, or a count of subscribers.
func (h *host) checkRehearsal(a *request.Admission, refusal string) (goesOn bool) {
	lasts := a.Write && !exec.RollsBack(a.Spec)
	countsSubscribers := a.Spec.Flags&command.ByLog != 0 && a.Spec.Name != "time"
	if refusal == "" && (lasts || countsSubscribers) {
		return h.needLog()
	}
	return true
}

// mayRunDry reports whether a write of the script may run in a dry run, which ends if it changes anything.
func (h *host) mayRunDry(spec *command.Spec, args [][]byte) bool {
	return h.outer.TriesOnLowDisk() && exec.ChangesOnlyKeys(spec) || exec.IsOftenIdle(&h.inner, spec, args)
}

// checkOutcome looks at the outcome of a logged command of a script, to learn whether a trial would have answered it.
func (h *host) checkOutcome(a *request.Admission, reply []byte, changed bool) {
	if !h.checksTrial || !a.Write || !h.outer.Logged || h.neededLog {
		return
	}
	if exec.EndsOwnTrial(a.Spec) {
		changed = !idlewrite.IsEmpty(reply) // a logged poll of a stream always refreshes its consumer
	}
	if changed {
		h.needLog()
	}
}

// endChecks makes the last checks of a run that has begun after some work of its command, and tells the observer.
func (h *host) endChecks(workBefore int) {
	c, s := h.outer, h.scripts
	if !h.checksTrial || c.Budget.Missing() != nil || c.Mode == command.Rehearsal {
		return
	}
	// Only the log brings an event, such as keymiss, to the subscribers of all members.
	hasEffects := s.Exec.Publisher.HasPending() || c.Mode.IsDry() && c.Space.Journal.Len() > 0
	if hasEffects || exec.LacksReply(c.Budget) || c.Budget.Used()-workBefore > program.TrialWork(c) {
		h.needLog()
	}
	onlyRefuses := s.Exec.OnlyRefuses()
	if observe := s.Observe; observe != nil && (c.Logged || !h.neededLog && !c.MustRetry && !onlyRefuses) {
		observe(c.Args[1], h.neededLog)
	}
}
