package transport

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// Followers would never replace a leader whose loop is stuck, if its notes counted.
func TestNotesAreNoSignOfLife(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		notes := make(chan string, 2)
		a, b := pair(t, "unix", func(o *Options) { o.Note = func(_ uint8, note []byte) { notes <- string(note) } })
		a.SendNote(1, []byte("first"))
		a.SendNote(1, []byte("second"))
		require.Equal(t, "first", <-notes)
		require.Equal(t, "second", <-notes)
		require.Zero(t, get(b, func(m *member) int { return m.heard }))
		require.Zero(t, b.received())
	})
}

func TestANoteMayInterruptAPayload(t *testing.T) {
	stream := appendFrame(nil, kindBulk, false, []byte("first half,"))
	stream = appendFrame(stream, kindNote, true, []byte("note"))
	stream = appendFrame(stream, kindBulk, true, []byte(" second half"))
	in, noted := newPayloads(bytes.NewReader(stream), 100, func() {}), ""
	in.noted = func(note []byte) { noted += string(note) }
	payload, err := in.next()
	require.NoError(t, err)
	require.Equal(t, "first half, second half", string(payload))
	require.Equal(t, "note", noted)
}

func TestInvalidNotesEndTheStream(t *testing.T) {
	damaged := appendFrame(nil, kindNote, true, []byte("note"))
	damaged[frameHeadSize]++
	for frame, want := range map[string]error{
		string(damaged): errChecksum,
		string(appendFrame(nil, kindNote, false, []byte("part"))):         errProtocol,
		string(appendFrame(nil, kindNote, true, make([]byte, maxNote+1))): errProtocol,
	} {
		_, err := newPayloads(bytes.NewReader([]byte(frame)), 100, func() {}).next()
		require.ErrorIs(t, err, want)
	}
}
