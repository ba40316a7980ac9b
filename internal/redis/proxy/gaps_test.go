package proxy_test

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

func TestTheGapOfASubscriberIsCountedOnce(t *testing.T) {
	for _, closes := range []bool{false, true} {
		s := newScript(t)
		s.CloseOnGap = closes
		subscriber, publisher := talk{s.Open(), s}, talk{s.Open(), s}
		subscriber.say("SUBSCRIBE news")
		subscriber.greet()
		subscriber.answer("DISKV.FOLLOW  SUBSCRIBE news", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1")
		subscriber.hears(".*")
		publisher.say("PUBLISH news m")
		publisher.greet()
		publisher.answer("PUBLISH news m")
		publisher.cut()
		subscriber.cut()
		subscriber.cut()
		require.False(t, subscriber.Closed(), "it could not connect again")
		subscriber.greet()
		subscriber.answer("DISKV.FOLLOW  subscribe news", push("subscribe", "news", "1"))
		require.Equal(t, closes, subscriber.Closed())
		publisher.hears("-UNKNOWNRESULT .*")
		require.False(t, publisher.Closed())
		require.EqualValues(t, 1, s.Status().Gaps)
		require.EqualValues(t, 1, s.Status().Unpublished)
	}
}

func push(words ...string) string {
	return string(resp.AppendStrings(resp.AppendArray(nil, len(words)), words...))
}

func numbered(n uint64) resume.ID {
	return resume.ID{Source: resume.FirstProcess, Number: n}
}

func mark(n uint64) string { return string(resume.AppendMark(nil, resume.Label{ID: numbered(n)})) }

func position(latest, missed uint64) string {
	return string(resume.Position{{Latest: numbered(latest), Missed: numbered(missed).Seq}}.AppendFrame(nil))
}

// follower returns a subscriber whose cursor is at message 1.
func (s *script) follower(channel string) talk {
	c := talk{s.Open(), s}
	c.say("SUBSCRIBE " + channel)
	c.greet()
	c.answer("DISKV.FOLLOW  SUBSCRIBE "+channel, position(1, 1), push("subscribe", channel, "1"))
	c.hears(".*")
	return c
}

func TestAMessagePassesWholeAndOnce(t *testing.T) {
	s := newScript(t)
	c := s.follower("c")
	copies := func(payload string) string {
		return push("message", "c", payload) + push("pmessage", "*", "c", payload)
	}
	c.answer("", copies("2"), mark(2), push("message", "c", "3"))
	c.hears(`[^3]*3 [^3]* 2 .* 2`)
	c.cut()
	c.greet()
	c.answer("(?s)DISKV.FOLLOW .+ subscribe c", copies("early"), position(0, 0), copies("2"), mark(2), copies("3"), mark(3), push("subscribe", "c", "1"))
	c.hears(`\*3 \$7 message \$1 c \$1 3 \*4 \$8 pmessage \$1 \* \$1 c \$1 3`)
	require.Zero(t, s.Status().Gaps)
}

func TestAMessageThatTheMemberHasMissedIsAGap(t *testing.T) {
	s := newScript(t)
	c, celery := s.follower("c"), s.follower("celery-task-meta-1")
	s.states["b"], s.states["c"] = "dead", "dead"
	s.pass(proxy.ProbeInterval)
	for _, each := range []talk{c, celery} {
		each.answer("", position(2, 1))
		require.False(t, each.Closed())
		each.answer("", position(3, 3))
	}
	require.EqualValues(t, 2, s.Status().Gaps)
	require.False(t, c.Closed())
	require.True(t, celery.Closed())
}

func TestAGapClosesNoWorkerOfCelery(t *testing.T) {
	for pattern, closes := range map[string]bool{
		"/0.celery.pidbox": false, "/0.celeryev/worker.*": false, "shop:/3.broadcast": false, "celeryev": false, "news.*": true, "/api/1.users.*": true,
	} {
		s := newScript(t)
		s.CloseOnGap = true
		c := s.follower("c")
		c.say("PSUBSCRIBE " + pattern)
		c.answer("PSUBSCRIBE .*", push("psubscribe", pattern, "2"))
		c.hears(".*")
		s.states["b"], s.states["c"] = "dead", "dead"
		s.pass(proxy.ProbeInterval)
		c.answer("", position(3, 3))
		require.Equal(t, closes, c.Closed(), pattern)
	}
}

func TestEachMemberIsAskedForMissedMessages(t *testing.T) {
	for gaps, last := range []string{position(1, 1) + push("message", "c", "2") + mark(2), position(2, 2)} {
		s := newScript(t)
		c := s.follower("c")
		c.answer("", position(2, 2))
		for _, reply := range [][2]string{{"b", position(2, 2)}, {"c", last}} {
			s.pass(proxy.ProbeInterval)
			_, address := c.Link()
			require.Equal(t, reply[0], address)
			c.greet()
			c.answer("(?s)DISKV.FOLLOW .+ subscribe c", reply[1], push("subscribe", "c", "1"))
		}
		c.hears([]string{".* 2", ""}[gaps])
		require.EqualValues(t, gaps, s.Status().Gaps)
	}
}

// aged returns the copies of a replayed message with its frames.
func aged(age time.Duration, n uint64, copies ...string) string {
	return string(resume.AppendAge(nil, resume.FirstProcess, age)) + strings.Join(copies, "") + mark(n)
}

func TestAReplayLeavesNoHoleBehindALateMessage(t *testing.T) {
	s := newScript(t)
	s.pass(2 * time.Second)
	c := s.follower("c")
	c.answer("", push("message", "c", "2"), mark(2))
	c.hears(".* 2")
	c.cut()
	c.greet()
	c.answer("(?s)DISKV.FOLLOW .+ subscribe c", position(1, 1), aged(time.Second, 3, push("message", "c", "3")), push("subscribe", "c", "1"))
	c.hears(".* 3")
}

func TestAReplayBringsNoMessageFromBeforeTheSubscription(t *testing.T) {
	s := newScript(t)
	s.pass(2 * time.Second)
	c := s.follower("c")
	s.pass(2 * time.Second)
	c.say("PSUBSCRIBE *")
	c.answer("PSUBSCRIBE .", push("psubscribe", "*", "2"))
	c.hears(".*")
	c.cut()
	c.greet()
	c.answer("(?s).*DISKV.FOLLOW .+ psubscribe .", push("subscribe", "c", "1"), position(1, 1),
		aged(3*time.Second, 2, push("message", "c", "before"), push("pmessage", "*", "c", "before")),
		aged(time.Second, 3, push("message", "c", "between"), push("pmessage", "*", "c", "between")),
		push("psubscribe", "*", "2"), push("pmessage", "*", "d", "after"), mark(4))
	c.hears(`\*3 \$7 message \$1 c \$7 between \*4 \$8 pmessage \$1 \* \$1 d \$5 after`)
	require.Zero(t, s.Status().Gaps)
}

func TestAGapBehindAnInterruptedReplayCountsToo(t *testing.T) {
	s := newScript(t)
	c := s.follower("c")
	s.states["b"], s.states["c"] = "dead", "dead"
	for _, n := range []uint64{3, 5} {
		c.cut()
		s.pass(time.Second)
		c.greet()
		c.answer("(?s)DISKV.FOLLOW .+ subscribe c", position(n-1, n-1), aged(0, n, push("message", "c", "m")))
		c.hears(".* m")
	}
	c.answer("", push("subscribe", "c", "1"))
	require.EqualValues(t, 2, s.Status().Gaps)
}

func TestALongAbsenceClosesASubscriberWhenAMemberAnswersAgain(t *testing.T) {
	s := newScript(t)
	s.CloseOnGap = true
	c := s.follower("c")
	s.setAll("dead")
	c.cut()
	s.pass(resume.KeepTime + time.Second)
	require.False(t, c.Closed())
	s.setAll("yes")
	s.pass(time.Second)
	c.cut()
	c.greet()
	c.answer("(?s)DISKV.FOLLOW .+ subscribe c", position(4, 1), push("message", "c", "behind the gap"), mark(5), push("subscribe", "c", "1"))
	c.hears("")
	require.True(t, c.Closed())
}

func TestTheTimeOfItsSubscriptionsIsNoAbsence(t *testing.T) {
	s := newScript(t)
	c := s.follower("c")
	c.cut()
	c.greet()
	c.answer("(?s)DISKV.FOLLOW .+ subscribe c")
	s.pass(2 * resume.KeepTime)
	c.answer("", position(1, 1), push("subscribe", "c", "1"))
	require.Zero(t, s.Status().Gaps)
}

func TestASubscriberWithoutAReadyMemberClosesWithItsPatience(t *testing.T) {
	for _, state := range []string{"dead", "no"} {
		s := newScript(t)
		s.CloseOnGap = true
		c := s.follower("c")
		s.setAll(state)
		if state == "dead" {
			c.cut()
		}
		s.pass(proxy.DefaultPatience - time.Second)
		require.False(t, c.Closed(), state)
		s.pass(2 * time.Second)
		require.True(t, c.Closed(), state)
		require.EqualValues(t, 1, s.Status().Gaps)
	}
}

func TestASubscriberRepeatsManyChannelsInFewCommands(t *testing.T) {
	s := newScript(t)
	c := s.follower("c")
	const channels = 20_000
	names, confirmations := make([]string, channels), make([]string, channels)
	for i := range names {
		names[i] = strconv.Itoa(i)
		confirmations[i] = push("subscribe", names[i], "1")
	}
	c.Receive([]byte(push(append([]string{"SUBSCRIBE"}, names...)...)))
	c.answer("SUBSCRIBE .*", confirmations...)
	c.hears(".*")
	c.cut()
	c.greet()
	s.settle()
	requests, _ := c.TakeRequests(nil)
	require.Less(t, bytes.Count(requests, []byte("subscribe")), 10)
	require.Greater(t, bytes.Count(requests, []byte("$")), channels)
}

// message returns a message with its mark. The payload is the number of its turn.
func message(id uint64, turn resume.Turn) string {
	return push("message", "c", strconv.FormatUint(turn.Number, 10)) + string(resume.AppendMark(nil, resume.Label{ID: numbered(id), Turn: turn}))
}

func TestASubscriberGetsOneCopyOfAMessageAndNoneOutOfOrder(t *testing.T) {
	s := newScript(t)
	s.CloseOnGap = true
	c := s.follower("c")
	c.answer("", message(2, resume.Turn{Publisher: 7, Number: 2}), message(3, resume.Turn{Publisher: 7, Number: 3}))
	c.hears(".* 2 .* 3")
	s.pass(resume.KeepTime)
	c.answer("", message(4, resume.Turn{Publisher: 7, Number: 2, Unanswered: resume.Span{First: 2, Last: 2}}))
	require.False(t, c.Closed())
	c.answer("", message(5, resume.Turn{Publisher: 7, Number: 1}))
	c.hears("")
	require.True(t, c.Closed())
}

func TestASubscriberThatOutlastsAGapGetsNoOvertakenMessage(t *testing.T) {
	for pattern, closeOnGap := range map[string]bool{"news.*": false, "/0.celery.pidbox": true} {
		s := newScript(t)
		s.CloseOnGap = closeOnGap
		c := s.follower("c")
		c.say("PSUBSCRIBE " + pattern)
		c.answer("PSUBSCRIBE .*", push("psubscribe", pattern, "2"))
		c.hears(".*")
		turn := func(number uint64) resume.Turn { return resume.Turn{Publisher: 7, Number: number} }
		c.answer("", message(2, turn(1)), message(3, turn(3)))
		c.hears(".* 1 .* 3")
		c.answer("", message(4, turn(1)), message(5, turn(2)))
		c.hears("")
		require.NotZero(t, s.Status().Gaps)
		c.answer("", message(6, turn(4)))
		c.hears(".* 4")
	}
}

func TestAMessageIsRepeatedOnlyWhileItsSubscribersKnowIt(t *testing.T) {
	for away, reply := range map[time.Duration]string{0: ":1", 2 * resume.KeepTime: ":1", resume.RepeatTime: "-UNKNOWNRESULT .*"} {
		s := newScript(t)
		s.Patience = time.Hour
		s.level = "0.8"
		s.pass(proxy.ProbeInterval)
		c := talk{s.Open(), s}
		c.say("PUBLISH news m")
		c.greet()
		c.answer("(?s)DISKV.AWAITED .+ PUBLISH news m", "-UNKNOWNRESULT no majority")
		s.pass(away)
		c.cut()
		c.greet()
		if reply == ":1" {
			c.answer("(?s)DISKV.AWAITED .+ PUBLISH news m", ":1")
		}
		c.hears(reply)
		require.False(t, c.Closed())
	}
}

func TestAMoveAwayFromALowDiskWaitsForAMessage(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("PUBLISH news m")
	c.greet()
	s.disks = map[string]string{"a": "low"}
	for s.Members().Current() == "a" {
		s.pass(proxy.ProbeInterval)
		c.answer("PUBLISH news m", ":1")
		c.hears(":1")
		c.say("PUBLISH news m")
	}
	_, address := c.Link()
	require.Equal(t, s.Members().Current(), address)
}

func TestAMoveWaitsForAMessageOnlyAtAMemberThatWorks(t *testing.T) {
	for state, reply := range map[string]string{"drained": ":1", "no": "-UNKNOWNRESULT .*"} {
		s := newScript(t)
		c := talk{s.Open(), s}
		c.say("PUBLISH news m")
		c.greet()
		s.states["a"] = state
		for s.Members().Current() == "a" {
			s.pass(proxy.ProbeInterval)
		}
		if state == "drained" {
			c.answer("PUBLISH news m", ":1")
		}
		c.hears(reply)
	}
}
