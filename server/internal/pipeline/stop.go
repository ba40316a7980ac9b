package pipeline

import (
	"diskv/internal/redis/relay"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/command"
)

// stop connects the [settle.Stop] and the [settle.Redirects] of a pipeline with its connection and its clock.
type stop struct {
	client
	settle.Stop
	redirects settle.Redirects
	wroteIn   uint64 // the last pipeline in which a write may have run, by [conn.Input.Pipeline]; 0: none
}

// IsActive reports whether the stop may refuse a request.
func (s *stop) IsActive() bool { return s.Stop.IsActive() || !s.redirects.IsEmpty() }

// caller returns the present caller of the connection.
func (c *client) caller() settle.Caller {
	caller := settle.Caller{Kind: settle.Library, Forwards: c.session.Forwards()}
	switch {
	case c.session.Forwarded:
		caller.Kind = settle.Member
	case c.session.Relay:
		caller.Kind = settle.Proxy
	case c.session.Native:
		caller.Kind = settle.Native
	}
	return caller
}

// invitesRetry reports whether a reply is an error after which libraries repeat commands.
func invitesRetry(reply []byte) bool { return verdict.InvitesRetry(relay.Code(reply)) }

// note takes an error that the client gets. No library looks for those within the reply to EXEC.
func (s *stop) note(reply []byte) {
	if s.session.InExec {
		return
	}
	if ends := s.Note(s.caller(), reply, s.member.Node.Uptime()); ends {
		s.conn.Quit()
	}
}

// errorBehindWrites returns an error in the form that is safe behind the earlier commands of its pipeline. The stop has
// noted the original, so it still refuses the later writes.
func (s *stop) errorBehindWrites(reply []byte) []byte {
	if s.wroteIn != s.conn.In.Pipeline() || s.session.InExec || !s.caller().SeesOneServer() {
		return reply
	}
	return settle.BehindWrite(reply)
}

// noteRequest follows note if the error answers a request.
func (s *stop) noteRequest(req *command.Request, reply []byte) {
	now := s.member.Node.Uptime()
	if req.Keyed && s.caller().Kind == settle.Library {
		s.redirects.Note(int(req.Shard), reply, now)
	}
	switch {
	case req.OnlyReads():
		s.NoteRead(&req.Prepared, reply, now)
	case !verdict.FailsLikeARead.HasReply(reply):
	case req.Spec != nil && req.Spec.RunsScript():
		s.NoteRead(settle.DeclaredKeys(req.Command.Args), reply, now)
	default:
		s.NoteRead(&req.Prepared, reply, now)
	}
}

// refusal returns the error for a request that must not run any more, or "". Pollers call it.
func (s *stop) refusal(req *command.Request) string {
	if !s.IsActive() {
		return ""
	}
	// The goroutines of a Go client share a connection, and each awaits its reply. So no operation belongs to an earlier read.
	standsAlone := req.Command.Session.IsValid() && s.caller().Kind == settle.Native
	described := settle.Request{
		Logged:    req.Write,
		Changes:   req.Write && !req.OnlyReads() && !standsAlone,
		Publishes: req.Publishes() || req.MayPublish(),
		Keys:      &req.Prepared,
	}
	refusal := s.Refusal(described, s.member.Node.Uptime())
	if refusal == "" && described.Changes && req.Keyed {
		return s.redirects.Refusal(int(req.Shard))
	}
	return refusal
}

// refusalElsewhere is refusal for a request that goes to another member. After the error for a moving shard that holds for reads
// too, because each could wait anew.
func (s *stop) refusalElsewhere(req *command.Request) string {
	if invitation := s.Invitation(); verdict.AwaitsShard.Has(invitation) {
		return invitation
	}
	return s.refusal(req)
}

// admitted returns how many of the first requests may run.
func (s *stop) admitted(reqs []request) int {
	for i := 0; i < len(reqs) && s.IsActive(); i++ {
		if s.refusal(&reqs[i].Request) != "" {
			return i
		}
	}
	return len(reqs)
}

// awaitPipeline waits for the rest of a stopped pipeline, and returns whether more has arrived. Otherwise it ends the stop.
// The client has no whole command left.
func (s *stop) awaitPipeline() (more bool) {
	if s.conn.In.MayHaveMore() {
		s.redirects.CaughtUp(s.member.Node.Uptime())
	} else {
		s.redirects.End()
	}
	if !s.AwaitsSilence() || s.conn.Quitting() {
		return false
	}
	if !s.conn.In.Partial() {
		if !s.conn.In.Arrives(settle.Gap) {
			s.Silence()
			return false
		}
	}
	if s.conn.In.Drained() {
		s.Drained(s.member.Node.Uptime())
	}
	if ends := s.CaughtUp(s.member.Node.Uptime()); ends {
		s.conn.Quit()
	}
	return s.conn.In.Ready()
}

// rejectStopped answers a request with the refusal of its pipeline. That of a plain message passes the batch. With an
// fsync for each one, a busy connection would fall ever further behind, and so prolong its stop.
func (e *executor) rejectStopped(req *command.Request, refusal string) {
	w := e.replies
	passes := req.Publishes() && !req.Step && !w.withinReply() && w.early.isAtEnd()
	if !passes || !e.mayPass(len(refusal)) {
		e.reject(req, refusal)
		return
	}
	start := e.out.Len()
	w.refuse(req, refusal)
	e.postpone(start, false)
}
