// Package settle decides what becomes of the requests of a pipeline after a batch, and which later ones may still run.
//
// Redis runs each command of a pipeline once, in order, and never fails a read for reasons of its own. Here a batch can end in the
// middle: its shard moves, its leader changes, or the store sends a part back. [Settle] turns the results of such a batch into
// steps. A [Stop] follows the replies, and refuses the requests that a failure has made unsafe. Together they keep these rules:
//
//  1. A write that may have run is never executed again.
//  2. A read is never executed after a later write may have run, and its reply counts only if no earlier request runs after it.
//  3. A library gets no invitation to retry if a write of its pipeline may have run, and no write runs after one. Only a library that
//     follows redirects gets one behind a write.
//  4. After a read has failed, no later write removes data from its keys.
//  5. No message follows a write with an unknown result.
//  6. An error that Redis would not give reaches the client, or ends its connection (muted.go).
//
// Within one slot, the log must keep rule 4. So a read that a later write of its batch may overwrite is logged, and the store runs
// nothing behind one that it sends back.
package settle

// Caller is the one who has sent a pipeline. A connection can change its caller.
type Caller struct {
	Kind CallerKind
	// Forwards means that this member takes its requests to other members. Otherwise it gets redirects.
	Forwards bool
}

// SeesOneServer reports whether the caller is a library that gets no redirects. The others are prepared to repeat single commands.
func (c Caller) SeesOneServer() bool { return c.Kind == Library && c.Forwards }

// CallerKind tells how a caller repeats commands.
type CallerKind uint8

// The kinds of callers.
const (
	// Library is any client of Redis. It may repeat its whole pipeline after an invitation to retry.
	Library CallerKind = iota
	// Native is the Go client, which repeats each command by itself, in a session.
	Native
	// Member forwards commands. It repeats the first one that has not run, and all later ones.
	Member
	// Proxy does the same after it has revoked their numbers.
	Proxy
)

// Result is what a batch has done with one request.
type Result struct {
	Kind    Kind
	Outcome Outcome
}

// Kind is the way in which a request runs.
type Kind uint8

// The kinds of requests.
const (
	// Write goes through the log, and may change something or use up the number of an operation.
	Write Kind = iota
	// Read is a query, the trial of a write, or a logged read.
	Read
	// Rider is a read that its member runs directly before the next write.
	Rider
	// Message is published outside the log. Its outcome has no meaning.
	Message
)

// Outcome tells whether a request has run, and otherwise why not.
type Outcome uint8

// The outcomes. Only the first two may have had an effect.
const (
	// Executed has the reply of the store, which may be an error.
	Executed Outcome = iota
	// Unknown has no reply. A write may have run, or may yet run.
	Unknown
	// Refused has an error from before the log.
	Refused
	// Retry has an error that invites a retry.
	Retry
	// SentBack has not run, and neither has any later request. It can run in the next batch.
	SentBack
	// Declined is the same for a request that must take another way, such as a trial that wants to write.
	Declined
	// Uncounted is the same for a write that lacks a count of subscribers.
	Uncounted
	// Elsewhere belongs to another member or group.
	Elsewhere
	// Overloaded has met a full queue.
	Overloaded
	// NoLeader has waited for a leader in vain.
	NoLeader
)

func (o Outcome) endsBatch() bool { return o == SentBack || o == Declined || o == Uncounted }

// Step is what the executor does with a request. It takes the steps in order. Before each one that executes the request, it asks the [Stop].
type Step struct {
	Action Action
	// Overtaken means that a later write may have run. The reply must then invite no retry, except for a redirect.
	Overtaken bool
}

// Action is the kind of a [Step].
type Action uint8

// The actions.
const (
	// Answer passes on the reply that the request has.
	Answer Action = iota
	// AnswerUnknown says that the write may have run.
	AnswerUnknown
	// AnswerLost says that the state which the read should show is gone.
	AnswerLost
	// RefuseOverloaded gives the error for the outcome [Overloaded].
	RefuseOverloaded
	// RefuseNoLeader gives the error for the outcome [NoLeader].
	RefuseNoLeader
	// Redirect names the member that would execute the request.
	Redirect
	// Forward has another member execute the request.
	Forward
	// Publish delivers a message.
	Publish
	// Repeat submits the request again, with all later ones.
	Repeat
	// Recount is Repeat with further counts of subscribers.
	Recount
	// Reenter lets the request and all later ones take their way again from the start.
	Reenter
)

// Executes reports whether the request has yet to run.
func (a Action) Executes() bool { return a >= Forward }

// EndsBatch reports whether the request and all later ones wait for another batch.
func (a Action) EndsBatch() bool { return a >= Repeat }

// Settle sets the step for each result of a batch. The requests that the batch has not submitted count as sent back.
func Settle(c Caller, results []Result, steps []Step) {
	last := lastThatMayHaveRun(results)
	ended, forwarded := false, false // holds for an earlier request
	next := 0                        // the place of the next write
	for i, r := range results {
		for next < len(results) && (next <= i || results[next].Kind != Write) {
			next++
		}
		step := Step{Overtaken: i < last}
		switch {
		case ended:
			step.Action = Repeat
		case r.Kind == Message:
			step.Action = Publish
		case r.Kind == Write:
			step.Action = actionFor(c, r.Outcome)
		case step.Overtaken:
			step.Action = actionForOvertaken(c, r.Outcome, forwarded)
		case forwarded:
			step.Action = Forward // it must not show an older state than the earlier requests
		case next < len(results):
			step.Action = actionBeforeWrite(c, r, results[next].Outcome)
		default:
			step.Action = actionBeforeWrite(c, r, SentBack)
		}
		ended = step.Action.EndsBatch()
		forwarded = forwarded || step.Action == Forward
		steps[i] = step
	}
}

// lastThatMayHaveRun returns the place of the last such write, or -1. None has run behind a request that was sent back, even if its
// member has learned nothing about it.
func lastThatMayHaveRun(results []Result) int {
	last := -1
	for i, r := range results {
		switch {
		case r.Kind != Message && r.Outcome.endsBatch():
			return last
		case r.Kind == Write && (r.Outcome == Executed || r.Outcome == Unknown):
			last = i
		}
	}
	return last
}

// actionFor returns the action for an outcome that no other request affects.
func actionFor(c Caller, o Outcome) Action {
	switch o {
	case Unknown:
		return AnswerUnknown
	case SentBack:
		return Repeat
	case Declined:
		return Reenter
	case Uncounted:
		return Recount
	case Overloaded:
		return RefuseOverloaded
	case NoLeader:
		return RefuseNoLeader
	case Elsewhere:
		if c.Forwards {
			return Forward
		}
		return Redirect
	default:
		return Answer
	}
}

// actionForOvertaken returns the action for a read that cannot run again. behindForward means that an earlier request has yet to run.
func actionForOvertaken(c Caller, o Outcome, behindForward bool) Action {
	switch {
	case behindForward:
		return AnswerLost
	case o == Executed || o == Refused:
		return Answer
	case o == Elsewhere && !c.Forwards:
		return Redirect
	}
	return AnswerLost
}

// actionBeforeWrite returns the action for a read that may run again. next is the outcome of the next write.
func actionBeforeWrite(c Caller, read Result, next Outcome) Action {
	switch {
	case read.Kind == Rider && read.Outcome == Executed && next == SentBack:
		return Repeat // that write may wait for a blocked client, whose element the rider has seen
	case read.Outcome != Unknown:
		return actionFor(c, read.Outcome)
	case next == Elsewhere || next == Overloaded || next == NoLeader:
		return actionFor(c, next)
	}
	return Repeat
}
