package resume

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	own, peer, stranger = FirstProcess, FirstProcess + 2, FirstProcess + 4
	plenty              = 1 << 20
)

func plain(s Source, number uint64) ID { return ID{s, Seq{Number: number}} }

func publish(r *Ring, id ID, channel string) {
	if previous := (Label{ID: id}).Previous(); r.Lacks(previous) {
		r.Lose(previous)
	}
	r.Add(Message{ID: id, Channel: []byte(channel)}, plenty)
}

// keeping returns a wanted ring that knows a peer, and the cursor of a new subscriber.
func keeping() (*Ring, Cursor) {
	r := NewRing(own)
	r.Want()
	r.Lose(plain(peer, 7))
	var c Cursor
	c.Advance(r.Position())
	r.TakeNews()
	return r, c
}

func resumeAt(r *Ring, c Cursor, channels ...string) (ids []ID, gap bool) {
	from, messages := r.Replay(c, channels)
	gap = c.Resume(from)
	for _, m := range messages {
		if c.Pass(m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids, gap
}

func TestAReplayHasTheMessagesBehindTheCursor(t *testing.T) {
	r, c := keeping()
	logged := ID{}.NextInLog(3)
	all := []ID{plain(peer, 8), logged, plain(own, 1), logged.NextInLog(3), plain(peer, 9)}
	for i, id := range all {
		publish(r, id, []string{"a", "b"}[i%2])
	}
	require.False(t, r.TakeNews())
	require.True(t, c.Pass(all[0]))
	require.False(t, c.Pass(all[0]))
	ids, gap := resumeAt(r, c)
	require.Equal(t, all[1:], ids)
	require.False(t, gap)

	ids, _ = resumeAt(r, c, "a", "a", "c")
	require.Equal(t, []ID{all[2], all[4]}, ids)
	publish(r, plain(own, 2), "c")
	ids, _ = resumeAt(r, c, "c")
	require.Equal(t, []ID{plain(own, 2)}, ids, "the index grows")
}

func TestMessagesStayForFiveSecondsWithinTheirMemory(t *testing.T) {
	r, c := keeping()
	publish(r, plain(peer, 8), "a")
	for range keepTicks {
		r.Tick(plenty)
	}
	ids, gap := resumeAt(r, c, "a")
	require.Len(t, ids, 1)
	require.False(t, gap)
	publish(r, plain(peer, 9), "a")
	publish(r, plain(peer, 10), "a")
	r.Tick(entryBytes)
	ids, gap = resumeAt(r, c, "a")
	require.Equal(t, []ID{plain(peer, 10)}, ids)
	require.True(t, gap)

	require.False(t, r.Keeps())
	publish(r, plain(peer, 11), "a")
	require.EqualValues(t, entryBytes+traceBytes, r.Bytes())
	for range forgetTicks + 1 {
		r.Tick(plenty)
	}
	require.Zero(t, r.Bytes())
	require.Len(t, r.Position(), 2, "the peer has ended")
}

func TestHeldMessagesDoNotAge(t *testing.T) {
	r, c := keeping()
	publish(r, plain(peer, 8), "a")
	for range 3 * keepTicks {
		r.Hold()
		r.Tick(plenty)
	}
	ids, gap := resumeAt(r, c, "a")
	require.Len(t, ids, 1)
	require.False(t, gap)
	for range keepTicks {
		r.Tick(plenty)
	}
	_, gap = resumeAt(r, c, "a")
	require.True(t, gap)
}

func TestASkippedMessageIsAGapForThoseWhoLackIt(t *testing.T) {
	r, behind := keeping()
	ahead := Cursor{plain(peer, 8)}
	r.Lose(Label{ID: plain(peer, 9)}.Previous())
	require.True(t, r.TakeNews())
	require.True(t, behind.Advance(r.Position()))
	require.False(t, behind.Advance(r.Position()), "it counts once")
	require.False(t, ahead.Advance(r.Position()))
	require.False(t, behind.Pass(plain(peer, 8)), "it has come late")
	require.True(t, behind.Pass(plain(peer, 9)))
}

func TestASourceThatTheCursorLacksIsReplayedWholeOrIsAGap(t *testing.T) {
	r, c := keeping()
	r.Lose(plain(stranger, 0))
	_, gap := resumeAt(r, c)
	require.False(t, gap, "it has published nothing")
	publish(r, plain(stranger, 1), "a")
	ids, gap := resumeAt(r, c)
	require.Equal(t, []ID{plain(stranger, 1)}, ids)
	require.False(t, gap)
	_, messages := r.Replay(nil, nil)
	require.Empty(t, messages, "a new subscriber")
	publish(r, plain(stranger, 3), "a")
	ids, gap = resumeAt(r, c)
	require.Empty(t, ids)
	require.True(t, gap)

	_, gap = resumeAt(NewRing(stranger), c)
	require.True(t, gap, "the member has started since")
	require.True(t, c.Resume(nil), "the member names no messages")
}

func TestACursorKeepsABoundedNumberOfFormerSources(t *testing.T) {
	var c Cursor
	for i := range Source(2 * maxSources) {
		c.Advance(Position{{Latest: plain(own+i, 1)}})
	}
	require.Len(t, c, maxSources)
	require.False(t, c.Pass(plain(own+maxSources, 1)))
}

func TestAnIdleSubscriberNeedsNoPositionForWritesWithoutMessages(t *testing.T) {
	r, _ := keeping()
	before := r.Version()
	r.Reach(EndOfSlot(2))
	require.Equal(t, before, r.Version())
	r.Introduce(stranger)
	require.NotEqual(t, before, r.Version())
	require.Equal(t, EndOfSlot(2), r.Position()[1].Latest)
}

func TestAProcessThatEndedBeforeTheAbsenceIsNoGap(t *testing.T) {
	r := NewRing(own)
	publish(r, plain(peer, 7), "a")
	resume := func() (gap bool) {
		c := Cursor{plain(own, 0), {Source: Log}}
		from, _ := r.Replay(c, nil)
		return c.Resume(from)
	}
	require.True(t, resume(), "it may have published meanwhile")
	for range keepTicks + 2 {
		r.Tick(plenty)
	}
	require.False(t, resume())
}

func TestOnlyAnUnansweredMessageHasACopy(t *testing.T) {
	var turns Turns
	first := func(number uint64) Turn { return Turn{Publisher: 7, Number: number} }
	var unanswered Span
	again := func(number uint64) Turn {
		unanswered.Add(number)
		return Turn{7, number, unanswered}
	}
	require.Equal(t, InOrder, turns.Take(first(2)))
	require.Equal(t, InOrder, turns.Take(first(3)))
	require.Equal(t, Doubled, turns.Take(again(2)))
	require.Equal(t, Doubled, turns.Take(again(3)))
	require.Equal(t, InOrder, turns.Take(again(4)))
	require.Equal(t, Doubled, turns.Take(again(3)), "the second link has failed too")
	require.Equal(t, Doubled, turns.Take(again(4)))
	require.Equal(t, InOrder, turns.Take(again(5)))
	require.Equal(t, Doubled, turns.Take(first(4)), "the first copy is late")
	require.Equal(t, Overtaken, turns.Take(first(1)), "it was answered")
	require.Equal(t, InOrder, turns.Take(Turn{7, 6, Span{6, 6}}))
	require.Equal(t, Doubled, turns.Take(first(2)), "it is from the failure before the last")
	require.Equal(t, InOrder, turns.Take(Turn{Publisher: 8, Number: 3}))
	require.Equal(t, InOrder, turns.Take(Turn{}))

	require.False(t, turns.Skips(first(7)))
	require.True(t, turns.Skips(first(8)))
	require.False(t, turns.Skips(Turn{Publisher: 9, Number: 7}), "its earlier messages may be old")
}

func TestTurnsForgetSilentPublishers(t *testing.T) {
	var turns Turns
	turn := Turn{Publisher: 7, Number: 1}
	turns.Take(turn)
	turns.Age()
	require.Equal(t, Doubled, turns.Take(turn))
	turns.Age()
	require.Equal(t, InOrder, turns.Take(turn))
	for publisher := range uint64(3 * maxPublishers) {
		turns.Take(Turn{Publisher: 100 + publisher, Number: 1})
	}
	require.LessOrEqual(t, len(turns.recent)+len(turns.older), 2*maxPublishers)
}

func TestAReplayLeavesOutCopies(t *testing.T) {
	r, c := keeping()
	r.Add(Message{ID: plain(peer, 8), Copy: true}, plenty)
	publish(r, plain(peer, 9), "a")
	ids, gap := resumeAt(r, c)
	require.Equal(t, []ID{plain(peer, 9)}, ids)
	require.False(t, gap)
}

var (
	goldenID       = ID{0x0102030405060708, Seq{9, 10}}
	goldenTurn     = Turn{13, 16, Span{14, 15}}
	goldenCrossing = Label{ID: ID{LogOf(1), goldenID.Seq}, After: Seq{11, 12}}
	goldenPosition = Position{{goldenID, Seq{11, 12}}}
)

func TestGoldenBytes(t *testing.T) {
	const id = "0807060504030201" + "0900000000000000" + "0a000000"
	frame := func(size, content string) []byte {
		b, err := hex.DecodeString(content)
		require.NoError(t, err)
		return []byte(">1\r\n$" + size + "\r\n" + string(b) + "\r\n")
	}
	require.Equal(t, id+id, hex.EncodeToString(Cursor{goldenID, goldenID}.Append(nil)))
	require.Equal(t, frame("21", "6d"+id), AppendMark(nil, Label{ID: goldenID}))
	const turn = "0d00000000000000" + "1000000000000000" + "0e00000000000000" + "0f00000000000000"
	require.Equal(t, frame("53", "6d"+id+turn), AppendMark(nil, Label{ID: goldenID, Turn: goldenTurn}))
	require.Equal(t, "01000000000000c0"+"0900000000000000"+"0a000000"+"0b00000000000000"+"0c000000", hex.EncodeToString(goldenCrossing.Append(nil)))
	require.Equal(t, id+"0d00", hex.EncodeToString(AppendSightings(nil, []Sighting{{goldenID, 13}})))
	require.Equal(t, frame("17", "61"+"0200000000000000"+"1100000000000000"), AppendAge(nil, FirstProcess, 17))
	require.Equal(t, frame("33", "70"+id+"0b00000000000000"+"0c000000"), goldenPosition.AppendFrame(nil))
}

func FuzzDecoders(f *testing.F) {
	f.Add(goldenID.Append(nil))
	f.Add(goldenID.Append([]byte{markKind}))
	f.Add(goldenPosition[0].Missed.appendSeq(goldenID.Append([]byte{positionKind})))
	f.Add(append([]byte{ageKind}, "a source+ an age"...))
	f.Add(goldenTurn.Append(nil))
	f.Add(Label{ID: goldenID, Turn: goldenTurn}.Append(nil))
	f.Add(goldenCrossing.Append(nil))
	f.Add(AppendSightings(nil, []Sighting{{goldenID, 13}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if seen, err := ParseSightings(b); err == nil {
			require.Equal(t, string(b), string(AppendSightings(nil, seen)))
		}
		if turn, err := ParseTurn(b); err == nil {
			require.Equal(t, b, turn.Append(nil))
		}
		if label, err := ParseLabel(b); err == nil {
			require.Equal(t, b, label.Append(nil))
		}
		if id, err := ParseID(b); err == nil {
			require.Equal(t, b, id.Append(nil))
		}
		if c, err := ParseCursor(b); err == nil {
			require.Equal(t, string(b), string(c.Append(nil)))
		}
		push := appendFrame(nil, b)
		require.True(t, IsFrame(push))
		if frame, err := ParseFrame(push); err == nil && frame.IsMark {
			require.Equal(t, push, AppendMark(nil, frame.Label))
		} else if err == nil && frame.IsAge {
			require.Equal(t, push, AppendAge(nil, frame.Source, frame.Age))
		} else if err == nil {
			require.Equal(t, push, frame.Position.AppendFrame(nil))
		}
	})
}
