package transport

import "sync"

// queue holds the payloads and frames that wait for one peer.
type queue struct {
	ready    chan struct{} // signals that there may be something to send; capacity 1
	overflow chan struct{} // signals that a full lane was dropped; capacity 1

	mu      sync.Mutex
	lanes   [2]lane
	dropped bool // payloads were dropped since the last takeDropped
	writing bool // the writer goroutine is writing

	// direct, if set, writes as many bytes as the connection accepts without blocking,
	// and returns their number. The writer goroutine finishes a partly written frame.
	direct func(frames []byte) int
	rest   []byte  // bytes that direct did not write, and frames of notes
	frames []byte  // scratch
	pieces []piece // scratch
}

// lane is one ordered queue of payloads.
type lane struct {
	waiting []outgoing
	bytes   int // bytes not yet in frames, plus perPayload for each payload
	limit   int
}

// perPayload is added to the size of each payload, so that the limit also bounds the
// number of empty payloads.
const perPayload = 64

// outgoing is a payload in one or more parts. Only a single part may be empty. The
// first cut bytes of part are already in frames.
type outgoing struct {
	part    []byte
	rest    [][]byte
	cut     int
	begun   bool   // some bytes are already in frames
	release func() // see [Transport.Lend]
}

// size returns the number of bytes that are not yet in frames.
func (o *outgoing) size() int {
	n := len(o.part) - o.cut
	for _, p := range o.rest {
		n += len(p)
	}
	return n
}

// piece is a part of a payload that fits into one frame.
type piece struct {
	lane    Lane
	body    []byte
	last    bool
	release func() // of the payload, if last
}

func newQueue(controlBytes, bulkBytes int) *queue {
	return &queue{
		ready:    make(chan struct{}, 1),
		overflow: make(chan struct{}, 1),
		lanes:    [2]lane{{limit: controlBytes}, {limit: bulkBytes}},
	}
}

// add appends a payload, and [queue.dispatch] sends it. If the lane is full, add drops
// the payload and all others that wait in the lane. Payloads after a gap are worth less
// than the free space.
func (q *queue) add(to Lane, release func(), payload []byte, rest ...[]byte) {
	o := outgoing{part: payload, rest: rest, release: release}
	size := o.size()
	q.mu.Lock()
	l := &q.lanes[to-LaneControl]
	full := len(l.waiting) > 0 && l.bytes+size+perPayload > l.limit
	if full {
		l.dropUnsent()
		q.dropped = true
	} else {
		l.waiting = append(l.waiting, o)
		l.bytes += size + perPayload
	}
	q.mu.Unlock()
	if full {
		notify(q.overflow)
	}
}

// maxDirect is the maximum number of bytes that dispatch writes itself.
const maxDirect = 64 << 10

// dispatch sends the added payloads. If the writer is idle and few bytes wait, dispatch
// writes them itself, as far as the connection accepts them without blocking. That
// saves waking the writer goroutine, which sends the rest.
func (q *queue) dispatch() {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := q.lanes[0].bytes + q.lanes[1].bytes
	if q.direct != nil && !q.writing && len(q.rest) == 0 && waiting > 0 && waiting <= maxDirect {
		q.pieces = q.take(q.pieces[:0])
		q.frames = appendFrames(q.frames[:0], q.pieces)
		clear(q.pieces)
		q.rest = append(q.rest, q.frames[q.direct(q.frames):]...)
	}
	if q.busy() {
		notify(q.ready)
	}
}

// setDirect sets the function for writes without the writer goroutine; nil disables
// them.
func (q *queue) setDirect(write func(frames []byte) int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.direct = write
}

// busy reports whether anything is waiting or being written.
func (q *queue) busy() bool {
	return q.writing || len(q.rest) > 0 || len(q.lanes[0].waiting) > 0 || len(q.lanes[1].waiting) > 0
}

// dropUnsent drops all payloads except a partly sent one.
func (l *lane) dropUnsent() {
	keep := 0
	if len(l.waiting) > 0 && l.waiting[0].begun {
		keep = 1
	}
	clear(l.waiting[keep:])
	l.waiting = l.waiting[:keep]
	l.bytes = 0
	if keep == 1 {
		l.bytes = l.waiting[0].size() + perPayload
	}
}

// next returns the next bytes and pieces to write. First comes the rest of a partly
// written frame, appended to dst. Then come pieces of LaneControl and of LaneBulk, up
// to about one frame in all. Each lane with payloads gets at least one piece. The
// caller must call [queue.wrote] after the write.
func (q *queue) next(dst []byte, pieces []piece) ([]byte, []piece) {
	q.mu.Lock()
	defer q.mu.Unlock()
	dst = append(dst, q.rest...)
	q.rest = q.rest[:0]
	pieces = q.take(pieces)
	q.writing = len(dst) > 0 || len(pieces) > 0
	return dst, pieces
}

// take removes pieces from the lanes in the order that next describes.
func (q *queue) take(pieces []piece) []piece {
	size := 0
	for i := range q.lanes {
		l := &q.lanes[i]
		for n := 0; len(l.waiting) > 0 && (n == 0 || size < maxFrame); n++ {
			o := &l.waiting[0]
			end := min(o.cut+maxBody, len(o.part))
			p := piece{lane: LaneControl + Lane(i), body: o.part[o.cut:end], last: end == len(o.part) && len(o.rest) == 0}
			if p.last {
				p.release = o.release
			}
			pieces = append(pieces, p)
			size += frameHeadSize + len(p.body)
			l.bytes -= len(p.body)
			o.cut, o.begun = end, true
			if end == len(o.part) && !p.last {
				o.part, o.rest, o.cut = o.rest[0], o.rest[1:], 0
			}
			if p.last {
				l.bytes -= perPayload
				*o = outgoing{}
				l.waiting = l.waiting[1:]
			}
		}
	}
	return pieces
}

// appendFrames joins the parts of a payload as far as a frame holds them. The receiver then
// allocates its memory once.
func appendFrames(dst []byte, pieces []piece) []byte {
	for len(pieces) > 0 {
		start, p := len(dst), pieces[0]
		dst = append(append(dst, make([]byte, frameHeadSize)...), p.body...)
		for pieces = pieces[1:]; !p.last && len(pieces) > 0; pieces = pieces[1:] {
			if pieces[0].lane != p.lane || len(dst)-start+len(pieces[0].body) > maxFrame {
				break
			}
			p = pieces[0]
			dst = append(dst, p.body...)
		}
		sealFrame(dst[start:], kindOf(p.lane), p.last)
		if p.release != nil {
			p.release()
		}
	}
	return dst
}

// claim reserves the connection for the writer goroutine. It returns false if anything
// is waiting or being written.
func (q *queue) claim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.busy() {
		return false
	}
	q.writing = true
	return true
}

// wrote ends a write that began with next or claim.
func (q *queue) wrote() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writing = false
}

// clear drops everything, including the rest of a partly written frame.
func (q *queue) clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writing = false
	q.dropped = q.dropped || len(q.rest) > 0
	q.rest = nil
	for i := range q.lanes {
		l := &q.lanes[i]
		q.dropped = q.dropped || len(l.waiting) > 0
		l.waiting, l.bytes = nil, 0
	}
}

// takeDropped reports whether anything was dropped since the last call.
func (q *queue) takeDropped() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	dropped := q.dropped
	q.dropped = false
	return dropped
}

// bytes returns the number of waiting bytes.
func (q *queue) bytes() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.rest) + q.lanes[0].bytes + q.lanes[1].bytes
}

// notify puts a value into a channel of capacity 1 unless it holds one.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
