package piece

import "sync/atomic"

const (
	// LargeBuffer is the least size that may have to wait for room.
	LargeBuffer = 4 << 20
	// WaitWork is the work that passes in one step of a [Wait]. It is never charged.
	WaitWork = 10 << 20
)

// Wait sleeps for a moment, unless a buffer may be allocated now. It reports whether it has slept. The caller
// can send heartbeats between two calls. No result may depend on them.
type Wait func() (slept bool)

var newWait atomic.Pointer[func(bytes int) Wait]

// DelayLargeBuffers sets the source of [WaitForRoom], for the whole process.
func DelayLargeBuffers(begin func(bytes int) Wait) { newWait.Store(&begin) }

// WaitForRoom begins the wait that precedes the allocation of a buffer.
func WaitForRoom(bytes int) Wait {
	if begin := newWait.Load(); bytes >= LargeBuffer && begin != nil {
		return (*begin)(bytes)
	}
	return func() bool { return false }
}
