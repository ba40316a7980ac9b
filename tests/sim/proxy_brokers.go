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

// Each process has a broker around the ring of package resume. Plain messages travel between the brokers in order, but may be lost,
// and a broker with subscribers then fetches them. Logged ones come from the store. A payload is the name of its stream, a colon, and its number in that stream.

// broker is the pub/sub of one process.
type broker struct {
	s         *sidecar
	at        *node
	process   int
	ring      *resume.Ring
	turns     resume.Turns
	limit     int64 // of its memory
	store     *kv.Store
	last      resume.ID                   // of the log
	followers []*link                     // with subscriptions
	seen      map[string]int              // the highest number of each stream
	published map[string]int              // by its own clients, on each channel
	arrival   map[*broker]time.Duration   // of its last command at each other broker
	unread    map[*broker][]func(*broker) // its commands that wait in the socket of a paused one
}

// subscriptions is the part of a link for pub/sub.
type subscriptions struct {
	topics  []string // a pattern ends with a star
	follows bool
	rest    resume.Rest
	before  map[string]map[string]int // what the broker had seen when each topic began
}

// brokerOf returns the broker of a running process.
func (s *sidecar) brokerOf(n *node) *broker {
	b := s.brokers[n]
	if b != nil && b.process == n.process {
		return b
	}
	b = &broker{
		s: s, at: n, process: n.process, ring: resume.NewRing(resume.NewProcess(s.dice.Uint64())), limit: 1 << 20,
		seen: map[string]int{}, published: map[string]int{},
		arrival: map[*broker]time.Duration{}, unread: map[*broker][]func(*broker){},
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
	b.report(func(s *subscriptions) bool { return s.channels() != nil && b.ring.Lasts(s.rest) })
	if len(b.followers) == 0 {
		return
	}
	for _, id := range b.ring.Overdue(b.sightings()) {
		b.reach(id)
	}
}

// witnesses returns the other brokers that answer a question.
func (b *broker) witnesses() (all []*broker) {
	b.s.eachBroker(func(other *broker) {
		if other != b && !b.s.losesCommand() {
			all = append(all, other)
		}
	})
	return all
}

func (s *sidecar) losesCommand() bool { return !s.w.calm && s.dice.chance(s.harm/5) }

func (b *broker) sightings() (seen []resume.Sighting) {
	for _, other := range b.witnesses() {
		other.ring.Want()
		seen = append(seen, other.ring.Sightings()...)
	}
	return seen
}

// reach fetches the messages of a source up to id, and reports those that nobody has.
func (b *broker) reach(id resume.ID) {
	if !b.ring.Lacks(id) {
		return
	}
	for _, other := range b.witnesses() {
		from, messages := other.ring.Behind(b.ring.Latest(id.Source), 1<<20)
		b.ring.Skip(from)
		for _, m := range messages {
			b.s.w.mark("proxy: message fetched")
			b.take(*m)
		}
	}
	b.lose(id)
}

func (b *broker) lose(id resume.ID) {
	if b.ring.Lacks(id) {
		b.ring.Introduce(id.Source)
		b.reportNews()
		b.ring.Lose(id)
		b.reportNews()
	}
}

func (b *broker) reportNews() {
	news := b.ring.TakeNews()
	if news {
		b.report(func(*subscriptions) bool { return false })
	}
}

func (b *broker) report(skips func(*subscriptions) bool) {
	for _, l := range b.followers {
		b.ring.Want()
		if skips(&l.subs) {
			b.s.w.mark("proxy: subscriber rests")
			continue
		}
		l.subs.rest = b.ring.Rest(b.s.dice.Uint64())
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
		other.reach(own)
		other.ring.Hear(resume.Sighting{Latest: own})
		other.reportNews()
	})
}

// relay carries a command to the other brokers.
func (b *broker) relay(arrive func(*broker)) {
	w := b.s.w
	for _, n := range w.nodes {
		other := b.s.brokers[n]
		if other == nil || other == b || b.s.losesCommand() {
			continue
		}
		b.arrival[other] = max(b.arrival[other]+1, w.now+w.net.clientDelay())
		w.after(b.arrival[other]-w.now, func() {
			b.unread[other] = append(b.unread[other], arrive)
			if len(b.unread[other]) == 1 {
				b.handOver(other)
			}
		})
	}
}

// handOver lets another broker execute the commands that have reached it, as soon as its process is not paused. It polls, because
// a pause may end early. The delay mixes the commands of several senders.
func (b *broker) handOver(other *broker) {
	w, n := b.s.w, other.at
	alive := n.runs() && n.process == other.process
	if alive && n.paused > w.now {
		w.after(min(n.paused-w.now, maxNap)+w.net.clientDelay(), func() { b.handOver(other) })
		return
	}
	commands := b.unread[other]
	delete(b.unread, other)
	if !alive {
		return
	}
	for _, arrive := range commands {
		arrive(other)
	}
}

// publish publishes the next plain message on a channel.
func (b *broker) publish(channel string) {
	b.published[channel]++
	payload := channel + "@" + strconv.FormatUint(uint64(b.ring.Own().Source), 36) + ":" + strconv.Itoa(b.published[channel])
	b.spread(resume.Turn{}, channel, payload, func(resume.ID, bool) {})
}

// spread delivers a plain message at all brokers. It then tells done whether a majority has it.
func (b *broker) spread(turn resume.Turn, channel, payload string, done func(_ resume.ID, hasMajority bool)) {
	label := resume.Label{ID: b.ring.Next(b.ring.Own().Source), Turn: turn}
	b.deliver(label, channel, payload)
	lacking, decided := b.at.rep.Members().Voters.Size()/2, false
	decide := func() {
		if !decided && b.at.runs() && b.at.process == b.process {
			decided = true
			done(label.ID, lacking <= 0)
		}
	}
	b.relay(func(other *broker) {
		other.deliver(label, channel, payload)
		lacking--
		if lacking == 0 {
			decide()
		}
	})
	patience := time.Second
	if lacking == 0 {
		patience = 0
	}
	b.s.w.after(patience, decide)
}

// publishFor executes the PUBLISH of a relay.
func (b *broker) publishFor(l *link, turn resume.Turn, channel, payload string) {
	b.spread(turn, channel, payload, func(id resume.ID, hasMajority bool) {
		if hasMajority {
			l.answer([]byte(":1\r\n"))
			return
		}
		b.ring.Abandon(id)
		l.answer([]byte("-UNKNOWNRESULT no majority\r\n"))
	})
}

// deliver takes a message that has come on its usual way.
func (b *broker) deliver(label resume.Label, channel, payload string) {
	b.reach(label.Previous())
	if b.turns.Skips(label.Turn) {
		for _, seen := range b.sightings() {
			b.reach(seen.Latest)
		}
	}
	b.take(resume.Message{Label: label, Channel: []byte(channel), Body: resp.AppendStrings(nil, channel, payload)})
}

func (b *broker) take(m resume.Message) {
	if isNext := b.ring.Arrive(m.ID); !isNext {
		return
	}
	b.lose(m.Previous())
	b.ring.Introduce(m.ID.Source)
	b.reportNews()
	order := b.turns.Take(m.Turn)
	if order == resume.Overtaken {
		b.lose(m.ID)
		return
	}
	lines := strings.Split(string(m.Body), "\r\n")
	stream, number := parsePayload(lines[3])
	b.seen[stream] = max(b.seen[stream], number)
	m.Arrived = b.s.w.now
	m.Copy = order == resume.Doubled
	b.ring.Add(m, b.limit)
	if m.Copy {
		b.s.w.mark("proxy: copy of a message dropped")
		return
	}
	for _, l := range b.followers {
		if copies := l.subs.appendCopies(nil, &m); len(copies) > 0 {
			l.answer(copies)
		}
	}
}

func parsePayload(payload string) (stream string, number int) {
	stream, digits, _ := strings.Cut(payload, ":")
	return stream, must(strconv.Atoi(digits))
}

// channels returns the topics if each matches only itself, or else nil.
func (s *subscriptions) channels() []string {
	if slices.ContainsFunc(s.topics, func(topic string) bool { return strings.HasSuffix(topic, "*") }) {
		return nil
	}
	return s.topics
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
	if len(b.followers) == 0 {
		for _, seen := range b.sightings() {
			b.ring.Hear(seen)
			b.reach(seen.Latest)
		}
	}
	s.topics = append(s.topics, topic)
	if s.before == nil {
		s.before = map[string]map[string]int{}
	}
	s.before[topic] = maps.Clone(b.seen)
	var out []byte
	if prefix.Follows && !s.follows {
		s.follows = true
		from, missed := b.ring.Replay(must(resume.ParseCursor(prefix.Cursor)), s.channels())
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
