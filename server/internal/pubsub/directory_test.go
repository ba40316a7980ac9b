package pubsub

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/push"
	"diskv/internal/state/audience"
	"diskv/kv"
	"diskv/paxos"
)

// newListed starts a member of a group of two.
func newListed(index uint8) *member {
	m := newMember(index)
	NewDirectory(m.broker, m)
	m.renew(true)
	return m
}

func (m *member) renew(connected bool) {
	others, reached := paxos.Only(paxos.ReplicaID(1-m.index)), paxos.Members(0)
	if connected {
		reached = others
	}
	m.broker.directory.Renew(others, reached)
}

func (m *member) listen(kind Kind, name string) *Subscriber {
	s := new(Subscriber)
	m.broker.Subscribe(s, kind, [][]byte{[]byte(name)}, func(*push.Message) {})
	return s
}

func (m *member) awaitKnown() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		m.broker.directory.AwaitKnown()
		close(done)
	}()
	return done
}

// counted returns the reply to PUBLISH in a script with arguments, or -1 if the store would undo it.
func (m *member) counted(channel string, args ...string) int64 {
	var c kv.Command
	for _, arg := range args {
		c.Args = append(c.Args, []byte(arg))
	}
	if m.broker.directory.Stamp(&c, true); c.Counts == nil {
		return 0
	}
	if n, known := audience.NewCounter(c.Counts, c.Args).Count(audience.Channel, []byte(channel), kv.Match); known {
		return n
	}
	return -1
}

// recounted returns the count for a script that the store has undone.
func (m *member) recounted(channel string) int64 {
	return m.broker.directory.Count([]audience.Uncounted{{Name: []byte(channel)}}, kv.Match)[0].Direct
}

func TestASubscriptionWaitsUntilTheOthersCountIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		require.EqualValues(t, -1, a.counted("news", "news"), "it knows nothing of b yet")
		exchange(a, b)
		a.listen(Channels, "news")
		b.listen(Channels, "news")
		b.listen(ShardChannels, "news")
		pattern := b.listen(Patterns, "n*")
		done := b.awaitKnown()
		require.False(t, isDone(done))
		exchange(a, b)
		require.True(t, isDone(done))
		require.Equal(t, []int64{3, 1, 0}, []int64{a.counted("news"), a.counted("now"), a.counted("other")})
		b.broker.UnsubscribeAll(pattern)
		require.True(t, isDone(b.awaitKnown()), "nobody waits for a count that has fallen")
		time.Sleep(fallDelay)
		synctest.Wait()
		exchange(a, b)
		require.Equal(t, []int64{2, 0}, []int64{a.counted("news"), a.counted("now")})
	})
}

func TestAStampAmongManyTopicsHasTheArguments(t *testing.T) {
	a, b := newListed(0), newListed(1)
	for i := range 3000 { // more than one update
		b.listen(Channels, fmt.Sprint("c", i))
	}
	b.listen(Patterns, "c1*")
	exchange(a, b)
	long := strings.Repeat("c1", audience.MaxArgument)
	require.Equal(t, []int64{1, 2, 0, -1, -1}, []int64{a.counted("c2", "c2"), a.counted("c1", "c1"), a.counted("x", "x"), a.counted("c2", "x"), a.counted(long, long)})
	missing := []audience.Uncounted{{Name: []byte("c1")}, {Name: []byte(long)}, {Kind: audience.ShardChannel, Name: []byte("c1")}}
	matching := map[string]int64{"c1*": 1}
	require.Equal(t, []audience.Receivers{{Direct: 1, ByPattern: matching}, {ByPattern: matching}, {}}, a.broker.directory.Count(missing, kv.Match))
}

func TestEachOfManyMatchingPatternsCountsOnce(t *testing.T) {
	a, b := newListed(0), newListed(1)
	args := []string{"EVAL"}
	for i := range 300 { // more than a stamp lists
		b.listen(Patterns, fmt.Sprintf("r%d:*", i))
		args = append(args, fmt.Sprintf("r%d:a", i), fmt.Sprintf("r%d:b", i))
	}
	b.listen(Patterns, "r*")
	exchange(a, b)
	for _, channel := range []string{"r0:a", "r0:b", "r126:b", "r127:a", "r299:a", "r299:b"} {
		require.EqualValues(t, 2, a.counted(channel, args...), channel)
	}
}

func TestACompleteStampIsBounded(t *testing.T) {
	const completeBytes = 256 << 10
	a, b := newListed(0), newListed(1)
	exchange(a, b)
	d := a.broker.directory
	for i := range completeBytes / audience.ChannelCountBytes {
		d.set(d.own, audience.TopicOf(audience.Channel, fmt.Append(nil, i)), 1)
	}
	require.InDelta(t, completeBytes, len(d.CompleteStamp(completeBytes)), audience.ChannelCountBytes)
	a.listen(Patterns, "*")
	require.Nil(t, d.CompleteStamp(completeBytes))
}

func TestAShortSubscriptionTakesOneUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		exchange(a, b)
		before := a.broker.directory.peers[0].sent.at.number
		for i := range 10 {
			s := a.listen(Channels, fmt.Sprint(i))
			exchange(a, b)
			require.Equal(t, []int64{0, 1}, []int64{b.counted(fmt.Sprint(i - 1)), b.counted(fmt.Sprint(i))})
			a.broker.UnsubscribeAll(s)
			exchange(a, b)
		}
		require.Equal(t, before+10, a.broker.directory.peers[0].sent.at.number)
	})
}

func TestAStampHasTheChannelsThatItsScriptBuilds(t *testing.T) {
	a, b := newListed(0), newListed(1)
	for i := range 100 {
		b.listen(Channels, fmt.Sprintf("room:%d:news", i))
	}
	b.listen(Patterns, "room:2*")
	exchange(a, b)
	require.EqualValues(t, -1, a.counted("room:17:news", "EVALSHA", "abc", "1", "key", "7", "17"))
	call := kv.Command{Args: bytes.Fields([]byte("EVALSHA abc 1 key 7 17"))}
	a.broker.directory.Learn(&call, []audience.Uncounted{{Name: []byte("room:17:news")}, {Name: []byte("all")}})
	for channel, want := range map[string]int64{"room:25:news": 2, "all": 0, "room:17:news": -1} {
		require.Equal(t, want, a.counted(channel, "EVALSHA", "abc", "1", "key", "7", "25"), channel)
	}
	require.EqualValues(t, 0, a.counted("room:x:news", "EVALSHA", "abc", "1", "key", "7", "x"))
	require.EqualValues(t, -1, a.counted("room:25:news", "EVALSHA", "other", "1", "key", "7", "25"))
	require.EqualValues(t, -1, a.counted("room:25:news", "EVALSHA", "abc", "1", "key"))

	call.Args = bytes.Fields([]byte("EVALSHA parts 1 room: news 17"))
	a.broker.directory.Learn(&call, []audience.Uncounted{{Name: []byte("room:17:news")}})
	require.EqualValues(t, 2, a.counted("room:25:news", "EVALSHA", "parts", "1", "room:", "news", "25"), "built from three arguments")
}

func TestTheIndexMissesNoPattern(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	word := func(letters string) string {
		text := strings.Repeat("a", dice.IntN(2)*(maxPrefix-2))
		for range dice.IntN(5) {
			text += string(letters[dice.IntN(len(letters))])
		}
		return text
	}
	var index patternIndex
	patterns := map[string]bool{}
	for range 2000 {
		if pattern := word(`ab*?[]\`); patterns[pattern] {
			index.remove(pattern)
			delete(patterns, pattern)
		} else {
			index.add(pattern)
			patterns[pattern] = true
		}
		channel, missed := []byte(word(`ab*`)), maps.Clone(patterns)
		for pattern := range index.candidates(channel) {
			require.True(t, missed[string(pattern)], "%s is gone, or comes twice", pattern)
			delete(missed, string(pattern))
		}
		for pattern := range missed {
			require.False(t, kv.Match([]byte(pattern), channel), "%s, %s", pattern, channel)
		}
	}
	for pattern := range patterns {
		index.remove(pattern)
	}
	require.Empty(t, index.byEnds)
	require.Zero(t, index.lengths)
}

func TestTheIndexTellsPatternsApartByEitherEnd(t *testing.T) {
	var index patternIndex
	for i := range 100 {
		for _, form := range []string{"room%d:*", "*.user%d", "room7:*:item%d"} {
			index.add(fmt.Sprintf(form, i))
		}
	}
	var found []string
	for pattern := range index.candidates([]byte("room7:a.user42")) {
		found = append(found, string(pattern))
	}
	require.ElementsMatch(t, []string{"room7:*", "*.user42"}, found)
}

func TestLongArgumentsDoNotHideTheUsualChannelOfAScript(t *testing.T) {
	a, b := newListed(0), newListed(1)
	for i := range 200 {
		b.listen(Patterns, fmt.Sprintf("*user%d:*", i))
	}
	exchange(a, b)
	line := "EVALSHA abc 0 " + strings.Repeat("x", audience.MaxArgument)
	require.EqualValues(t, -1, a.counted("user7:news", strings.Fields(line)...))
	a.broker.directory.Learn(&kv.Command{Args: bytes.Fields([]byte(line))}, []audience.Uncounted{{Name: []byte("user7:news")}})
	require.EqualValues(t, 1, a.counted("user7:news", strings.Fields(line)...))
}

func TestASilentMemberDelaysOnceAndThenCountsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		b.listen(Channels, "news")
		exchange(a, b)
		a.listen(Channels, "other")
		<-a.awaitKnown()
		a.listen(Channels, "third")
		require.True(t, isDone(a.awaitKnown()))
		time.Sleep(RenewalInterval)
		a.renew(true)
		require.EqualValues(t, 1, a.recounted("news"), "b may only be slow")
		a.renew(false)
		require.Zero(t, a.counted("news"))
		a.outbox = nil
		b.renew(true)
		exchange(a, b)
		require.Equal(t, []int64{1, 1}, []int64{a.counted("news"), b.counted("third")})
	})
}

func TestAMemberThatWasSilentTrustsNoOldCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, stalled := newListed(0), newListed(1)
		exchange(a, stalled)
		a.listen(Channels, "first")
		a.listen(Channels, "second") // waits for the acknowledgement of the first
		<-a.awaitKnown()
		require.EqualValues(t, -1, stalled.counted("second", "second"))
		a.deliver(stalled)
		require.EqualValues(t, -1, stalled.counted("second", "second"), "a note that has waited proves nothing")

		count := make(chan int64, 1)
		go func() { count <- stalled.recounted("second") }()
		synctest.Wait()
		exchange(a, stalled)
		require.EqualValues(t, 1, <-count)
		require.EqualValues(t, 1, stalled.counted("second"))
	})
}

func TestAMemberThatIsCutOffCallsNobodyGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newListed(0)
		for range 2 * maxSilence / RenewalInterval {
			a.broker.directory.Renew(paxos.FirstMembers(3).Without(0), 0)
			time.Sleep(RenewalInterval)
		}
		require.EqualValues(t, -1, a.counted("news", "news"))
	})
}

func TestAStoppedMemberDelaysLessThanASilentOne(t *testing.T) {
	for connected, want := range map[bool]time.Duration{true: patience, false: RenewalInterval} {
		synctest.Test(t, func(t *testing.T) {
			a, b := newListed(0), newListed(1)
			exchange(a, b)
			a.listen(Channels, "news")
			a.renew(connected)
			begun := time.Now()
			<-a.awaitKnown()
			require.Equal(t, want, time.Since(begun))
		})
	}
}

func TestDirectoriesAgreeAfterLossesAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dice := rand.New(rand.NewPCG(1, 2))
		members := []*member{newListed(0), newListed(1)}
		var subscribers [2][]*Subscriber
		for step := range 20_000 {
			i := dice.IntN(2)
			switch m, p := members[i], dice.IntN(100); {
			case p < 25:
				subscribers[i] = append(subscribers[i], m.listen(Channels, fmt.Sprint(dice.IntN(4))))
			case p < 45 && len(subscribers[i]) > 0:
				m.broker.UnsubscribeAll(subscribers[i][0])
				subscribers[i] = subscribers[i][1:]
			case p < 80:
				m.deliver(members[1-i])
			case p < 90:
				m.sending.Lock()
				m.outbox = nil
				m.sending.Unlock()
			case p < 98:
				time.Sleep(RenewalInterval)
				synctest.Wait()
				m.renew(dice.IntN(2) == 0)
			default:
				members[i], subscribers[i] = newListed(uint8(i)), nil
			}
			if step%20 > 0 {
				continue
			}
			for _, m := range []*member{members[0], members[1], members[0], members[1]} {
				m.renew(true)
				exchange(members[0], members[1])
			}
			for n := range 4 {
				name := [][]byte{fmt.Append(nil, n)}
				want := members[0].broker.Subscribers(Channels, name)[0] + members[1].broker.Subscribers(Channels, name)[0]
				require.Equal(t, []int64{want, want}, []int64{members[0].counted(fmt.Sprint(n)), members[1].counted(fmt.Sprint(n))}, "step %d", step)
			}
		}
	})
}

const goldenUpdate = "02 0100000000000000 0200000000000000 0300000000000000 0400000000000000 01 00 05000000 0800 8cec01864cdc63af 01 06000000 0100 2a"

func TestUpdatesHaveGoldenBytes(t *testing.T) {
	counts := audience.AppendCount(nil, audience.TopicOf(audience.Channel, []byte("a")), 5)
	u := update{ack: position{1, 2}, at: position{3, 4}, last: true, counts: audience.AppendCount(counts, audience.TopicOf(audience.Pattern, []byte("*")), 6)}
	require.Equal(t, golden.Hex(goldenUpdate), u.encode())
	back, err := decodeUpdate(u.encode())
	require.NoError(t, err)
	require.Equal(t, u, back)
}

func FuzzDecodeUpdate(f *testing.F) {
	f.Add(golden.Hex(goldenUpdate))
	f.Fuzz(func(t *testing.T, in []byte) {
		if u, err := decodeUpdate(in); err == nil {
			require.Equal(t, in, u.encode())
		}
	})
}

func TestASubscriptionWaitsAgainForAMemberThatHasAskedAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		exchange(a, b)
		a.listen(Channels, "early")
		exchange(a, b)
		a.listen(Channels, "missed")
		<-a.awaitKnown() // b stands still
		call := b.broker.directory.Calls.Begin()
		exchange(a, b)
		require.EqualValues(t, 1, b.counted("missed"), "it trusts its counts again, and has yet to acknowledge them")

		a.listen(Channels, "next")
		done := a.awaitKnown()
		require.False(t, isDone(done))
		b.broker.directory.Calls.End(call)
		synctest.Wait()
		exchange(a, b)
		require.True(t, isDone(done))
		require.EqualValues(t, 1, b.counted("next"))
	})
}

func TestAnEarlierSilenceCountsAsTheWaitOfASubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, frozen := newListed(0), newListed(1)
		exchange(a, frozen)
		time.Sleep(RenewalInterval + renewalSlack + trustTime)
		a.listen(Channels, "news")
		begun := time.Now()
		<-a.awaitKnown()
		require.Equal(t, waitStep, time.Since(begun))
		require.EqualValues(t, -1, frozen.counted("news", "news"), "it knows that its counts are outdated")
	})
}

func TestAStallOfLessThanAWaitIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newListed(0), newListed(1)
		d := a.broker.directory
		d.Renew(paxos.FirstMembers(3).Without(0), 0)
		const stalled = 2
		d.peer(stalled).heard = a.Uptime()
		isSilentAfter := func(pause time.Duration) bool {
			time.Sleep(pause)
			b.renew(true)
			b.deliver(a)
			return d.HasFallenSilent(stalled)
		}
		require.False(t, isSilentAfter(RenewalInterval+patience), "PUBLISH would miss its subscribers")
		require.True(t, isSilentAfter(time.Millisecond))
	})
}
