package pipeline

import (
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

// screen returns the error for such a request, or "".
func (m *Member) screen(req *command.Request) string {
	encoded := req.Command.Append(nil)
	var refusal []byte
	_ = m.Node.DoBetweenCommands(func(*replica.Replica) { // the request itself finds a node that has ended
		_, refusal = m.Dispatcher.Screen(encoded)
	})
	if refusal == nil {
		return ""
	}
	return command.ErrorText(refusal)
}

// executeScreened refuses such a request, or lets it go on.
func (e *executor) executeScreened(req *command.Request) {
	if req.Command.LowDisk {
		e.finishBatch() // its scripts must see the earlier writes
	}
	refusal := e.member.screen(req)
	if refusal == "" {
		e.execute(req, lowDisk)
		return
	}
	e.replies.refusing = e.session.Forwarded
	e.reject(req, refusal)
}
