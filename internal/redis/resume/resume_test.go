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

var (
	goldenID       = ID{0x0102030405060708, Seq{9, 10}}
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
	require.Equal(t, frame("21", "6d"+id), AppendMark(nil, goldenID))
	require.Equal(t, frame("33", "70"+id+"0b00000000000000"+"0c000000"), goldenPosition.AppendFrame(nil))
}

func FuzzDecoders(f *testing.F) {
	f.Add(goldenID.Append(nil))
	f.Add(goldenID.Append([]byte{markKind}))
	f.Add(goldenPosition[0].Missed.appendSeq(goldenID.Append([]byte{positionKind})))
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, err := ParseID(b); err == nil {
			require.Equal(t, b, id.Append(nil))
		}
		if c, err := ParseCursor(b); err == nil {
			require.Equal(t, string(b), string(c.Append(nil)))
		}
		push := appendFrame(nil, b)
		require.True(t, IsFrame(push))
		if frame, err := ParseFrame(push); err == nil && frame.IsMark {
			require.Equal(t, push, AppendMark(nil, frame.ID))
		} else if err == nil {
			require.Equal(t, push, frame.Position.AppendFrame(nil))
		}
	})
}
