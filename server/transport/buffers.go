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
