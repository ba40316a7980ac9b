package conn

import (
	"math/bits"
	"slices"
	"sync"
)

// No idle client may keep a large buffer for its replies. But growing a new one for each write leaves five times the
// replies as garbage, and each collection marks all keys. So clients borrow such buffers for one write.

const (
	// ownReplies is the size of the replies for which a client uses its own buffer.
	ownReplies = 1 << 10
	// keptOutput is the largest such buffer that outlasts a write.
	keptOutput = 2 * ownReplies
	// keptPart is the largest buffer that outlasts a part of a long reply.
	keptPart = 4 * FlushBytes
	// leastShared is the size of the smallest shared buffer.
	leastShared = 8 << 10
)

// sharedBuffers holds each *sharedBuffer that is not borrowed. Those at index i have leastShared << i bytes.
var sharedBuffers [10]sync.Pool

type sharedBuffer struct {
	bytes []byte
	class int
	// outgrown is the earlier buffer of the same loan, which the results of [Output.Since] may still use; nil: none.
	outgrown *sharedBuffer
}

// loan is a shared buffer that stands in for the client's own one.
type loan struct {
	shared *sharedBuffer // nil: none
	own    []byte
}

// Expect prepares for n more bytes of replies.
func (o *Output) Expect(n int) {
	if need := len(o.buf) + n; need > max(cap(o.buf), ownReplies) {
		o.borrow(need)
	}
}

// expectSmall is Expect for a reply of which nobody has warned. Large ones are left to Grow.
func (o *Output) expectSmall(n int) {
	if need := len(o.buf) + n; need > max(cap(o.buf), ownReplies) && need <= 2*FlushBytes {
		o.borrow(need)
	}
}

// borrow moves the replies into a shared buffer of some bytes, if there are such buffers.
func (o *Output) borrow(bytes int) {
	class := bits.Len(uint((bytes - 1) / leastShared))
	if class >= len(sharedBuffers) {
		return
	}
	shared, ok := sharedBuffers[class].Get().(*sharedBuffer)
	if !ok {
		shared = &sharedBuffer{bytes: make([]byte, 0, leastShared<<class), class: class}
	}
	if o.loan.shared == nil {
		o.loan.own = o.buf
	}
	shared.outgrown = o.loan.shared
	o.loan.shared = shared
	o.buf = append(shared.bytes, o.buf...) //nolint:gocritic // the shared slice stays empty
}

// Grow prepares for a large reply, and for some more bytes if the buffer must grow for it. Small steps would leave four times as much garbage.
func (o *Output) Grow(reply, more int) {
	if reply >= FlushBytes && cap(o.buf)-len(o.buf) < reply {
		o.buf = slices.Grow(o.buf, reply+more)
	}
}

// Adopt lets a large reply be the buffer, which saves a copy. It returns false if there are earlier replies, or if the buffer would
// outlast its write. The caller must call Send or Stage next, and nobody may change the reply until then.
func (o *Output) Adopt(reply []byte) bool {
	if len(o.buf) > 0 || len(reply) <= max(o.kept, keptPart) {
		return false
	}
	o.buf = slices.Clip(reply)
	return true
}

// endLoan returns the shared buffers, if there are any. Their replies must have left.
func (o *Output) endLoan() {
	if o.loan.shared == nil {
		return
	}
	for shared := o.loan.shared; shared != nil; {
		outgrown := shared.outgrown
		shared.outgrown = nil
		sharedBuffers[shared.class].Put(shared)
		shared = outgrown
	}
	o.buf = o.loan.own[:0]
	o.loan = loan{}
}
