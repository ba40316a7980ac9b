package pipeline

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/route"
)

// Package settle decides what becomes of each request after a part of its batch. This file describes the requests to it, and takes its steps.

var replyUnknown = resp.AppendError(nil, "UNKNOWNRESULT the command may have been executed, or may yet be: its outcome could not be learned in time")

// decide gives each request of the batch its step. Pollers call it.
func (e *executor) decide() {
	b := &e.batch
	b.results = b.results[:0]
	for i := range b.reqs {
		req := &b.reqs[i]
		result := req.result()
		if req.outcome == replica.NotLeader && e.runsAtFollower(req) {
			result.Outcome = settle.SentBack
		}
		b.results = append(b.results, result)
	}
	b.steps = slices.Grow(b.steps[:0], len(b.reqs))[:len(b.reqs)]
	settle.Settle(e.caller(), b.results, b.steps)
	for i, step := range b.steps {
		b.reqs[i].step = step
	}
}

// runsAtFollower reports whether this member can still execute a request after it has lost the
// leadership.
func (e *executor) runsAtFollower(req *request) bool {
	d := e.member.Router.View().Locate(&req.Prepared)
	return !d.Here && e.batch.kind != staleReads && e.runsHere(&req.Request, d)
}

// result describes a request of a finished part, or behind it.
func (req *request) result() settle.Result {
	kind := settle.Read
	switch {
	case req.kind == writes:
		kind = settle.Write
	case req.isMessage():
		kind = settle.Message
	case req.batch.kind == writes && !req.isLogged():
		kind = settle.Rider
	}
	return settle.Result{Kind: kind, Outcome: req.settledOutcome()}
}

func (req *request) settledOutcome() settle.Outcome {
	switch req.outcome {
	case replica.Done:
		return req.outcomeOfReply()
	case replica.Deferred:
		return settle.SentBack
	case replica.Declined:
		return settle.Declined
	case replica.NotLeader:
		return settle.Elsewhere
	case replica.Overloaded:
		return settle.Overloaded
	case replica.NoLeader:
		return settle.NoLeader
	default:
		if req.batch.kind != writes {
			return settle.Elsewhere // the node has ended
		}
		return settle.Unknown
	}
}

func (req *request) outcomeOfReply() settle.Outcome {
	switch {
	case !command.IsError(req.reply):
		return settle.Executed
	case wrongShard(req.reply):
		return settle.Elsewhere
	case req.lacksCounts():
		return settle.Uncounted
	case invitesRetry(req.reply):
		return settle.Retry
	case req.kind == writes && req.refusedBeforeLog():
		return settle.Refused
	}
	return settle.Executed
}

// isPlainlyAnswered reports whether a request has a reply that changes nothing for the later ones.
func (req *request) isPlainlyAnswered() bool {
	return req.step.Action == settle.Answer && !settle.IsOwnError(req.reply)
}

// tryFinishBatch answers the executed part of a batch, unless a reply is large or a request needs more work. Only reads may
// remain. It never blocks.
func (e *executor) tryFinishBatch(now time.Duration) bool {
	b := &e.batch
	if e.out.Len()+b.replyBytes >= conn.FlushBytes {
		return false
	}
	e.decide()
	part, rest := b.reqs[:b.submitted], b.reqs[b.submitted:]
	for i := range part {
		if !part[i].isPlainlyAnswered() {
			return false
		}
	}
	for i := range rest {
		if rest[i].kind != reads || len(part) == 0 {
			return false
		}
	}
	defer e.replies.resume(e.replies.mute)
	for i := range part {
		e.replies.begin(&part[i])
		e.replies.complete(&part[i], now)
	}
	e.replies.answerRepeats(b, now)
	if len(rest) == 0 {
		b.reset()
	} else {
		b.drop(len(part))
	}
	return true
}

// takeSteps answers the first requests of the batch, and returns their number. The others need another batch.
func (e *executor) takeSteps() int {
	b, w := &e.batch, e.replies
	reqs, now := b.reqs, e.member.Node.Uptime()
	e.out.Expect(b.replyBytes)
	e.publishDue(reqs) // before a slow client can delay them
	laterBytes := b.replyBytes
	for i := 0; i < len(reqs) && !e.relayEnded(); i++ {
		req := &reqs[i]
		b.setWaiting(b.window.waiting - len(req.reply))
		w.begin(req)
		laterBytes -= len(req.reply)
		req.adopted = w.adopt(req)
		if !req.adopted {
			w.expect(len(req.reply), laterBytes)
		}
		switch action, refusal := req.step.Action, e.stoppedBefore(req); {
		case refusal != "":
			w.refuse(&req.Request, refusal)
		case action == settle.Recount && req.recounts == maxRecounts:
			req.reply = errUncountable
			w.complete(req, now)
		case action == settle.Recount:
			e.recount(req, reqs[i+1:])
			return i
		case action.EndsBatch():
			return i
		case action == settle.Forward:
			i += e.forwardFirst(reqs[i:]) - 1
			continue
		case action == settle.Publish:
			if req.outcome != replica.Done {
				e.publishDue(reqs[i:])
			}
			w.complete(req, now)
		default:
			e.answer(req, now)
		}
		if !req.recorded || req.step.Action != settle.Answer {
			e.session.Invalidate(req.keys)
		}
		w.flushIfLarge()
	}
	w.answerRepeats(b, now)
	return len(reqs)
}

// stoppedBefore returns the refusal of a request that has yet to run, or "".
func (e *executor) stoppedBefore(req *request) string {
	published := req.isMessage() && req.outcome == replica.Done
	if !req.step.Action.Executes() || published {
		return ""
	}
	return e.replies.stop.refusal(&req.Request)
}

// answer takes a step that executes nothing.
func (e *executor) answer(req *request, now time.Duration) {
	w := e.replies
	switch req.step.Action {
	case settle.Redirect: // such a client repeats each command by itself
		w.refuse(&req.Request, e.redirect(&req.Request, e.awaitDestination(&req.Prepared, true)))
		return
	case settle.RefuseOverloaded:
		w.refuse(&req.Request, req.errorFor(verdict.Overloaded))
		return
	case settle.RefuseNoLeader:
		w.refuse(&req.Request, req.errorFor(e.member.noLeader()))
		return
	case settle.AnswerUnknown:
		req.reply = replyUnknown
	case settle.AnswerLost:
		e.batch.endLongRead(req)
		req.reply = errRiderLost
	default:
		if req.step.Overtaken && invitesRetry(req.reply) {
			req.reply = resp.AppendError(nil, req.errorFor(command.ErrorText(req.reply)))
		}
	}
	if req.long == nil {
		w.complete(req, now)
		return
	}
	e.stream(req)
	if e.batch.kind == writes {
		w.flushStaged()
	}
}

// errorFor returns the error that the client gets for a refusal of the request.
func (req *request) errorFor(refusal string) string {
	if !req.step.Overtaken {
		return refusal
	}
	return string(route.WithoutRetry(command.ErrorValue(refusal)).Str)
}
