package transport

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// dispatch writes a payload directly to the connection while nothing else waits. The
// writer sends the rest, first and in order.
func TestQueueWritesAtOnce(t *testing.T) {
	q := newQueue(1<<20, 1<<20)
	var wire []byte // bytes that the connection has accepted
	room, writes := 1<<20, 0
	q.setDirect(func(frames []byte) int {
		n := min(room, len(frames))
		wire, room = append(wire, frames[:n]...), room-n
		writes++
		return n
	})
	idle := func() bool { return !q.busy() }
	send := func(to Lane, payload []byte) {
		q.add(to, nil, payload)
		q.dispatch()
	}
	write := func() { // as the writer does
		buf, pieces := q.next(nil, nil)
		buf = appendFrames(buf, pieces)
		require.False(t, q.claim(), "it is being written")
		send(LaneControl, []byte("after the current write"))
		wire = append(wire, buf...)
		q.wrote()
	}

	q.add(LaneBulk, nil, []byte("behind it"))
	q.add(LaneControl, nil, []byte("first"))
	require.False(t, idle())
	require.Zero(t, writes)
	q.dispatch()
	require.True(t, idle(), "it is written")
	require.Equal(t, 1, writes, "one dispatch is one write")
	q.dispatch()
	require.Equal(t, 1, writes, "of nothing there is none")
	room = 20
	send(LaneBulk, []byte("a payload of which the connection takes a part"))
	send(LaneBulk, []byte("that is behind it"))
	require.False(t, idle())
	room = 1 << 20
	write()
	send(LaneBulk, make([]byte, maxDirect+1))
	write()
	write()
	require.False(t, idle())
	buf, pieces := q.next(nil, nil)
	require.Empty(t, buf)
	require.Len(t, pieces, 1)
	wire = appendFrame(wire, kindControl, true, pieces[0].body)
	q.wrote()
	require.True(t, idle())
	require.True(t, q.claim())
	send(LaneControl, []byte("after a keepalive"))
	q.wrote()
	room = 0
	q.setDirect(nil)

	var got []string
	in := newPayloads(bytes.NewReader(wire), 1<<30, func() {})
	for range 8 {
		p, err := in.next()
		require.NoError(t, err)
		got = append(got, string(p[:min(len(p), 30)]))
	}
	behind := "after the current write"
	require.Equal(t, []string{
		"first", "behind it", "a payload of which the connecti"[:30], "that is behind it", behind,
		string(make([]byte, 30)), behind, behind,
	}, got)
	q.clear()
	require.True(t, idle())
}

func TestQueueSendsPartsAsOnePayload(t *testing.T) {
	q := newQueue(1<<20, 10<<20)
	parts := [][]byte{[]byte("head"), bytes.Repeat([]byte("v"), 2*maxBody+5), []byte("tail")}
	q.add(LaneBulk, nil, parts[0], parts[1:]...)
	require.Equal(t, 4+2*maxBody+5+4+perPayload, q.bytes())
	q.add(LaneBulk, nil, []byte("next"))
	var got []byte
	for ended := 0; ended < 2; {
		_, pieces := q.next(nil, nil)
		require.NotEmpty(t, pieces)
		for _, p := range pieces {
			require.NotEmpty(t, p.body)
			if ended == 0 {
				got = append(got, p.body...)
			}
			if p.last {
				ended++
			}
		}
		q.wrote()
	}
	require.Equal(t, bytes.Join(parts, nil), got)
	require.Zero(t, q.bytes())

	q.add(LaneBulk, nil, parts[0], parts[1:]...)
	_, pieces := q.next(nil, nil)
	require.NotEmpty(t, pieces)
	q.add(LaneBulk, nil, make([]byte, 10<<20))
	require.True(t, q.takeDropped())
	require.NotZero(t, q.bytes(), "the queue keeps the payload that it has begun to send")
}

func TestFramesJoinThePartsOfAPayload(t *testing.T) {
	q := newQueue(1<<20, 1<<20)
	long := bytes.Repeat([]byte("x"), maxBody)
	q.add(LaneBulk, nil, []byte("a"), []byte("b"), []byte("c"))
	q.add(LaneBulk, nil, []byte("d"), long)
	q.add(LaneControl, nil, []byte("e"))
	in := bytes.NewReader(appendFrames(q.next(nil, nil)))
	for _, want := range []Frame{
		{Bytes: []byte("e"), Lane: LaneControl, Last: true}, {Bytes: []byte("abc"), Lane: LaneBulk, Last: true},
		{Bytes: []byte("d"), Lane: LaneBulk}, {Bytes: long, Lane: LaneBulk, Last: true},
	} {
		got, err := ReadFrame(in)
		require.NoError(t, err)
		require.Equal(t, appendFrame(nil, kindOf(want.Lane), want.Last, want.Bytes), got.Bytes)
	}
	require.Zero(t, in.Len())
}

func TestLentPayloadIsReleasedAfterItsLastByteIsCopied(t *testing.T) {
	q, lent, released := newQueue(1<<20, 1<<20), bytes.Repeat([]byte("x"), 2*maxFrame), 0
	q.add(LaneBulk, func() {
		released++
		clear(lent)
	}, []byte("head"), lent)
	q.add(LaneBulk, nil, lent[:0:0])
	q.add(LaneBulk, nil, make([]byte, leastBuffered))
	var stream []byte
	for q.bytes() > 0 {
		_, pieces := q.next(nil, nil)
		stream = appendFrames(stream, pieces)
	}
	require.Equal(t, 1, released)
	in := newPayloads(bytes.NewReader(stream), 1<<20, func() {})
	for _, want := range []string{"head" + strings.Repeat("x", 2*maxFrame), "", string(make([]byte, leastBuffered))} {
		got, err := in.next()
		require.NoError(t, err)
		require.Equal(t, want, string(got))
		require.Equal(t, len(want) == leastBuffered, BufferOf(got) != nil)
	}
}
