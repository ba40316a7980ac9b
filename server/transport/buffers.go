package transport

import "sync"

// A copy of a snapshot moves the whole data through the heap of two members. As garbage, that would cost more CPU time than the copy
// itself, because each collection visits every key. So the user may reuse the memory of payloads in both directions.

// Buffer is the memory of a received payload that nearly fills one frame.
type Buffer [maxFrame]byte

// leastBuffered is the size from which a payload gets a whole Buffer. The user may keep it for long, so little must be wasted.
const leastBuffered = maxFrame - 8<<10

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// BufferOf returns the memory of a received payload, or nil if that cannot be recycled.
func BufferOf(payload []byte) *Buffer {
	if cap(payload) != maxFrame {
		return nil
	}
	return (*Buffer)(payload[:maxFrame])
}

// Recycle lets a later payload overwrite the buffer.
func (b *Buffer) Recycle() { buffers.Put(b) }

// newBody returns the memory for the body of a frame.
func newBody(length int) []byte {
	if length < leastBuffered {
		return make([]byte, length)
	}
	return buffers.Get().(*Buffer)[:length]
}

// unfinished has the frames of a payload before its last one. No frame names the length of the whole. A slice that doubled
// would leave twice its bytes as garbage, and the log would keep its unused half.
type unfinished struct {
	bodies [][]byte
	length int
}

func (u *unfinished) add(body []byte) {
	u.bodies = append(u.bodies, body)
	u.length += len(body)
}

// finish returns the payload that ends with a body, and begins the next one.
func (u *unfinished) finish(last []byte) []byte {
	if u.length == 0 {
		return last
	}
	u.add(last)
	whole := make([]byte, 0, u.length)
	for _, body := range u.bodies {
		whole = append(whole, body...)
		if b := BufferOf(body); b != nil {
			b.Recycle()
		}
	}
	*u = unfinished{}
	return whole
}
