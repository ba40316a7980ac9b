package pubsub

import (
	"sync"
	"sync/atomic"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resume"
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
	end   feedEnd
}

// feedEnd is how far the messages of a feed have come.
type feedEnd struct {
	applied resume.ID // no earlier message will follow the queue
	crossed resume.ID // of the last message for other groups
	skipped bool      // subscribers may have missed a message since the last take
}

// posted is a message with the moment of its command.
type posted struct {
	kv.Publication
	label    resume.Label
	crossing resume.Label // of a logged message in the other groups; zero: it has none
	at       push.Moment
	lost     bool // it is no message, but stands for the missing ones up to its ID
}

func newFeed(limit int64) *feed {
	return &feed{limit: limit, filled: make(chan struct{}, 1), end: feedEnd{applied: resume.ID{Source: resume.Log}}}
}

// post adds a message. It never blocks.
func (f *feed) post(p kv.Publication, id resume.ID, crossing resume.Label) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes >= f.limit {
		f.dropped.Add(1)
		f.end.skipped = true
		f.addLoss(id)
		return
	}
	f.queue = append(f.queue, posted{Publication: p, label: resume.Label{ID: id}, crossing: crossing, at: push.Now()})
	f.bytes += int64(push.Overhead + len(p.Channel) + len(p.Payload))
	f.wake()
}

// skip notes that the present subscribers may have missed a message, as when a snapshot has replaced its slot.
func (f *feed) skip() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end.skipped = true
	f.wake()
}

func (f *feed) wake() {
	select {
	case f.filled <- struct{}{}:
	default:
	}
}

// lose notes that the messages since the last one are missing, up to id.
func (f *feed) lose(id resume.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.addLoss(id)
}

func (f *feed) addLoss(id resume.ID) {
	switch last := len(f.queue) - 1; {
	case id.Source == resume.Unnamed:
	case last >= 0 && f.queue[last].lost:
		f.queue[last].label.ID = id
	default:
		f.queue = append(f.queue, posted{label: resume.Label{ID: id}, lost: true})
	}
}

// reach notes that all messages up to two IDs have been posted or lost.
func (f *feed) reach(applied, crossed resume.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end.applied = applied
	f.end.crossed = crossed
}

// take removes and returns all messages, with the point that they reach.
func (f *feed) take() (queue []posted, end feedEnd) {
	f.mu.Lock()
	defer f.mu.Unlock()
	queue, end = f.queue, f.end
	f.queue = nil
	f.bytes = 0
	f.end.skipped = false
	return queue, end
}
