package pubsub

import (
	"maps"
	"slices"

	"diskv/internal/redis/resume"
	"diskv/server/internal/mempool"
)

// This file has what the other members and the handlers ask of a broker's keeper.

// OnAnnouncement sets the function that tells the other members the ID of a plain message that they should have, and whether this one needs their
// messages kept. It runs under the lock of the broker, and must not block. The broker must not be in use yet.
func (b *Broker) OnAnnouncement(announce func(id resume.ID, hasFollowers bool)) {
	b.keeper.announce = announce
}

// Announced takes such an ID of another member, behind its messages.
func (b *Broker) Announced(id resume.ID) {
	b.lockBehind(id, resume.Turn{})
	defer b.mu.Unlock()
	b.keeper.reach(resume.Sighting{Latest: id})
}

// Keep keeps the messages of the next seconds, and returns the ID of this member's last plain message.
func (b *Broker) Keep() resume.ID {
	b.lock()
	defer b.mu.Unlock()
	b.keeper.keep()
	return b.keeper.ring.Own()
}

// Hold keeps the messages for a subscriber of a proxy that has yet to repeat further subscriptions.
func (b *Broker) Hold() {
	b.lock()
	defer b.mu.Unlock()
	b.keeper.want()
	b.keeper.ring.Hold()
}

// MustAsk reports whether the group can resume subscribers, but the other members may keep no messages for this one. [Recovery] asks
// them from its level on. It never blocks.
func (b *Broker) MustAsk() bool {
	k := b.keeper
	return k.enabled() && !k.recovers.Load() && !k.asks.Load()
}

// Asked is [Broker.Keep] after the other members have been asked for it.
func (b *Broker) Asked() {
	b.Keep()
	b.keeper.asks.Store(true)
}

// Listens reports whether this member has subscribers, or keeps messages for those of another one. It never blocks.
func (b *Broker) Listens() bool { return b.bytes.Load() > 0 || b.keeper.keeps.Load() }

// KeptBytes returns the memory of the kept messages. It never blocks.
func (b *Broker) KeptBytes() int64 { return b.memory.Used(mempool.KeptMessages) }

// Resumable reports whether a proxy follows the subscriber, or asks for that. It asks only once on a link, also if all
// subscriptions end in between. Only the subscriber's own commands may call it.
func (s *Subscriber) Resumable() bool { return s.Asks || s.follows }

// follow replays the messages behind the cursor of a subscriber, if its proxy has asked for that. The caller holds the lock.
func (b *Broker) follow(s *Subscriber) {
	if s.Asks && !s.follows {
		for _, m := range b.keeper.follow(s, s.Cursor) {
			b.send(&delivery{Message: *m, only: s})
		}
	}
	b.keeper.track(s)
}

// plainChannels returns the channels whose messages a replay needs, or nil if a pattern may match any.
func (s *Subscriber) plainChannels(resumes bool) []string {
	channels := []string{}
	if !resumes {
		return channels
	}
	if s.Count(Patterns) > 0 {
		return nil
	}
	channels = slices.AppendSeq(channels, maps.Keys(s.names[Channels]))
	return slices.AppendSeq(channels, maps.Keys(s.names[ShardChannels]))
}
