package pubsub

import (
	"sync"
	"sync/atomic"

	"diskv/internal/redis/push"
	"diskv/kv"
)

// feed is a bounded queue of messages from the event loop.
type feed struct {
	limit   int64
	dropped atomic.Int64  // messages that found the feed full
	filled  chan struct{} // capacity 1

	mu    sync.Mutex
	queue []posted
	bytes int64
}

// posted is a message with the moment of its command.
type posted struct {
	kv.Publication
	at push.Moment
}

func newFeed(limit int64) *feed { return &feed{limit: limit, filled: make(chan struct{}, 1)} }

// post adds a message. It never blocks.
func (f *feed) post(p kv.Publication) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes >= f.limit {
		f.dropped.Add(1)
		return
	}
	f.queue = append(f.queue, posted{p, push.Now()})
	f.bytes += int64(push.Overhead + len(p.Channel) + len(p.Payload))
	select {
	case f.filled <- struct{}{}:
	default:
	}
}

// take removes and returns all messages.
func (f *feed) take() (queue []posted) {
	f.mu.Lock()
	defer f.mu.Unlock()
	queue, f.queue, f.bytes = f.queue, nil, 0
	return queue
}
