package exec

import (
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

// The prices of reading a stamp: for each of its bytes, and for each argument that it covers. They belong
// to the log format.
const stampByteWork, stampArgumentWork = 8, 256

// Receivers returns the reply to a publication. Subscribers are no part of the state, so it comes from the stamps of
// the logged command. Without a count it is 1 if the group may have subscribers: some libraries stop publishing at 0.
func (e *Executor) Receivers(c *command.Call, scope Scope, channel []byte) int64 {
	kind, possible := audience.Channel, request.ChannelAudience
	if scope == ToShard {
		kind, possible = audience.ShardChannel, request.ShardAudience
	}
	if counter := e.Counter(c); counter != nil {
		if n, known := counter.Count(kind, channel, c.Budget.Match); known {
			return n
		}
	}
	if e.command.Audience&possible != 0 {
		return 1
	}
	return 0
}

// Counter returns the counter of the present command, or nil if it has no counts.
func (e *Executor) Counter(c *command.Call) *audience.Counter {
	p, cmd := &e.Publisher, e.command
	if p.counter == nil && len(cmd.Counts) > 0 {
		price := stampByteWork * len(cmd.Counts)
		if cmd.Counts.Has(audience.OfArguments) {
			price += stampArgumentWork * len(cmd.Args)
		}
		if c.Spend(price) {
			p.counter = audience.NewCounter(cmd.Counts, cmd.Args)
		}
	}
	return p.counter
}

// endCounting undoes the present command if its member must send it again with further counts.
func (e *Executor) endCounting() {
	c, spec := &e.Call, e.request.Spec
	if counter := e.Publisher.counter; counter.Refuses() && !e.Budget.Overdrawn() {
		if c.Logged && e.command.Counts.Has(audience.LooksAhead) && spec.RunsScript() && c.Has(release.LookingAhead) {
			e.lookAhead(c, spec)
		}
		e.Budget.Abandon(counter.Refusal())
	}
	e.Publisher.counter = nil
}

// A script looks ahead for this number of runs, or until they have taken this work. The numbers belong to the log format.
const lookAheadRuns, lookAheadWork = 64, 4 << 20

// lookAhead repeats a script that is about to be undone, so that the counter meets the channels of its next runs. Workers that pop
// their channels from one queue would otherwise each return with the count of a channel that another one has just taken.
func (e *Executor) lookAhead(c *command.Call, spec *command.Spec) {
	start, end := len(c.Out), e.Budget.Used()+lookAheadWork
	e.Hold() // no monitor or statistic sees these runs
	changes := 0
	for i := 0; i < lookAheadRuns && c.Space.Journal.Changes > changes && e.Budget.Used() < end && !e.Budget.Overdrawn(); i++ {
		changes = c.Space.Journal.Changes
		c.Run(spec)
		c.Out = c.Out[:start]
	}
	e.Drop()
}

// HasAudience reports whether the present command has the stamp of a group with subscribers.
func (e *Executor) HasAudience() bool { return e.command.Audience != 0 }
