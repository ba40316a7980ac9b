package pipeline

import (
	"time"

	"diskv/internal/state/diskspace"
	"diskv/replica"
	"diskv/server/internal/command"
)

// A command that the leader refuses after its member has numbered it still takes an entry of the log. So the client's own member
// shows a write to the dispatcher while a disk is low, as the leader does with the writes of other members.

// needsScreening reports whether the dispatcher must see a request first. Pollers call it.
func (m *Member) needsScreening(req *command.Request) bool {
	if !req.Write {
		return false
	}
	_, low := m.Node.LowDisk()
	return low
}

// maxPacing bounds the time for which a write waits for the space that a cleaning or a snapshot frees.
const maxPacing = 5 * time.Second

// screen returns the error for such a request, or "". If patient is set, it may ask for a later attempt instead.
func (m *Member) screen(req *command.Request, patient bool) (refusal string, waits bool) {
	encoded := req.Command.Append(nil)
	var tried []byte // only a write with the stamp runs in the check
	if req.Command.LowDisk {
		tried = encoded
	}
	m.withValues(tried, func() {
		if patient {
			waits = m.Dispatcher.Paces(encoded, req.MayNeedNoSpace())
		}
		if waits {
			return
		}
		if _, reply := m.Dispatcher.Screen(encoded); reply != nil {
			refusal = command.ErrorText(reply)
		}
		waits = patient && refusal == diskspace.NearlyFull && m.Dispatcher.ExpectsSpace()
	})
	if waits {
		return "", true
	}
	return refusal, false
}

// maxValueWait bounds the time for which the check of a write waits for its values. Without them, most writes pass.
const maxValueWait = time.Second

// withValues runs a check on the event loop, while the values that an encoded write declares are in memory.
func (m *Member) withValues(encoded []byte, check func()) {
	var claim replica.ValueClaim
	for end := time.Now().Add(maxValueWait); ; time.Sleep(time.Millisecond) {
		waits, late := false, time.Now().After(end)
		err := m.Node.DoBetweenCommands(func(r *replica.Replica) {
			ready := r.ClaimValues(&claim, encoded)
			waits = !ready && !late
			if !waits {
				check()
				r.ReleaseValues(&claim)
			}
		})
		if err != nil || !waits { // the request itself finds a node that has ended
			return
		}
	}
}

// executeScreened refuses such a request, gives it a trial, or lets it go on.
func (e *executor) executeScreened(req *command.Request) {
	if req.Command.LowDisk {
		e.finishBatch() // its scripts must see the earlier writes
	}
	if e.member.mayBeIdle(req) {
		e.executeIdle(req)
		return
	}
	e.executeUnlessRefused(req)
}

// mayBeIdle reports whether a write may change nothing in this member's present state.
func (m *Member) mayBeIdle(req *command.Request) (idle bool) {
	if req.Spec == nil || req.Spec.RunsScript() { // a script has had its trial
		return false
	}
	encoded := req.Command.Append(nil)
	_ = m.Node.DoBetweenCommands(func(*replica.Replica) { idle = m.Dispatcher.MayBeIdle(encoded) })
	return idle
}

// executeIdle keeps such a write out of the log. Its trial is a linearizable read, so an outdated state here only costs time.
// If no trial can answer it, it needs a share of the disk.
func (e *executor) executeIdle(req *command.Request) {
	e.finishBatch() // the earlier writes may give it something to change
	if e.member.mayTryIdle(req) {
		markForTrial(req)
		e.execute(req, lowDisk)
		return
	}
	encoded, refusal := req.Command.Append(nil), ""
	e.member.withValues(encoded, func() { refusal = e.member.Dispatcher.AdmitIdle(encoded) })
	if refusal != "" {
		e.reject(req, refusal)
		return
	}
	e.executeUnlessRefused(req)
}

// mayTryIdle reports whether such a write may still have a trial. See [Member.wantsTrial] for sessions.
func (m *Member) mayTryIdle(req *command.Request) bool {
	if req.WasTried || req.Blocks() || req.Command.Session.IsValid() && !req.OnlyCopy {
		return false
	}
	return req.Keyed || m.Router.View().Plain() // otherwise the reply may have to wait for the other groups
}

// markForTrial makes a trial of a write. The stamp lets the store run it as a query.
func markForTrial(req *command.Request) {
	req.Tentative = true
	req.WasTried = true
	req.IdleKind = 0 // no later write may end this trial
	req.Command.LowDisk = true
	if req.Encoded != nil {
		req.Encoded = req.Command.Append(nil)
	}
}

// executeUnlessRefused sends a write to the log, unless the dispatcher refuses it.
func (e *executor) executeUnlessRefused(req *command.Request) {
	refusal, waits := e.member.screen(req, true)
	if waits {
		e.finishBatch()
		e.replies.AwaitWork(maxPacing, func() bool {
			refusal, waits = e.member.screen(req, true)
			return !waits
		})
		e.out.LockWriter()
	}
	if waits {
		refusal, _ = e.member.screen(req, false)
	}
	if refusal == "" {
		e.execute(req, lowDisk)
		return
	}
	e.reject(req, refusal)
}

// screen is [executor.executeUnlessRefused] for a blocking command, and returns its error or "".
func (b *blockingCall) screen() string {
	const pause = 20 * time.Millisecond
	for end := time.Now().Add(maxPacing); ; time.Sleep(pause) {
		patient := time.Now().Before(end) && b.ctx.Err() == nil
		if refusal, waits := b.member.screen(&b.req.Request, patient); !waits {
			return refusal
		}
	}
}
