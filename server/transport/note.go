package transport

import (
	"fmt"
	"io"
)

// maxNote is the size of the longest note in bytes. On the wire.
const maxNote = 32 << 10

// SendNote sends a few bytes to [Options.Note] of a peer, outside the lanes. A note is no sign
// of life for [Options.Heard]. Notes keep their order, but any of them may be lost without a
// report. SendNote never blocks.
func (t *Transport) SendNote(to uint8, note []byte) {
	if len(note) > maxNote {
		panic(fmt.Sprintf("transport: note of %d bytes", len(note)))
	}
	if p := t.peers[to].Load(); p != nil && p.connected.Load() {
		p.queue.addFrame(appendFrame(nil, kindNote, true, note))
	}
}

// addFrame sends a whole frame before the waiting payloads, unless the connection is congested.
func (q *queue) addFrame(frame []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.direct != nil && !q.writing && len(q.rest) == 0 {
		frame = frame[q.direct(frame):]
	}
	if len(frame) > 0 && len(q.rest) <= maxDirect {
		q.rest = append(q.rest, frame...)
		notify(q.ready)
	}
}

// readNote reads the body of a note.
func (p *payloads) readNote(h frameHead) ([]byte, error) {
	if h.length > maxNote || !h.last {
		return nil, fmt.Errorf("note of %d bytes, or in parts; at most %d in one frame: %w", h.length, maxNote, errProtocol)
	}
	note := make([]byte, h.length)
	_, err := io.ReadFull(p.in, note)
	if err == nil && frameSum(p.head[:], note) != h.sum {
		err = fmt.Errorf("note: %w", errChecksum)
	}
	return note, err
}
