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
	_ = m.Node.DoBetweenCommands(func(*replica.Replica) { // the request itself finds a node that has ended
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

// executeScreened refuses such a request, or lets it go on.
func (e *executor) executeScreened(req *command.Request) {
	if req.Command.LowDisk {
		e.finishBatch() // its scripts must see the earlier writes
	}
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
	e.replies.refusing = e.session.Forwarded
	e.reject(req, refusal)
}

// screen is the same for a blocking command, and returns its error or "".
func (b *blockingCall) screen() string {
	const pause = 20 * time.Millisecond
	for end := time.Now().Add(maxPacing); ; time.Sleep(pause) {
		patient := time.Now().Before(end) && b.ctx.Err() == nil
		if refusal, waits := b.member.screen(&b.req.Request, patient); !waits {
			return refusal
		}
	}
}
