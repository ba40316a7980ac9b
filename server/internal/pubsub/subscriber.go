package pubsub

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/server/internal/mempool"
	"diskv/shard"
)

// Conn is the connection of a subscriber.
type Conn interface {
	push.Receiver
	// Drop ends the connection, because the member has missed messages. It never blocks.
	Drop()
}

// Subscriber holds the topics of one client. They change under the broker's lock.
type Subscriber struct {
	Receiver Conn // set before the first subscription
	// OrderedInput is the number of bytes that the client had sent when its member last caught up for a change of its topics.
	// Only the client's goroutine uses it.
	OrderedInput int64
	// Asks means that a proxy wants marks and positions from its present command on, behind the messages that follow Cursor.
	// Only the client's goroutine uses them.
	Asks   bool
	Cursor resume.Cursor

	follows  bool        // it gets them
	unmarked bool        // it has got the present message, but not its mark
	version  uint64      // of its last position
	rest     resume.Rest // since then

	names  [kinds]map[string]struct{}
	counts [kinds]atomic.Int64
	bytes  atomic.Int64 // the memory of its subscriptions
}

// Bytes returns the memory of the subscriptions. Any goroutine may call it.
func (s *Subscriber) Bytes() int64 { return s.bytes.Load() }

// Count returns the number of subscriptions of one kind. Any goroutine may call it.
func (s *Subscriber) Count(kind Kind) int64 { return s.counts[kind].Load() }

// Subscribed reports whether the client has a subscription. Any goroutine may call it.
func (s *Subscriber) Subscribed() bool {
	return s.Count(Channels)+s.Count(Patterns)+s.Count(ShardChannels) > 0
}

// confirmation returns the message about a changed subscription. name is in RESP3.
func (s *Subscriber) confirmation(kind Kind, change string, name []byte) *push.Message {
	count := s.Count(Channels) + s.Count(Patterns)
	if kind == ShardChannels {
		count = s.Count(kind)
	}
	out := append(resp.AppendBulkString(resp.AppendPush(nil, 3), kind.word(change)), name...)
	out = resp.AppendInt(out, count)
	return &push.Message{Head2: resp.AppendRESP2(nil, out), Head3: out}
}

const (
	// maxPattern bounds a pattern of channels. A match may take as many steps as the product
	// of both lengths.
	maxPattern = audience.MaxPattern
	// maxChannel is the length of the longest channel that can get a message.
	maxChannel = len("__keyspace@00__:") + kv.MaxKey
	// subscriptionBytes is the memory of a subscription beside the copies of its name.
	subscriptionBytes = 384
)

func subscriptionSize(name int) int64 { return int64(subscriptionBytes + 3*name) }

// Check returns the error for a name that is too long for a topic of this kind, or an empty
// string.
func (k Kind) Check(name []byte) (refusal string) {
	switch {
	case k == Patterns && len(name) > maxPattern:
		return fmt.Sprintf("ERR a pattern of channels can have %d bytes at most", maxPattern)
	case len(name) > maxChannel:
		return verdict.ChannelTooLarge
	}
	return ""
}

// Subscribe subscribes a client to all named topics, or to none. It calls confirm under the
// lock, so that a confirmation precedes the messages of its topic. The caller must hold back
// the confirmations until Subscribe and [Directory.AwaitKnown] have returned: only then do the scripts at
// all members count the client.
func (b *Broker) Subscribe(s *Subscriber, kind Kind, names [][]byte, confirm func(*push.Message)) (refusal string) {
	var size int64
	for _, name := range names {
		if refusal := kind.Check(name); refusal != "" {
			return refusal
		}
		size += subscriptionSize(len(name))
	}
	b.lock()
	defer b.mu.Unlock()
	if limit := b.memory.Limit(mempool.Subscriptions); b.memory.Used(mempool.Subscriptions)+size > limit {
		return fmt.Sprintf(verdict.SubscriptionsFullFormat, limit)
	}
	followsAt := 0
	if len(s.Cursor) > 0 {
		followsAt = len(names) - 1 // the replay covers all names
	}
	for i, name := range names {
		b.add(s, kind, string(name))
		if i == followsAt {
			b.follow(s)
		}
		confirm(s.confirmation(kind, "subscribe", resp.AppendBulk(nil, name)))
	}
	return ""
}

// Unsubscribe ends the named subscriptions, or without names all of this kind. It calls
// confirm under the lock.
func (b *Broker) Unsubscribe(s *Subscriber, kind Kind, names [][]byte, confirm func(*push.Message)) {
	b.lock()
	defer b.mu.Unlock()
	end := func(name string) {
		b.remove(s, kind, name)
		confirm(s.confirmation(kind, "unsubscribe", resp.AppendBulkString(nil, name)))
	}
	switch {
	case len(names) > 0:
		for _, name := range names {
			end(string(name))
		}
	case len(s.names[kind]) == 0:
		confirm(s.confirmation(kind, "unsubscribe", resp.AppendNull(nil)))
	default:
		for _, name := range slices.Sorted(maps.Keys(s.names[kind])) {
			end(name)
		}
	}
}

// UnsubscribeAll ends all subscriptions of a client without confirmations. It lets messages pass in between, because all publishers
// of the group would wait for a client with very many.
func (b *Broker) UnsubscribeAll(s *Subscriber) {
	for s.Subscribed() {
		b.unsubscribeSome(s)
	}
}

func (b *Broker) unsubscribeSome(s *Subscriber) {
	const most = 1024
	b.lock()
	defer b.mu.Unlock()
	removed := 0
	for kind := range kinds {
		for name := range s.names[kind] {
			b.remove(s, kind, name)
			removed++
			if removed == most {
				return
			}
		}
	}
}

// EachTopic calls visit for each subscription of a client, under the lock.
func (b *Broker) EachTopic(s *Subscriber, visit func(kind Kind, name string)) {
	b.lock()
	defer b.mu.Unlock()
	for kind := range kinds {
		for name := range s.names[kind] {
			visit(kind, name)
		}
	}
}

// UnsubscribeMigrated ends the subscriptions to channels whose shards have left the group.
// The clients then subscribe again at the next group.
func (b *Broker) UnsubscribeMigrated(served func(shard.ID) bool) {
	b.lock()
	defer b.mu.Unlock()
	for name, t := range b.topics[ShardChannels] {
		if served(shard.Of(t.name)) {
			continue
		}
		for s := range t.subscribers {
			b.remove(s, ShardChannels, name)
			s.Receiver.Push(s.confirmation(ShardChannels, "unsubscribe", resp.AppendBulk(nil, t.name)))
		}
	}
}

// add subscribes a client to a topic. The caller holds the lock.
func (b *Broker) add(s *Subscriber, kind Kind, name string) {
	if _, there := s.names[kind][name]; there {
		return
	}
	if b.topics[kind][name] == nil {
		b.topics[kind][name] = &topic{name: []byte(name), subscribers: make(map[*Subscriber]struct{})}
		b.counts[kind].Add(1)
		if kind == Patterns {
			b.patterns.add(name)
		}
	}
	if s.names[kind] == nil {
		s.names[kind] = make(map[string]struct{})
	}
	b.topics[kind][name].subscribers[s] = struct{}{}
	b.countSubscribers(kind, b.topics[kind][name])
	s.names[kind][name] = struct{}{}
	s.counts[kind].Add(1)
	s.bytes.Add(subscriptionSize(len(name)))
	b.count(subscriptionSize(len(name)))
}

// remove ends a subscription, if the client has it. The caller holds the lock.
func (b *Broker) remove(s *Subscriber, kind Kind, name string) {
	if _, there := s.names[kind][name]; !there {
		return
	}
	t := b.topics[kind][name]
	delete(t.subscribers, s)
	b.countSubscribers(kind, t)
	if len(t.subscribers) == 0 {
		delete(b.topics[kind], name)
		b.counts[kind].Add(-1)
		if kind == Patterns {
			b.patterns.remove(name)
		}
	}
	delete(s.names[kind], name)
	s.counts[kind].Add(-1)
	if len(s.names[kind]) == 0 {
		s.names[kind] = nil
	}
	s.bytes.Add(-subscriptionSize(len(name)))
	b.count(-subscriptionSize(len(name)))
	if !s.Subscribed() {
		b.keeper.track(s)
	}
}

// countSubscribers tells the directory of a changed topic. The caller holds the lock.
func (b *Broker) countSubscribers(kind Kind, t *topic) {
	if b.directory != nil {
		b.directory.setOwn(audience.TopicOf(audience.Kind(kind), t.name), int64(len(t.subscribers)))
	}
}
