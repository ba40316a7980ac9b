package proxy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resume"
)

const result = "celery-task-meta-1"

// closeDelayedCaller lets a failure delay a subscription to a result, which then begins behind a message.
func (s *script) closeDelayedCaller(behind uint64) {
	c := talk{s.Open(), s}
	c.say("SUBSCRIBE " + result)
	c.greet()
	c.cut()
	c.greet()
	require.False(s.tb, c.Closed(), "it has no cursor yet")
	c.answer("(?s)DISKV.FOLLOW .* SUBSCRIBE "+result, position(behind, behind), push("subscribe", result, "1"))
	c.hears(".*")
	require.True(s.tb, c.Closed())
}

// subscribe returns a new connection that subscribes to a channel, and its requests to the member.
func (s *script) subscribe(channel string) (talk, string) {
	c := talk{s.Open(), s}
	c.say("SUBSCRIBE " + channel)
	c.greet()
	requests, _ := c.TakeRequests(nil)
	return c, string(requests)
}

func cursorAt(n uint64) string { return string(resume.Cursor{numbered(n)}.Append(nil)) }

func TestACallerOfCeleryGetsTheResultThatComesWhileItConnectsAgain(t *testing.T) {
	s := newScript(t)
	s.closeDelayedCaller(7)
	c, requests := s.subscribe(result)
	require.Contains(t, requests, cursorAt(7))
	c.answer("", position(7, 0), push("message", result, "done"), mark(8), push("subscribe", result, "1"))
	c.hears(".* done .*subscribe.*")
	require.False(t, c.Closed())
	require.Zero(t, s.Status().Gaps)
}

func TestTheCursorOfACallerServesOnlyResultsAndOnlyForAWhile(t *testing.T) {
	s := newScript(t)
	s.closeDelayedCaller(7)
	s.closeDelayedCaller(9)
	_, requests := s.subscribe(result)
	require.Contains(t, requests, cursorAt(7), "the earlier one covers both callers")
	require.NotContains(t, requests, cursorAt(9))
	_, requests = s.subscribe("news")
	require.NotContains(t, requests, cursorAt(7))
	s.pass(resume.KeepTime + time.Second)
	_, requests = s.subscribe(result)
	require.NotContains(t, requests, cursorAt(7))
}

// read returns a new connection that sends a command.
func (s *script) read(line string) talk {
	c := talk{s.Open(), s}
	c.say(line)
	c.greet()
	return c
}

func TestAReadOfAResultWaitsForItsSubscription(t *testing.T) {
	for _, replies := range [][]string{{position(1, 1), push("subscribe", result, "1")}, {"-NOPERM no"}} {
		s := newScript(t)
		subscriber, _ := s.subscribe(result)
		get, mget := s.read("GET "+result), s.read("MGET other "+result)
		get.answer("")
		mget.answer("")
		s.read("GET celery-task-meta-2").answer("GET .*")

		subscriber.answer("", replies...)
		get.answer("GET " + result)
		mget.answer("MGET .*")
		require.False(t, subscriber.Closed())
	}
}

func TestAReadOfAResultWaitsForNoCallerThatHasLeft(t *testing.T) {
	s := newScript(t)
	subscriber, _ := s.subscribe(result)
	get := s.read("GET " + result)
	get.answer("")
	s.pass(time.Second)
	subscriber.Gone()
	subscriber.cut()
	get.answer("GET " + result)
}

func TestACallerThatReadsNoMessagesHoldsUpNoReadButIsClosed(t *testing.T) {
	s := newScript(t)
	subscriber := s.follower("celery-task-meta-0")
	subscriber.answer("", push("message", "celery-task-meta-0", strings.Repeat("x", 2<<20)), mark(2))
	subscriber.say("SUBSCRIBE " + result)
	s.read("GET " + result).answer("GET " + result)

	subscriber.reads()
	subscriber.answer("SUBSCRIBE "+result, push("subscribe", result, "2"))
	subscriber.hears(".*")
	require.True(t, subscriber.Closed())
}
