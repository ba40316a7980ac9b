package conn

import (
	"math/bits"
	"slices"
	"sync"
)

// No idle client may keep a large buffer for its replies. But growing a new one for each write leaves five times the
// replies as garbage, and each collection marks all keys. So clients borrow such buffers for one write.

// sharedBuffers holds each *[]byte that is not borrowed. Those at index i have 2*FlushBytes << i bytes.
var sharedBuffers [6]sync.Pool

// loan is a shared buffer that stands in for the client's own one.
type loan struct {
	shared *[]byte // nil: none
	class  int
	own    []byte
}

// Expect prepares for n more bytes of replies.
func (o *Output) Expect(n int) {
	need := len(o.buf) + n
	if need <= max(cap(o.buf), FlushBytes) || o.loan.shared != nil {
		return
	}
	class := bits.Len(uint((need - 1) / (2 * FlushBytes)))
	if class >= len(sharedBuffers) {
		return
	}
	shared, ok := sharedBuffers[class].Get().(*[]byte)
	if !ok {
		shared = new(make([]byte, 0, 2*FlushBytes<<class))
	}
	o.loan = loan{shared, class, o.buf}
	o.buf = append(*shared, o.buf...)
}

// Grow prepares for a large reply, and for some more bytes if the buffer must grow for it. Small steps would leave four times as much garbage.
func (o *Output) Grow(reply, more int) {
	if reply >= FlushBytes && cap(o.buf)-len(o.buf) < reply {
		o.buf = slices.Grow(o.buf, reply+more)
	}
}

// endLoan returns the shared buffer, if there is one. Its replies must have left.
func (o *Output) endLoan() {
	if l := o.loan; l.shared != nil {
		o.buf = l.own
		o.loan = loan{}
		sharedBuffers[l.class].Put(l.shared)
	}
}
