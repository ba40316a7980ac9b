package collector

import (
	"runtime/debug"
	"sync/atomic"
	"time"

	"diskv/internal/data/piece"
	"diskv/internal/state/sizing"
)

// The runtime never delays an allocation until a collection has ended. A few buffers for large replies, each garbage a moment later,
// therefore take a full member beyond its limit. So a buffer waits for collections, and for the earlier replies that other goroutines are
// sending. All clients wait with it, so it does that only if the kernel could otherwise kill the process.

const (
	waitStep = 5 * time.Millisecond
	maxWait  = 2 * time.Second // a client that does not read gives way within that time
	// vainPause follows a wait without success, as in a member with too much data. Meanwhile a buffer waits for only one collection.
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
		collected := l.collections.Load() > collections
		if collected && l.pausing.Load() || l.usage().survives(int64(bytes)) {
			return false
		}
		if time.Since(start) >= maxWait {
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

// survives reports whether a new buffer would at most displace pages of the program. A tiny limit does not hold anyway.
func (u Usage) survives(bytes int64) bool {
	return u.Limit < sizing.LeastHeld || u.Objects+u.Gaps+u.Free+bytes <= u.Capacity+unseenBytes
}
