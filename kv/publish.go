package kv

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// A script or a transaction may publish, and may still be undone. Subscribers must not hear of what never
// happened. So the store collects the messages of a command, with its keyspace events, and delivers them when the
// command commits. Every member does that, for its own subscribers.

// publisher holds the messages of the present command.
type publisher struct {
	listener func(Publication) // nil: none
	pending  work.Chunks[Publication]
	counter  *audience.Counter // from its first PUBLISH on
}

// Publication is a message for the subscribers of a channel.
type Publication struct {
	Scope            Scope
	Channel, Payload []byte
}

// Scope selects the subscribers that a publication can reach.
type Scope uint8

// The scopes.
const (
	ToCluster Scope = iota // PUBLISH: channels and patterns in all groups
	ToGroup                // a notification: channels and patterns in this group, or in all of a cluster that forwards
	ToShard                // SPUBLISH: shard channels in this group, or in all of a cluster that forwards
)

// Listen sets the receiver of all further publications, which may keep them. It gets them
// after the success of their command. It is no part of the state.
func (s *Store) Listen(listener func(Publication)) { s.publisher.listener = listener }

// publish implements PUBLISH and SPUBLISH channel message in transactions and scripts.
func publish(c *command.Call) {
	channel, payload, scope := c.Args[1], c.Args[2], ToCluster
	if len(channel) > MaxKey {
		c.Fail(verdict.ChannelTooLarge)
		return
	}
	if !c.Fits(len(payload)) || c.Checking() {
		return
	}
	if c.Spec.FirstKey != 0 {
		scope = ToShard
	}
	s, size := storeOf(c), len(channel)+len(payload)
	if c.Spend(work.Publish+size) && c.Budget.Keep(command.PublicationBytes+size) && s.publisher.listener != nil {
		work.PileOf(&s.publisher.pending).Add(Publication{scope, bytes.Clone(channel), c.Budget.Append([]byte{}, payload)})
	}
	if f := &s.feed; f.On() && c.Logged && !s.replicaOf.Frozen() && c.Going() {
		f.RecordMessage(strings.ToUpper(c.Spec.Name), scope == ToShard, channel, payload)
	}
	if c.InScript && c.Has(release.DiscardedCounts) {
		engine := s.scripting.engine.At(c.Level)
		if engine.DiscardsReply() {
			c.Number(0) // asking for the count could undo the script
			return
		}
	}
	c.Out = resp.AppendInt(c.Out, s.publisher.receivers(c, &s.decoded, scope, channel))
}

// The prices of reading a stamp: for each of its bytes, and for each argument that it covers. They belong
// to the log format.
const stampByteWork, stampArgumentWork = 8, 256

// receivers returns the reply to a publication. Subscribers are no part of the state, so it comes from the stamps of
// the logged command. Without a count it is 1 if the group may have subscribers: some libraries stop publishing at 0.
func (p *publisher) receivers(c *command.Call, cmd *Command, scope Scope, channel []byte) int64 {
	kind, possible := audience.Channel, ChannelAudience
	if scope == ToShard {
		kind, possible = audience.ShardChannel, ShardAudience
	}
	if p.counterOf(c, cmd) != nil {
		match := func(pattern, name []byte) bool { return (&work.Glob{Pattern: pattern, Budget: c.Budget}).Match(name) }
		if n, known := p.counter.Count(kind, channel, match); known {
			return n
		}
	}
	if cmd.Audience&possible != 0 {
		return 1
	}
	return 0
}

// counterOf returns the counter of the present command, or nil if it has no counts.
func (p *publisher) counterOf(c *command.Call, cmd *Command) *audience.Counter {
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
func (s *Store) endCounting(c *command.Call, cmd *Command, a *admission) {
	if counter := s.publisher.counter; counter.Refuses() && !s.budget.Overdrawn() {
		if c.Logged && cmd.Counts.Has(audience.LooksAhead) && a.Spec.RunsScript() && s.has(release.LookingAhead) {
			s.lookAhead(c, a.Spec)
		}
		s.budget.Abandon(counter.Refusal())
	}
	s.publisher.counter = nil
}

// A script looks ahead for this number of runs, or until they have taken this work. The numbers belong to the log format.
const lookAheadRuns, lookAheadWork = 64, 4 << 20

// lookAhead repeats a script that is about to be undone, so that the counter meets the channels of its next runs. Workers that pop
// their channels from one queue would otherwise each return with the count of a channel that another one has just taken.
func (s *Store) lookAhead(c *command.Call, spec *Spec) {
	start, end := len(c.Out), s.budget.Used()+lookAheadWork
	s.trial.holding = true // no monitor or statistic sees these runs
	s.counting.deferring = true
	changes := 0
	for i := 0; i < lookAheadRuns && s.space.Journal.Changes > changes && s.budget.Used() < end && !s.budget.Overdrawn(); i++ {
		changes = s.space.Journal.Changes
		c.Run(spec)
		c.Out = c.Out[:start]
	}
	s.dropEffects()
}

// MayPublish reports whether the command, or a part of the transaction, can publish through the log.
func (p *Prepared) MayPublish() bool {
	if p.transaction != nil {
		return p.Write && slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return c.Spec.MayPublish() })
	}
	return p.Write && p.Spec.MayPublish()
}
