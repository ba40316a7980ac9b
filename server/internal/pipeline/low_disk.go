package pipeline

import (
	"time"

	"diskv/internal/state/diskspace"
	"diskv/replica"
	"diskv/server/internal/command"
)

// While a disk is low, the dispatcher judges each write before it is numbered; see server/dispatch/judge.go.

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

// judge asks the dispatcher about such a request. w describes its circumstances.
func (m *Member) judge(req *command.Request, w diskspace.Write) (verdict diskspace.Verdict, refusal string) {
	w.Command = req.Command.Append(nil)
	w.RunsScript = req.MayNeedNoSpace()
	var decisive []byte // a dry run has the last word on this write
	if req.Command.LowDisk || w.IsPlain && !w.MayTry && !w.IsBehind {
		decisive = w.Command
	}
	m.withValues(decisive, func() { verdict, refusal = m.Dispatcher.Judge(w) })
	return verdict, refusal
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
	switch verdict, refusal := e.awaitVerdict(req); verdict {
	case diskspace.Try: // a trial is a linearizable read, so an outdated state has only cost time
		e.finishBatch()
		markForTrial(req)
		e.execute(req, lowDisk)
	case diskspace.Log:
		e.execute(req, lowDisk)
	default:
		e.reject(req, refusal)
	}
}

// awaitVerdict asks the dispatcher until the verdict is not to wait.
func (e *executor) awaitVerdict(req *command.Request) (verdict diskspace.Verdict, refusal string) {
	w := diskspace.Write{
		IsPlain: req.Spec != nil && !req.Spec.RunsScript(), MayTry: e.member.mayTryIdle(req), IsBehind: len(e.batch.reqs) > 0, IsPatient: true,
	}
	ask := func() (isFinal bool) {
		verdict, refusal = e.member.judge(req, w)
		return verdict != diskspace.Wait
	}
	isFinal := ask()
	if !isFinal && w.IsBehind {
		e.finishBatch()
		w.IsBehind = false
		isFinal = ask()
	}
	if !isFinal {
		e.replies.AwaitWork(maxPacing, ask)
		e.out.LockWriter()
	}
	if verdict == diskspace.Wait {
		w.IsPatient = false
		ask()
	}
	return verdict, refusal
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

// screen is [executor.awaitVerdict] for a blocking command, and returns its error or "".
func (b *blockingCall) screen() string {
	const pause = 20 * time.Millisecond
	for end := time.Now().Add(maxPacing); ; time.Sleep(pause) {
		patient := time.Now().Before(end) && b.ctx.Err() == nil
		if verdict, refusal := b.member.judge(&b.req.Request, diskspace.Write{IsPatient: patient}); verdict != diskspace.Wait {
			return refusal
		}
	}
}
