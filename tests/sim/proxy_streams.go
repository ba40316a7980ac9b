package sim

import (
	"bytes"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// In some runs the proxy has so little memory that it streams a reply of a few KiB. A browser reads such a value between its
// writes. It checks these rules:
//
//   - A reply that arrives to its end is the whole value, and the replies behind it are those of their commands.
//   - After half a reply the connection closes. Each unanswered write then runs once at most.

const (
	scarceBuffers = 16 << 10
	browsedKey    = "p-large"
	browsedBytes  = scarceBuffers / 2
	// packetBytes is the most that reaches such a proxy at a time.
	packetBytes = 3000
)

// runBrowser sends pipelines of increments and large reads.
func (s *sidecar) runBrowser() {
	a, n := s.connect(), &counter{key: "p" + strconv.Itoa(len(s.counters))}
	a.successor = s.runBrowser
	s.counters = append(s.counters, n)
	value := strings.Repeat("\x00", browsedBytes) + "x"
	checkValue := func(reply resp.Value) {
		if len(reply.Elems) > 0 {
			reply = reply.Elems[0]
		}
		if reply.Err() == nil && len(reply.Str) > 0 && string(reply.Str) != value {
			s.w.fail("the proxy has changed a large value into %.200q", reply.Str)
		}
	}
	var next func()
	next = func() {
		var pipeline []byte
		for range 1 + s.dice.IntN(4) {
			switch s.dice.IntN(3) {
			case 0:
				pipeline = a.add(pipeline, "INCR "+n.key, func(reply resp.Value) { s.checkCounter(n, 1, reply) })
			case 1:
				pipeline = a.add(pipeline, "GET "+browsedKey, checkValue)
			default:
				pipeline = a.add(pipeline, "MGET "+browsedKey+" "+n.key, checkValue)
			}
		}
		a.send(pipeline, next)
	}
	a.send(a.add(a.add(nil, "HELLO 3", ignore), "SETRANGE "+browsedKey+" "+strconv.Itoa(browsedBytes)+" x", ignore), next)
}

// deliverReplies passes bytes from a member to the proxy.
func (l *link) deliverReplies(replies []byte) {
	s := l.s
	for len(replies) > 0 && !l.severed {
		size := len(replies)
		if s.core.MaxBuffers == scarceBuffers {
			size = min(size, packetBytes)
		}
		s.do(func() { l.app.conn.ReceiveLink(l.number, replies[:size]) })
		replies = replies[size:]
	}
}

// read takes bytes from the proxy, and receives the replies that they complete.
func (a *application) read(output []byte) {
	resumes := len(a.partial) > 0
	a.partial = append(a.partial, output...)
	source := bytes.NewReader(a.partial)
	for in := resp.NewReplyReader(source, resp.ReplyOptions{Buffer: 256}); ; {
		reply, err := in.ReadReply()
		if err != nil {
			return
		}
		if resumes {
			a.s.w.mark("proxy: reply streamed")
		}
		a.partial = a.partial[len(a.partial)-source.Len()-in.Buffered():]
		a.receive(reply)
	}
}

// loseStream tells an application whose connection has ended in a reply that it cannot know the outcomes of its commands.
func (a *application) loseStream() {
	a.s.w.mark("proxy: stream cut")
	unknown := must(parseReply(resp.AppendError(nil, verdict.UnknownResult+" the connection has ended")))
	a.failed = true
	for len(a.checks) > 0 {
		a.receive(unknown)
	}
}
