package redis

import (
	"bytes"
	"sync"
	"sync/atomic"

	"diskv/internal/resp"
	"diskv/kv"
)

// broker delivers published messages to the subscribers at this member. All of them see
// the same order.
//
// Patterns may take long to match, so the event loop never takes mu. It leaves its
// messages in the feed. Every holder of mu delivers the feed first. So a message from the
// log precedes all commands that follow the reply to its own command.
type broker struct {
	limit  int64
	bytes  atomic.Int64             // of the subscriptions; changes under mu
	counts [topicKinds]atomic.Int64 // of the topics
	feed   *feed
	closed atomic.Bool // patterns match nothing, so that the member stops in time

	mu     sync.Mutex
	topics [topicKinds]map[string]*topic
}

// feed is a bounded queue of messages from the event loop.
type feed struct {
	limit   int64
	dropped atomic.Int64  // messages that found the feed full
	filled  chan struct{} // capacity 1

	mu    sync.Mutex
	queue []kv.Publication
	bytes int64
}

func newFeed(maxMemory int64) *feed {
	return &feed{limit: maxMemory / brokerShare, filled: make(chan struct{}, 1)}
}

// post adds a message. It never blocks.
func (f *feed) post(p kv.Publication) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes >= f.limit {
		f.dropped.Add(1)
		return
	}
	f.queue = append(f.queue, p)
	f.bytes += int64(messageBytes + len(p.Channel) + len(p.Payload))
	signal(f.filled)
}

// take removes and returns all messages.
func (f *feed) take() (queue []kv.Publication) {
	f.mu.Lock()
	defer f.mu.Unlock()
	queue, f.queue, f.bytes = f.queue, nil, 0
	return queue
}

// topic is a channel or a pattern with at least one subscriber.
type topic struct {
	name    []byte
	clients map[*client]struct{}
}

type topicKind uint8

const (
	channels topicKind = iota
	patterns
	shardChannels
	topicKinds
)

// word returns the name of a command or message for this kind, such as "pmessage".
func (k topicKind) word(stem string) string { return [...]string{"", "p", "s"}[k] + stem }

// subscriptions are the topics of one client. They change under the broker's lock.
type subscriptions struct {
	names  [topicKinds]map[string]struct{}
	counts [topicKinds]atomic.Int64
}

const (
	// brokerShare is the divisor of --max-memory for the subscriptions, and for a feed.
	brokerShare = 32
	// subscriptionBytes is the memory of a subscription beside the copies of its name.
	subscriptionBytes = 384
)

func subscriptionSize(name int) int64 { return int64(subscriptionBytes + 3*name) }

func newBroker(maxMemory int64) *broker {
	return &broker{limit: maxMemory / brokerShare, topics: [...]map[string]*topic{{}, {}, {}}, feed: newFeed(maxMemory)}
}

// do delivers the feed and then calls f, both under the lock. All following methods need
// the lock.
func (b *broker) do(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.feed.take() {
		b.deliver(p)
	}
	f()
}

// deliver queues a message for its subscribers, and returns their number.
func (b *broker) deliver(p kv.Publication) (receivers int64) {
	var body []byte
	send := func(t *topic, words ...string) {
		if t == nil {
			return
		}
		if body == nil {
			body = resp.AppendBulk(resp.AppendBulk(make([]byte, 0, len(p.Channel)+len(p.Payload)+32), p.Channel), p.Payload)
		}
		m := &message{head3: appendStrings(resp.AppendPush(make([]byte, 0, 32), len(words)+2), words...), body: body}
		m.head2 = bytes.Clone(m.head3)
		m.head2[0] = byte(resp.KindArray)
		for c := range t.clients {
			if c.push(m) {
				receivers++
			}
		}
	}
	if p.Scope == kv.ToShard {
		send(b.topics[shardChannels][string(p.Channel)], "smessage")
		return receivers
	}
	send(b.topics[channels][string(p.Channel)], "message")
	for name, t := range b.topics[patterns] {
		if !b.closed.Load() && kv.Match(t.name, p.Channel) {
			send(t, "pmessage", name)
		}
	}
	return receivers
}

// add subscribes a client to a topic.
func (b *broker) add(c *client, kind topicKind, name string) {
	if _, there := c.subs.names[kind][name]; there {
		return
	}
	if b.topics[kind][name] == nil {
		b.topics[kind][name] = &topic{name: []byte(name), clients: make(map[*client]struct{})}
		b.counts[kind].Add(1)
	}
	if c.subs.names[kind] == nil {
		c.subs.names[kind] = make(map[string]struct{})
	}
	b.topics[kind][name].clients[c], c.subs.names[kind][name] = struct{}{}, struct{}{}
	c.subs.counts[kind].Add(1)
	b.bytes.Add(subscriptionSize(len(name)))
}

// remove ends a subscription, if the client has it.
func (b *broker) remove(c *client, kind topicKind, name string) {
	if _, there := c.subs.names[kind][name]; !there {
		return
	}
	t := b.topics[kind][name]
	if delete(t.clients, c); len(t.clients) == 0 {
		delete(b.topics[kind], name)
		b.counts[kind].Add(-1)
	}
	if delete(c.subs.names[kind], name); c.subs.counts[kind].Add(-1) == 0 {
		c.subs.names[kind] = nil
	}
	b.bytes.Add(-subscriptionSize(len(name)))
}
