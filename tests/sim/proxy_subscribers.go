package sim

import (
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

// One subscriber at a time listens behind the proxy. For each of its topics and each stream it checks these rules:
//
//   - The numbers rise, so no message comes twice or out of its order.
//   - They rise by one, unless the proxy has counted a gap in between. With --close-on-gap they always do.
//   - No message had reached its member before the subscription.
//
// The plain messages of an application pass several members, and may get UNKNOWNRESULT. So only the first rule applies to them.

var (
	channels = []string{"news", "notes", "other"}
	topics   = []string{"news", "notes", "n*"} // a message may match two
)

// listener is what a subscriber has heard.
type listener struct {
	topics map[string]*heardTopic
}

type heardTopic struct {
	before  map[string]int // the highest number of each stream before the subscription
	streams map[string]heardStream
}

type heardStream struct {
	number int
	gaps   int64 // that the proxy had counted before that message
}

// startPubSub starts the brokers, the publishers and a subscriber.
func (s *sidecar) startPubSub() {
	s.brokers = make(map[*node]*broker)
	s.every(resume.TickInterval, func() { s.eachBroker((*broker).tick) })
	s.every(s.w.load.think/4, func() {
		s.eachBroker((*broker).followStore)
		s.eachBroker(func(b *broker) {
			if s.dice.chance(0.3) {
				b.publish(s.drawChannel())
			}
		})
	})
	s.runPublisher()
	s.runSubscriber()
	s.runMessenger()
}

// messengerStream begins the name of the stream of such an application.
const messengerStream = "plain"

// runMessenger publishes plain messages. It sends each one once, whatever its reply.
func (s *sidecar) runMessenger() {
	a := s.connect()
	a.successor = s.runMessenger
	stream := messengerStream + strconv.FormatUint(s.dice.Uint64(), 36)
	number := 0
	var next func()
	next = func() {
		number++
		payload := stream + ":" + strconv.Itoa(number)
		a.send(a.add(nil, "PUBLISH news "+payload, func(reply resp.Value) {
			if reply.Kind == resp.KindInt && reply.Int == 0 {
				s.w.fail("%s gets a count that no member has given", payload)
			}
		}), next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

func (s *sidecar) drawChannel() string { return channels[s.dice.IntN(len(channels))] }

// runPublisher publishes with scripts. The counter of a channel numbers its stream.
func (s *sidecar) runPublisher() {
	const script = "return(redis.call('PUBLISH',ARGV[1],ARGV[1]..':'..redis.call('INCR',KEYS[1])))"
	a := s.connect()
	a.successor = s.runPublisher
	var next func()
	next = func() {
		var pipeline []byte
		for range 1 + s.dice.IntN(3) {
			channel := s.drawChannel()
			pipeline = a.add(pipeline, "EVAL "+script+" 1 p-"+channel+" "+channel, ignore)
		}
		a.send(pipeline, next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// runSubscriber subscribes to one topic after the other.
func (s *sidecar) runSubscriber() {
	a := s.connect()
	a.successor = s.runSubscriber
	a.lingers = true
	a.subscriber = &listener{topics: map[string]*heardTopic{}}
	wanted := 1 + s.dice.IntN(len(topics))
	var next func()
	next = func() {
		heard := a.subscriber.topics
		if len(heard) == wanted {
			return
		}
		topic := topics[len(heard)]
		a.send(a.add(nil, "PSUBSCRIBE "+topic, func(reply resp.Value) {
			if reply.Err() == nil {
				heard[topic] = &heardTopic{before: a.subscribed[topic], streams: map[string]heardStream{}}
			}
		}), next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// hear checks a message. gaps is the count of the proxy before the event that has brought it.
func (a *application) hear(message resp.Value, gaps int64) {
	s, payload := a.s, string(message.Elems[3].Str)
	topic := a.subscriber.topics[string(message.Elems[1].Str)]
	if topic == nil {
		s.w.fail("the subscriber gets %s before its confirmation", payload)
		return
	}
	stream, number := parsePayload(payload)
	last, known := topic.streams[stream]
	excused := s.core.Status().Gaps > last.gaps && !s.core.CloseOnGap
	switch {
	case strings.HasPrefix(stream, messengerStream):
		if number <= last.number {
			s.w.fail("the subscriber gets %s after number %d", payload, last.number)
		}
	case number <= topic.before[stream]:
		s.w.fail("the subscriber gets %s from before its subscription", payload)
	case number <= last.number:
		s.w.fail("the subscriber gets %s after number %d", payload, last.number)
	case known && number > last.number+1 && !excused:
		s.w.fail("the subscriber gets %s after number %d, and learns of no gap", payload, last.number)
	}
	topic.streams[stream] = heardStream{number, gaps}
}
