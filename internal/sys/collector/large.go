package collector

import (
	"runtime/debug"
	"sync/atomic"
	"time"

	"diskv/internal/data/piece"
	"diskv/internal/state/sizing"
)

// The runtime never delays an allocation until a collection has ended. A few buffers for large replies, each garbage a moment later,
// therefore take a full member beyond its limit. So a buffer that does not fit waits for a collection first. If the kernel could
// still kill the process for it, the buffer also waits for earlier replies, which other goroutines are sending.

const (
	largeShare = 64 // the divisor of the limit that gives the smallest buffer that waits in a heap that is only tight
	waitStep   = 5 * time.Millisecond
	shortWait  = 200 * time.Millisecond // for a buffer that would only displace pages of the program
	longWait   = 2 * time.Second        // a client that does not read gives way within that time
	// vainPause follows a long wait without success. Otherwise a member with too much data would wait for each buffer.
	vainPause = 30 * time.Second
)

// largeBuffers delays the allocation of large buffers in a full heap. Any goroutine may use it.
type largeBuffers struct {
	usage   func() Usage
	collect func()

	collecting  atomic.Bool
	collections atomic.Int64 // that have ended
	pausing     atomic.Bool  // see vainPause
}

// processBuffers watches the heap of this process. While collections take much CPU time, the runtime returns no memory unasked.
var processBuffers = largeBuffers{usage: func() Usage { return newGauge().Usage() }, collect: debug.FreeOSMemory}

// begin returns the wait of one buffer.
func (l *largeBuffers) begin(bytes int) piece.Wait {
	start, collections := time.Now(), l.collections.Load()
	return func() bool {
		u, waited := l.usage(), time.Since(start)
		if u.Limit < sizing.LeastHeld {
			return false
		}
		excess := u.Objects + u.Gaps + int64(bytes) - u.Capacity
		fatal := excess+u.Free > unseenBytes && !l.pausing.Load()
		collected := l.collections.Load() > collections
		tight := excess > 0 && int64(bytes) >= u.Limit/largeShare
		if !fatal && (!tight || collected || waited >= shortWait) {
			return false
		}
		if waited >= longWait {
			l.pausing.Store(true)
			time.AfterFunc(vainPause, func() { l.pausing.Store(false) })
			return false
		}
		l.startCollection()
		time.Sleep(waitStep)
		return true
	}
}

// startCollection starts a collection, unless one is under way.
func (l *largeBuffers) startCollection() {
	if underWay := l.collecting.Swap(true); underWay {
		return
	}
	go func() {
		l.collect()
		l.collections.Add(1)
		l.collecting.Store(false)
	}()
}
