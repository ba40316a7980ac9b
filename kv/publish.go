package kv

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// Listen sets the receiver of all further publications, which may keep them. It gets them
// after the success of their command. It is no part of the state.
func (s *Store) Listen(listener func(Publication)) { s.exec.Publisher.Listener = listener }

// NotifiesKeyspace reports whether notify-keyspace-events selects any event.
func (s *Store) NotifiesKeyspace() bool { return s.setup.Settings.Events != 0 }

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
	if c.Spend(work.Publish+size) && c.Budget.Keep(command.PublicationBytes+size) {
		s.exec.Publisher.Add(c.Budget, scope, channel, payload)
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
	c.Out = resp.AppendInt(c.Out, s.exec.Receivers(c, scope, channel))
}

// MayPublish reports whether the command, or a part of the transaction, can publish through the log.
func (p *Prepared) MayPublish() bool {
	if p.transaction != nil {
		return p.Write && slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return c.Spec.MayPublish() })
	}
	return p.Write && p.Spec.MayPublish()
}
