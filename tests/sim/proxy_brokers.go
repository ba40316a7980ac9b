package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/kv"
)

// Each process has a broker around the ring of package resume. Plain messages travel between the brokers in order, but may be lost.
// Logged ones come from the store. A payload is the name of its stream, a colon, and its number in that stream.

// broker is the pub/sub of one process.
type broker struct {
	s         *sidecar
	at        *node
	process   int
	ring      *resume.Ring
	limit     int64 // of its memory
	store     *kv.Store
	last      resume.ID                 // of the log
	followers []*link                   // with subscriptions
	seen      map[string]int            // the highest number of each stream
	published map[string]int            // by its own clients, on each channel
	arrival   map[*broker]time.Duration // of its last command at each other broker
}

// subscriptions is the part of a link for pub/sub.
type subscriptions struct {
	topics  []string // a pattern ends with a star
	follows bool
	before  map[string]map[string]int // what the broker had seen when each topic began
}

// brokerOf returns the broker of a running process.
func (s *sidecar) brokerOf(n *node) *broker {
	b := s.brokers[n]
	if b != nil && b.process == n.process {
		return b
	}
	b = &broker{
		s: s, at: n, process: n.process, ring: resume.NewRing(resume.FirstProcess + resume.Source(s.dice.Uint64()>>1)), limit: 1 << 20,
		seen: map[string]int{}, published: map[string]int{}, arrival: map[*broker]time.Duration{},
	}
	if s.dice.chance(0.15) {
		b.limit = 1 << 10
	}
	s.brokers[n] = b
	b.announce()
	return b
}

// eachBroker visits the brokers of the processes that do not stand still.
func (s *sidecar) eachBroker(visit func(*broker)) {
	for _, n := range s.w.nodes {
		if n.serves() && n.paused <= s.w.now {
			visit(s.brokerOf(n))
		}
	}
}

// followStore listens to the present store.
func (b *broker) followStore() {
	if store := b.at.machine().store; store != b.store {
		b.store = store
		b.ring.Lose(resume.EndOfSlot(store.Slot()))
		store.Listen(func(p kv.Publication) {
			if store == b.store {
				b.last = b.last.NextInLog(store.Slot())
				b.deliver(resume.Label{ID: b.last}, string(p.Channel), string(p.Payload))
			}
		})
	}
	b.ring.Reach(resume.EndOfSlot(uint64(b.at.rep.Applied())))
	b.reportNews()
}

func (b *broker) tick() {
	b.followers = slices.DeleteFunc(b.followers, func(l *link) bool { return l.ended })
	b.ring.Tick(b.limit)
	b.report()
	for _, id := range b.ring.Witnessed() {
		b.relay(func(other *broker) {
			other.ring.Lose(id)
			other.reportNews()
		})
	}
}

func (b *broker) reportNews() {
	news := b.ring.TakeNews()
	if news {
		b.report()
	}
}

func (b *broker) report() {
	for _, l := range b.followers {
		b.ring.Want()
		l.answer(b.ring.Position().AppendFrame(nil))
	}
	b.announce()
}

func (b *broker) announce() {
	own, wanted := b.ring.Own(), len(b.followers) > 0
	b.relay(func(other *broker) {
		if wanted {
			other.ring.Want()
		}
		other.ring.Lose(own)
		other.reportNews()
	})
}

// relay carries a command to the other brokers.
func (b *broker) relay(arrive func(*broker)) {
	w := b.s.w
	for _, n := range w.nodes {
		other := b.s.brokers[n]
		if other == nil || other == b || !w.calm && b.s.dice.chance(b.s.harm/5) {
			continue
		}
		b.arrival[other] = max(b.arrival[other]+1, max(w.now, n.paused)+w.net.clientDelay())
		w.after(b.arrival[other]-w.now, func() {
			if n.runs() && n.process == other.process {
				arrive(other)
			}
		})
	}
}

// publish publishes the next plain message on a channel.
func (b *broker) publish(channel string) {
	b.published[channel]++
	payload := channel + "@" + strconv.FormatUint(uint64(b.ring.Own().Source), 36) + ":" + strconv.Itoa(b.published[channel])
	b.spread(resume.Turn{}, channel, payload)
}

// spread delivers a plain message at all brokers.
func (b *broker) spread(turn resume.Turn, channel, payload string) {
	label := resume.Label{ID: b.ring.Next(), Turn: turn}
	b.deliver(label, channel, payload)
	b.relay(func(other *broker) { other.deliver(label, channel, payload) })
}

func (b *broker) deliver(label resume.Label, channel, payload string) {
	b.ring.Expect(label.ID)
	b.reportNews()
	stream, number := parsePayload(payload)
	b.seen[stream] = max(b.seen[stream], number)
	m := resume.Message{Label: label, Channel: []byte(channel), Body: resp.AppendStrings(nil, channel, payload), Arrived: b.s.w.now}
	for _, l := range b.followers {
		if copies := l.subs.appendCopies(nil, &m); len(copies) > 0 {
			l.answer(copies)
		}
	}
	b.ring.Add(m, b.limit)
}

func parsePayload(payload string) (stream string, number int) {
	stream, digits, _ := strings.Cut(payload, ":")
	return stream, must(strconv.Atoi(digits))
}

// appendCopies appends a message for each topic that it matches, and its mark.
func (s *subscriptions) appendCopies(dst []byte, m *resume.Message) []byte {
	start := len(dst)
	for _, topic := range s.topics {
		if kv.Match([]byte(topic), m.Channel) {
			dst = append(resp.AppendStrings(resp.AppendPush(dst, 4), "pmessage", topic), m.Body...)
		}
	}
	if len(dst) == start {
		return dst
	}
	return resume.AppendMark(dst, m.Label)
}

// subscribe executes PSUBSCRIBE with one pattern.
func (l *link) subscribe(prefix relay.Prefix, topic string) {
	b, s := l.s.brokerOf(l.at), &l.subs
	b.followStore()
	s.topics = append(s.topics, topic)
	if s.before == nil {
		s.before = map[string]map[string]int{}
	}
	s.before[topic] = maps.Clone(b.seen)
	var out []byte
	if prefix.Follows && !s.follows {
		s.follows = true
		from, missed := b.ring.Replay(must(resume.ParseCursor(prefix.Cursor)), nil)
		out = from.AppendFrame(out)
		begun := len(out)
		for _, m := range missed {
			if copies := s.appendCopies(nil, m); len(copies) > 0 {
				out = append(resume.AppendAge(out, m.ID.Source, l.s.w.now-m.Arrived), copies...)
			}
		}
		if len(out) > begun {
			l.s.w.mark("proxy: messages replayed")
		}
		b.followers = append(b.followers, l)
		b.ring.Want()
		b.announce()
	}
	if s.follows {
		out = b.ring.Position().AppendFrame(out)
	}
	l.answer(resp.AppendInt(resp.AppendStrings(resp.AppendPush(out, 3), "psubscribe", topic), int64(len(s.topics))))
}
