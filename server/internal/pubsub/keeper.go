package pubsub

import (
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resume"
	"diskv/server/internal/mempool"
)

// keeper is the part of a broker that knows which messages have come, and keeps the last ones. Package resume has the protocol.
// The lock of the broker guards it, apart from the atomic fields.
//
// The subscribers of proxies are its followers. They learn of a loss from their positions, and may then ask another member. Any other
// subscriber loses its connection.
//
// A member with subscribers asks the others each second to keep their messages, so a group without any keeps none.
type keeper struct {
	recovers    atomic.Bool   // the group has the feature level of [Recovery]
	sharded     atomic.Bool   // no sharded group resumes subscribers
	keepsShards atomic.Bool   // its shard messages reach no other group
	keeps       atomic.Bool   // it keeps messages now
	asks        atomic.Bool   // it has asked the other members for that within the last tick or two
	watches     atomic.Bool   // the ring has caught up with the other members, so each further loss concerns the subscribers
	incarnation atomic.Uint64 // of the group
	joined      chan struct{} // capacity 1; has an element when another member may have started

	memory   *mempool.Pool
	counted  int64 // bytes of the ring in that pool
	announce func(id resume.ID, hasFollowers bool)

	started   time.Time // of the clock for the ages of messages
	ring      *resume.Ring
	turns     resume.Turns
	agedAt    time.Time // of the turns
	followers map[*Subscriber]struct{}
	direct    map[*Subscriber]struct{} // the subscribers without a proxy
	unmarked  []*Subscriber            // followers that have got the present message
}

// turnTime is the least time for which a member knows a message of a proxy. Its copy may wait for a majority, and then for this member.
const turnTime = 2 * resume.RepeatTime

func newKeeper(memory *mempool.Pool) *keeper {
	return &keeper{
		joined: make(chan struct{}, 1), memory: memory, announce: func(resume.ID, bool) {},
		started: time.Now(), agedAt: time.Now(), ring: resume.NewRing(resume.NewProcess(rand.Uint64())),
		followers: map[*Subscriber]struct{}{}, direct: map[*Subscriber]struct{}{},
	}
}

// enabled reports whether the group can resume subscribers. It needs no lock.
func (k *keeper) enabled() bool { return !k.sharded.Load() }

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

// keep is want for another member.
func (k *keeper) keep() {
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
	k.report(k.rests)
	if time.Since(k.agedAt) >= turnTime {
		k.agedAt = time.Now()
		k.turns.Age()
	}
}

// lose notes that a source has come as far as id. If the ring lacks such messages, the subscribers learn that they have missed them.
func (k *keeper) lose(id resume.ID) {
	if !k.ring.Lacks(id) {
		return
	}
	if k.watches.Load() {
		k.ring.Introduce(id.Source)
		k.reportNews() // a cursor notices only the losses of a source that it has
		k.dropDirect()
		k.ring.Lose(id)
	} else {
		k.ring.Pass(id)
	}
	k.reportNews()
}

// reach is lose for a source of which another member has told.
func (k *keeper) reach(seen resume.Sighting) {
	k.ring.Hear(seen)
	k.lose(seen.Latest)
	k.reportNews()
}

// dropDirect closes the subscribers that have no other way to learn of a loss.
func (k *keeper) dropDirect() {
	for s := range k.direct {
		if !resume.OutlastsGaps(maps.Keys(s.names[Patterns])) {
			s.Receiver.Drop()
		}
	}
}

// report sends the position to the followers, apart from some, and to the other members. Only that reveals that their last messages
// were lost on the way.
func (k *keeper) report(skips func(*Subscriber) bool) {
	var position *push.Message
	for s := range k.followers {
		if !skips(s) {
			position = k.update(s, position)
		}
	}
	k.greet()
}

// rests reports whether any member could still resume a follower from its last position. One of release 0.7 needs a recent one.
func (k *keeper) rests(s *Subscriber) bool {
	return k.recovers.Load() && s.Count(Patterns) == 0 && k.ring.Lasts(s.rest)
}

// reportNews is report, if that cannot wait for the next tick.
func (k *keeper) reportNews() {
	news := k.ring.TakeNews()
	if news {
		k.report(func(*Subscriber) bool { return false })
	}
}

// update sends the position to a follower that lacks it. It encodes the position if that is nil, and returns it for the next follower.
func (k *keeper) update(s *Subscriber, position *push.Message) *push.Message {
	if !k.enabled() || s.version == k.ring.Version() {
		return position
	}
	if position == nil {
		position = frame(k.ring.Position().AppendFrame(nil), 0)
	}
	s.version = k.ring.Version()
	s.rest = k.ring.Rest(rand.Uint64())
	s.Receiver.Push(position)
	return position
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

// track notes whether a subscriber has subscriptions, and whether it is a follower.
func (k *keeper) track(s *Subscriber) {
	switch {
	case !s.Subscribed():
		delete(k.followers, s)
		delete(k.direct, s)
	case s.follows:
		delete(k.direct, s)
		k.followers[s] = struct{}{}
		k.want()
		k.update(s, nil)
	default:
		k.direct[s] = struct{}{}
	}
}

func (k *keeper) hasSubscribers() bool { return len(k.followers)+len(k.direct) > 0 }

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

// admit notes the arrival of a message, and returns whether the subscribers get it. It first tells them what they have missed.
func (k *keeper) admit(label resume.Label) bool {
	if isNext := k.ring.Arrive(label.ID); !isNext { // it was fetched or given up while it was on its way
		return false
	}
	k.lose(label.Previous())
	k.ring.Introduce(label.ID.Source)
	k.reportNews()
	order := k.turns.Take(label.Turn)
	if order == resume.Overtaken && k.watches.Load() {
		k.lose(label.ID)
		return false
	}
	return order != resume.Doubled
}

// addCrossing takes a logged message under the label that it has in other groups, which may ask any member of this one for it.
func (k *keeper) addCrossing(m resume.Message, label resume.Label) {
	k.ring.Lose(label.Previous())
	m.Label = label
	m.Copy = true
	k.add(m)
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
