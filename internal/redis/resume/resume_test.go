package resume

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	own, peer, stranger = FirstProcess, FirstProcess + 1, FirstProcess + 2
	plenty              = 1 << 20
)

func plain(s Source, number uint64) ID { return ID{s, Seq{Number: number}} }

func publish(r *Ring, id ID, channel string) {
	r.Expect(id)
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
	require.EqualValues(t, entryBytes, r.Bytes())
	for range forgetTicks + 1 {
		r.Tick(plenty)
	}
	require.Zero(t, r.Bytes())
	require.Len(t, r.Position(), 2, "the peer has ended")
}

func TestASkippedMessageIsAGapForThoseWhoLackIt(t *testing.T) {
	r, behind := keeping()
	ahead := Cursor{plain(peer, 8)}
	r.Expect(plain(peer, 9))
	require.True(t, r.TakeNews())
	require.True(t, behind.Advance(r.Position()))
	require.False(t, behind.Advance(r.Position()), "it counts once")
	require.False(t, ahead.Advance(r.Position()))
	require.False(t, behind.Pass(plain(peer, 8)), "it has come late")
	require.True(t, behind.Pass(plain(peer, 9)))
}

func TestWhatTheCursorDoesNotKnowIsAGapAndIsNotReplayed(t *testing.T) {
	r, c := keeping()
	r.Lose(plain(stranger, 0))
	_, gap := resumeAt(r, c)
	require.False(t, gap, "it has published nothing")
	publish(r, plain(stranger, 1), "a")
	ids, gap := resumeAt(r, c)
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

func TestAMemberWitnessesTheMessagesOfOthersOnceAfterTwoSeconds(t *testing.T) {
	r := NewRing(own)
	r.Reach(plain(own, 5))
	r.Reach(plain(own+1, 7))
	var witnessed [][]ID
	for range 4 {
		r.Tick(plenty)
		witnessed = append(witnessed, r.Witnessed())
	}
	require.Equal(t, [][]ID{nil, nil, {plain(own+1, 7)}, nil}, witnessed)
}

func TestAProcessThatEndedBeforeTheAbsenceIsNoGap(t *testing.T) {
	r := NewRing(own)
	r.Reach(plain(own+1, 7))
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

func TestOnlyAMessageThatWasGivenUpAndOvertakenIsOutOfTurn(t *testing.T) {
	var turns Turns
	early := func(number uint64) Turn { return Turn{Publisher: 7, Number: number} }
	later := early(5)
	later.GiveUp(2)
	later.GiveUp(3)
	require.True(t, turns.Take(early(2)), "nothing has overtaken it")
	require.True(t, turns.Take(later))
	require.False(t, turns.Take(early(3)))
	require.True(t, turns.Take(early(1)), "it was answered")
	require.True(t, turns.Take(Turn{Publisher: 8, Number: 3}))
	require.True(t, turns.Take(Turn{}))
	later.GiveUp(5)
	require.Equal(t, Span{5, 5}, later.GivenUp, "message 4 was answered")
	for publisher := range uint64(2 * maxPublishers) {
		turns.Take(Turn{100 + publisher, 2, Span{1, 1}})
	}
	require.LessOrEqual(t, len(turns.recent)+len(turns.older), maxPublishers)
}

var (
	goldenID       = ID{0x0102030405060708, Seq{9, 10}}
	goldenTurn     = Turn{13, 16, Span{14, 15}}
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
	require.Equal(t, frame("53", "6d"+id+turn), AppendMark(nil, Label{goldenID, goldenTurn}))
	require.Equal(t, frame("17", "61"+"0200000000000000"+"1100000000000000"), AppendAge(nil, FirstProcess, 17))
	require.Equal(t, frame("33", "70"+id+"0b00000000000000"+"0c000000"), goldenPosition.AppendFrame(nil))
}

func FuzzDecoders(f *testing.F) {
	f.Add(goldenID.Append(nil))
	f.Add(goldenID.Append([]byte{markKind}))
	f.Add(goldenPosition[0].Missed.appendSeq(goldenID.Append([]byte{positionKind})))
	f.Add(append([]byte{ageKind}, "a source+ an age"...))
	f.Add(goldenTurn.Append(nil))
	f.Add(Label{goldenID, goldenTurn}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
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
