package pubsub

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resume"
	"diskv/server/internal/mempool"
)

// keeper is the part of a broker that serves the subscribers of proxies, its followers. Package resume has the protocol. The lock of the
// broker guards it, apart from the atomic fields.
//
// A member with followers asks the others each second to keep their messages. Only then do they name them, so other groups pay nothing.
type keeper struct {
	atLevel atomic.Bool   // the group has the feature level for that
	sharded atomic.Bool   // no sharded group resumes subscribers
	keeps   atomic.Bool   // it keeps messages now
	asks    atomic.Bool   // it has asked the other members for that within the last tick or two
	joined  chan struct{} // capacity 1; has an element when another member may have started

	memory   *mempool.Pool
	counted  int64 // bytes of the ring in that pool
	announce func(id resume.ID, hasFollowers bool)

	started   time.Time // of the clock for the ages of messages
	ring      *resume.Ring
	followers map[*Subscriber]struct{}
	position  *push.Message
	version   uint64        // of that position
	unmarked  []*Subscriber // followers that have got the present message
}

func newKeeper(memory *mempool.Pool) *keeper {
	own := resume.FirstProcess + resume.Source(rand.Uint64()>>1)
	return &keeper{
		joined: make(chan struct{}, 1), memory: memory, announce: func(resume.ID, bool) {},
		started: time.Now(), ring: resume.NewRing(own), followers: map[*Subscriber]struct{}{},
	}
}

// enabled reports whether the group can resume subscribers. It needs no lock.
func (k *keeper) enabled() bool { return k.atLevel.Load() && !k.sharded.Load() }

// noteJoined has a member that may be new greeted before the next tick. It never blocks, and needs no lock.
func (k *keeper) noteJoined() {
	select {
	case k.joined <- struct{}{}:
	default:
	}
}

// greet tells the other members how far this one has come, and whether to keep messages. A member that keeps none says nothing.
func (k *keeper) greet() {
	if k.keeps.Load() {
		k.announce(k.ring.Own(), len(k.followers) > 0)
	}
}

// want keeps the messages of the next seconds, if the group can resume subscribers.
func (k *keeper) want() {
	if k.enabled() {
		k.keep()
	}
}

// keep is want for another member. That proves the level of the group to a member that has yet to apply it, as after a lost disk.
// Otherwise this one would announce the IDs of messages that it has sent without them, and the others would take those for lost.
func (k *keeper) keep() {
	k.atLevel.Store(true)
	k.ring.Want()
	if !k.keeps.Load() {
		k.keeps.Store(true)
		k.greet()
	}
}

// tick lets a second pass.
func (k *keeper) tick() {
	k.ring.Tick(k.limit())
	k.account()
	k.keeps.Store(k.ring.Keeps())
	k.asks.Store(len(k.followers) > 0)
	if len(k.followers) > 0 {
		k.want()
	}
	k.report()
	if k.keeps.Load() {
		for _, id := range k.ring.Witnessed() {
			k.announce(id, false)
		}
	}
}

// report sends the position to the followers and to the other members. Only that reveals that their last messages were lost on the way.
func (k *keeper) report() {
	for s := range k.followers {
		k.update(s)
	}
	k.greet()
}

// reportNews is report, if that cannot wait for the next tick.
func (k *keeper) reportNews() {
	news := k.ring.TakeNews()
	if news {
		k.report()
	}
}

// update sends the position to a follower that lacks it.
func (k *keeper) update(s *Subscriber) {
	if !k.enabled() || s.version == k.ring.Version() {
		return
	}
	if k.version != k.ring.Version() {
		k.position = frame(k.ring.Position().AppendFrame(nil), 0)
		k.version = k.ring.Version()
	}
	s.version = k.version
	s.Receiver.Push(k.position)
}

func frame(encoded []byte, caused push.Moment) *push.Message {
	return &push.Message{Body: encoded, Caused: caused}
}

// follow makes a subscriber a follower, and returns the messages that it must get first.
func (k *keeper) follow(s *Subscriber, c resume.Cursor) (missed []*resume.Message) {
	var from resume.Position
	if k.enabled() {
		from, missed = k.ring.Replay(c, s.plainChannels(len(c) > 0))
	}
	s.follows = true
	s.Receiver.Push(frame(from.AppendFrame(nil), 0))
	return missed
}

// track notes whether a subscriber is a follower with subscriptions.
func (k *keeper) track(s *Subscriber) {
	if !s.follows || !s.Subscribed() {
		delete(k.followers, s)
		return
	}
	k.followers[s] = struct{}{}
	k.want()
	k.update(s)
}

// tellAge precedes each copy of a replayed message. Only the first one needs the age.
func (k *keeper) tellAge(s *Subscriber, m *resume.Message) {
	if !s.unmarked {
		s.Receiver.Push(frame(resume.AppendAge(nil, m.ID.Source, time.Since(k.started)-m.Arrived), 0))
	}
}

// noteSent notes that a subscriber has got the present message.
func (k *keeper) noteSent(s *Subscriber) {
	if s.follows && !s.unmarked {
		s.unmarked = true
		k.unmarked = append(k.unmarked, s)
	}
}

// mark ends the present message. It may have matched several topics of a follower.
func (k *keeper) mark(label resume.Label, caused push.Moment) {
	if len(k.unmarked) == 0 {
		return
	}
	m := frame(resume.AppendMark(make([]byte, 0, 64), label), caused)
	for _, s := range k.unmarked {
		s.unmarked = false
		s.Receiver.Push(m)
	}
	clear(k.unmarked)
	k.unmarked = k.unmarked[:0]
}

// add takes a delivered message.
func (k *keeper) add(m resume.Message) {
	if !k.keeps.Load() {
		k.ring.Add(m, 0)
		return
	}
	m.Arrived = time.Since(k.started)
	k.ring.Add(m, k.limit())
	k.account()
}

func (k *keeper) limit() int64 { return k.memory.Limit(mempool.KeptMessages) }

func (k *keeper) account() {
	k.memory.Add(mempool.KeptMessages, k.ring.Bytes()-k.counted)
	k.counted = k.ring.Bytes()
}
