package pipeline

import (
	"bytes"
	"strings"
	"time"

	"diskv/internal/redis/verdict"
	"diskv/server/internal/command"
)

// halt stops the writes of a pipeline after a refusal that invites a retry. go-redis repeats a
// whole pipeline after such a reply, so every write that had run would run twice.
//
// The protocol does not mark the end of a pipeline. A client sends all of it before it reads a
// reply, so the halt lasts until the client falls silent.
//
// After a write with an unknown result, a halt stops only the messages, and the scripts and transactions that may publish.
// A subscriber expects to find the writes that preceded a message, and that write may take effect later, or never.
type halt struct {
	refusal    string // empty: no halt
	since      time.Time
	ofMessages bool // it stops only commands that may publish
}

// invitesRetry reports whether the pipeline has had a refusal after which libraries repeat it.
func (h *halt) invitesRetry() bool { return h.refusal != "" && !h.ofMessages }

// errMessageHeld invites no retry, because a library would repeat the writes too.
const errMessageHeld = "ERR this command was not executed, because it may publish, and an earlier write of its pipeline has an unknown result: " +
	"send it again when that write is certain"

const (
	// pipelineGap is the silence that ends a pipeline.
	pipelineGap = 50 * time.Millisecond
	// maxHalt ends the connection of a client that never falls silent.
	maxHalt = time.Second
	// maxBacklogHalt ends a halt of messages also if the member never reaches the end of the client's input.
	maxBacklogHalt = 10 * time.Second
)

// invitesRetry reports whether a reply is an error after which libraries repeat commands.
func invitesRetry(reply []byte) bool {
	if !command.IsError(reply) {
		return false
	}
	code, _, _ := bytes.Cut(reply[1:], []byte(" "))
	return verdict.InvitesRetry(string(code))
}

// haltIfRetried begins a halt if the reply invites a retry. Members and the Go client repeat
// commands one by one, in sessions. The connection of a member ends instead, unless it refuses all writes already.
func (w *Replies) haltIfRetried(reply []byte) {
	w.endRelayAfter(reply)
	switch {
	case w.session.InExec || !invitesRetry(reply):
	case w.session.Forwarded && !w.refusing:
		w.endForwarded()
	case (w.halt.refusal == "" || w.halt.ofMessages) && !w.session.Forwarded && !w.session.Native:
		w.halt = halt{refusal: command.ErrorText(reply), since: time.Now()}
	}
}

// isUnknown reports whether a reply leaves the result of a write open.
func isUnknown(reply []byte) bool { return bytes.HasPrefix(reply, unknownPrefix) }

var unknownPrefix = []byte("-" + verdict.UnknownResult)

// haltIfUnknown begins a halt of messages after such a reply, whichever way its write has taken.
func (w *Replies) haltIfUnknown(reply []byte) {
	if isUnknown(reply) && (w.halt.refusal == "" || w.halt.ofMessages) && !w.session.Forwarded && !w.session.Native {
		w.halt = halt{refusal: errMessageHeld, since: time.Now(), ofMessages: true}
	}
}

// halts reports whether a request gets the refusal of its pipeline. After CLUSTERDOWN that holds
// for reads too, because each batch of them would wait anew for a leader.
func (w *Replies) halts(req *command.Request) bool {
	if w.halt.ofMessages {
		return (req.Publishes() || req.MayPublish()) && time.Since(w.halt.since) <= maxBacklogHalt
	}
	return w.halt.refusal != "" && (req.Write || strings.HasPrefix(w.halt.refusal, verdict.ClusterDown))
}

// haltsForwarded is halts for a request that goes to another member. A halt for a moving shard stops such reads too, because each
// could wait anew.
func (w *Replies) haltsForwarded(req *command.Request) bool {
	return w.halts(req) || verdict.AwaitsShard(w.halt.refusal)
}

// rejectHalted answers a request with the refusal of its pipeline. That of a plain message passes the batch. With an
// fsync for each one, a busy connection would fall ever further behind, and so prolong its halt.
func (e *executor) rejectHalted(req *command.Request) {
	w := e.replies
	passes := w.halt.ofMessages && req.Publishes() && !req.Step && !w.withinReply() && w.early.isAtEnd()
	if !passes || !e.mayPass(len(w.halt.refusal)) {
		e.reject(req, w.halt.refusal)
		return
	}
	start := e.out.Len()
	req.Stats.Reject()
	w.Fail(w.halt.refusal)
	e.postpone(start, false)
}

// awaitPipeline reports whether more of a halted pipeline has arrived. Otherwise it ends the halt.
// The client has no whole command left.
func (w *Replies) awaitPipeline() (more bool) {
	if w.halt.refusal == "" || w.conn.Quitting() {
		return false
	}
	if !w.conn.In.Partial() {
		if !w.conn.In.Arrives(pipelineGap) {
			w.halt = halt{}
			return false
		}
	}
	switch {
	case time.Since(w.halt.since) <= maxHalt:
	case w.halt.ofMessages: // the later messages are those of other callers
		w.halt = halt{}
	default:
		w.conn.Quit()
	}
	return w.conn.In.Ready()
}
