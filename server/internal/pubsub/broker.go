// Package pubsub delivers published messages to the subscribers at one member.
//
// Any goroutine may use the [Broker]. The [Listener] belongs to the event loop, and passes
// the publications of logged commands to the broker. The [Directory] has the numbers of the group's
// subscribers, for the replies to these commands.
//
// A plain PUBLISH needs no fsync, so it travels beside the log:
//
//  1. The publisher's member numbers the message, and delivers it to its own subscribers.
//  2. It sends the message to all other members, and answers when those that respond have it. They must be a majority (package
//     route).
//  3. While anybody subscribes, each member keeps the last seconds of messages in a ring (keeper.go).
//  4. A member that lacks a message fetches it from another ring. If that fails, it closes its subscribers (recovery.go).
package pubsub

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resume"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/server/internal/mempool"
)

// Broker holds the subscriptions of a member. All subscribers see the messages in the same
// order.
//
// Patterns may take long to match, so the event loop never takes mu. It leaves its
// messages in the feed. Every holder of mu delivers the feed first. So a message from the
// log precedes all commands that follow the reply to its own command.
type Broker struct {
	memory    *mempool.Pool       // counts bytes
	bytes     atomic.Int64        // of the subscriptions; changes under mu
	counts    [kinds]atomic.Int64 // of the topics
	feed      *feed               // logged messages for this member
	outgoing  *feed               // logged messages for other groups
	directory *Directory          // nil: the subscribers concern no other member
	recovery  *Recovery           // likewise
	closed    atomic.Bool

	mu       sync.Mutex
	topics   [kinds]map[string]*topic
	patterns patternIndex
	keeper   *keeper
	latest   push.Moment // of the last message; it never falls, so that sorting keeps the order of all subscribers
}

// topic is a channel or a pattern with at least one subscriber.
type topic struct {
	name        []byte
	subscribers map[*Subscriber]struct{}
}

// Kind is a kind of topic.
type Kind uint8

// The kinds of topics.
const (
	Channels      = Kind(audience.Channel)
	Patterns      = Kind(audience.Pattern)
	ShardChannels = Kind(audience.ShardChannel)
	kinds         = ShardChannels + 1
)

// word returns the name of a command or message for this kind, such as "pmessage".
func (k Kind) word(stem string) string { return [...]string{"", "p", "s"}[k] + stem }

// feedShare is the divisor of --max-memory for each feed.
const feedShare = 32

// NewBroker returns the broker of a member with this --max-memory.
func NewBroker(maxMemory int64, memory *mempool.Pool) *Broker {
	limit := maxMemory / feedShare
	return &Broker{
		memory: memory, topics: [...]map[string]*topic{{}, {}, {}}, feed: newFeed(limit), outgoing: newFeed(limit), keeper: newKeeper(memory),
	}
}

// Run delivers the messages of the listener until done closes. It passes those for other
// groups to relay.
func (b *Broker) Run(done <-chan struct{}, relay func(kv.Publication, resume.Label)) {
	tick := time.NewTicker(resume.TickInterval)
	defer tick.Stop()
	for {
		select {
		case <-b.feed.filled:
			b.Flush()
		case <-b.outgoing.filled:
			queue, _ := b.outgoing.take()
			for i := range queue {
				if p := &queue[i]; !p.lost {
					relay(p.Publication, p.crossing)
				}
			}
		case <-b.keeper.joined:
			b.locked(b.keeper.greet)
		case <-tick.C:
			b.locked(b.keeper.tick)
		case <-done:
			return
		}
	}
}

// Close makes all patterns match nothing, so that the member stops in time.
func (b *Broker) Close() { b.closed.Store(true) }

// Closed reports whether Close was called.
func (b *Broker) Closed() bool { return b.closed.Load() }

// lock takes mu and delivers the feed.
func (b *Broker) lock() {
	b.mu.Lock()
	b.deliverFeed()
}

// lockBehind is lock, after an attempt to fetch the messages up to id, and those before a turn. Nobody needs them unless the member listens.
func (b *Broker) lockBehind(id resume.ID, turn resume.Turn) {
	k := b.keeper
	b.lock()
	if k.ring.Lacks(id) && k.recovers.Load() && b.Listens() {
		b.mu.Unlock()
		b.recovery.fetchFromAll(id)
		b.lock()
	}
	if k.watches.Load() && k.turns.Skips(turn) {
		b.mu.Unlock()
		b.recovery.fetchBefore(turn)
		b.lock()
	}
}

func (b *Broker) locked(do func()) {
	b.lock()
	defer b.mu.Unlock()
	do()
}

// Flush returns when the messages of all applied commands are in the queues of their subscribers.
func (b *Broker) Flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deliverFeed()
}

func (b *Broker) deliverFeed() {
	queue, end := b.feed.take()
	if end.skipped {
		b.keeper.dropDirect()
	}
	for i := range queue {
		if p := &queue[i]; p.lost {
			b.keeper.ring.Lose(p.label.ID)
		} else {
			b.deliver(p)
		}
	}
	b.keeper.ring.Reach(end.applied)
	if b.keeper.ring.Lacks(end.crossed) {
		b.keeper.ring.Lose(end.crossed)
	}
	b.keeper.reportNews()
}

// Match reports whether a name matches a pattern. After Close it returns false.
func (b *Broker) Match(pattern, name []byte) bool { return !b.Closed() && kv.Match(pattern, name) }

// Topics returns the names of the topics of one kind, in no order.
func (b *Broker) Topics(kind Kind) []string {
	b.lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.topics[kind]))
}

// Count returns the number of topics of one kind. It never blocks.
func (b *Broker) Count(kind Kind) int64 { return b.counts[kind].Load() }

// Subscribers returns the number of subscribers of each named topic.
func (b *Broker) Subscribers(kind Kind, names [][]byte) []int64 {
	b.lock()
	defer b.mu.Unlock()
	counts := make([]int64, len(names))
	for i, name := range names {
		if t := b.topics[kind][string(name)]; t != nil {
			counts[i] = int64(len(t.subscribers))
		}
	}
	return counts
}

// Bytes returns the memory of the subscriptions. It never blocks.
func (b *Broker) Bytes() int64 { return b.bytes.Load() }

// count adds the memory of a subscription, or removes it.
func (b *Broker) count(bytes int64) {
	b.bytes.Add(bytes)
	b.memory.Add(mempool.Subscriptions, bytes)
}

// Dropped returns the number of logged messages that were lost to a full feed.
func (b *Broker) Dropped() int64 { return b.feed.dropped.Load() + b.outgoing.dropped.Load() }
