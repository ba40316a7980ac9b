package settle

import (
	"bytes"
	"fmt"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// Stop refuses the requests of a pipeline that an earlier failure has made unsafe. The zero value refuses nothing.
//
//	after                       a library          the Go client    a member           a proxy
//	an invitation to retry      no write           -                the connection ends, except after [verdict.LongRead]
//	an unknown result           no message         -                the connection ends
//	a redirect                  see [Redirects]    -                it ends            -
//	a refusal for a low disk    -                  -                no write           -
//	a failed read               no write that may change its keys
//
// go-redis repeats a whole pipeline after an invitation to retry, so each write that had run would run twice. A subscriber expects to
// find the writes that preceded a message. Members and proxies repeat a command with all later ones, so none of these may overtake it.
//
// The protocol does not mark the end of a pipeline. A client sends all of it before it reads a reply, so a stop lasts until the client
// falls silent. Members and proxies end theirs with [Stop.Resume].
type Stop struct {
	scope   scope
	refusal string        // for the requests in that scope
	resumes bool          // only Resume ends that scope
	since   time.Duration // of that scope
	unread  Unread
	readAt  time.Duration // of the last failed read

	drainedAt time.Duration // see Drained
	keptUpAt  time.Duration // since then, the socket has often been empty
}

// scope is a class of requests. Each one is more than the one before.
type scope uint8

const (
	nothing  scope = iota
	messages       // and the scripts and transactions that may publish
	writes
	everything
)

// Request describes a request to a [Stop].
type Request struct {
	Logged    bool // it is a write, a message, or an operation of a session
	Changes   bool // it may change keys
	Publishes bool // it may publish
	Keys      Footprint
}

const (
	// Gap is the silence that ends a pipeline.
	Gap = 50 * time.Millisecond
	// maxStop ends the stop of a client that never falls silent, once all its input is answered.
	maxStop = time.Second
	// maxHeldMessages ends a stop of messages also if the member never reaches the end of the client's input.
	maxHeldMessages = 10 * time.Second
)

// errorText returns the text of an error reply, or nothing for another reply.
func errorText(reply []byte) string {
	if len(reply) == 0 || reply[0] != '-' {
		return ""
	}
	return string(bytes.TrimSuffix(reply[1:], []byte("\r\n")))
}

// BehindWrite returns a reply as a library that sees one server gets it, if an earlier write of the same pipeline may have run.
// After an invitation to retry, it might repeat that write too.
func BehindWrite(reply []byte) []byte {
	if !verdict.InvitesRetry(relay.Code(reply)) {
		return reply
	}
	return resp.AppendError(nil, fmt.Sprintf(verdict.BehindWriteFormat, errorText(reply)))
}

// Note takes an error reply that a caller gets, and returns whether its connection must end.
func (s *Stop) Note(c Caller, reply []byte, now time.Duration) (ends bool) {
	code, text := relay.Code(reply), errorText(reply)
	retry, unknown := verdict.InvitesRetry(code), code == verdict.UnknownResult
	switch {
	case s.resumes && text == s.refusal:
	case c.Kind == Member && verdict.StopsWrites.HasReply(reply):
		s.untilResumed(writes, verdict.BehindRefusal)
	case c.Kind == Member:
		return retry || unknown || code == verdict.Moved
	case c.Kind == Proxy && text == verdict.LongRead:
		s.untilResumed(everything, text)
	case c.Kind == Proxy:
		return retry || unknown
	case c.Kind == Native || s.scope > messages:
	case code == verdict.ClusterDown: // each batch of reads would wait anew for a leader
		s.untilSilence(everything, text, now)
	case retry:
		s.untilSilence(writes, text, now)
	case unknown:
		s.untilSilence(messages, verdict.MessageHeld, now)
	}
	return false
}

func (s *Stop) untilResumed(stopped scope, refusal string) {
	s.scope = stopped
	s.refusal = refusal
	s.resumes = true
}

func (s *Stop) untilSilence(stopped scope, refusal string, now time.Duration) {
	s.scope = stopped
	s.refusal = refusal
	s.since = now
}

// NoteRead follows Note for the reply to a read. It has no effect if the caller will repeat that read before its later writes.
func (s *Stop) NoteRead(read Footprint, reply []byte, now time.Duration) {
	repeated := s.resumes && errorText(reply) == s.refusal
	if verdict.LosesRead.HasReply(reply) && !repeated {
		s.unread.Add(read)
		s.readAt = now
	}
}

// IsActive reports whether the stop may refuse a request.
func (s *Stop) IsActive() bool { return s.scope != nothing || !s.unread.IsEmpty() }

// Refusal returns the error for a request that must not run, or nothing.
func (s *Stop) Refusal(r Request, now time.Duration) string {
	switch {
	case s.scope == everything, s.scope == writes && r.Logged:
		return s.refusal
	case s.scope == messages && r.Publishes && now-s.since <= maxHeldMessages:
		return s.refusal
	case r.Changes && s.unread.MayChange(r.Keys):
		return verdict.Unread
	}
	return ""
}

// Invitation returns the error after which a library repeats the pipeline, or nothing. No later request should then wait for anything.
func (s *Stop) Invitation() string {
	if s.scope < writes || s.resumes {
		return ""
	}
	return s.refusal
}

// Resume ends the stop of a member or a proxy, which has had all its replies.
func (s *Stop) Resume() {
	if s.resumes {
		s.endScope()
	}
}

func (s *Stop) endScope() {
	s.scope = nothing
	s.refusal = ""
	s.resumes = false
}

// AwaitsSilence reports whether the stop needs to know where the pipeline ends.
func (s *Stop) AwaitsSilence() bool { return s.scope != nothing && !s.resumes || !s.unread.IsEmpty() }

// Silence notes that the client has sent nothing for a [Gap].
func (s *Stop) Silence() {
	s.unread = Unread{}
	if !s.resumes {
		s.endScope()
	}
}

// CaughtUp notes that all input is answered, but more is arriving. After some time that is the input of other callers on a shared
// connection. It returns whether the connection must end, because its library may repeat any write.
func (s *Stop) CaughtUp(now time.Duration) (ends bool) {
	if s.resumes || now-s.since <= maxStop {
		return false
	}
	if s.scope == messages {
		s.endScope()
	}
	return s.scope != nothing
}

// Drained notes that the socket had no more input than the bytes that have just arrived. A pipeline may wait there for any time, as
// during an outage. So the failed reads are forgotten only when the member has kept up with the client for a while.
func (s *Stop) Drained(now time.Duration) {
	if now-s.drainedAt > maxStop {
		s.keptUpAt = now
	}
	s.drainedAt = now
	if now-max(s.readAt, s.keptUpAt) > maxStop {
		s.unread = Unread{}
	}
}
