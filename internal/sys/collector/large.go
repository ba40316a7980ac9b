package collector

import (
	"runtime/debug"
	"sync/atomic"
	"time"

	"diskv/internal/data/piece"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/host"
)

// The runtime never delays an allocation until a collection has ended. A few buffers for large replies, each garbage a moment later,
// therefore take a full member beyond its limit. So a buffer waits for collections, and for the earlier replies that other goroutines are
// sending. All clients wait with it, so it does that only if the kernel could otherwise kill the process.

const (
	waitStep = 5 * time.Millisecond
	// A wait is in vain after sendTime and two collections, or after maxWait. The command itself may hold the memory.
	sendTime, maxWait = 250 * time.Millisecond, 2 * time.Second
	// margin is the part of the limit for what other goroutines allocate meanwhile.
	margin = 12 << 20
	// vainPause follows a wait without success, as in a member with too much data. Meanwhile a buffer waits only for leastCollections.
	vainPause = 30 * time.Second
)

// largeBuffers delays the allocation of large buffers in a full heap. Any goroutine may use it.
type largeBuffers struct {
	usage     func() Usage
	anonymous func() int64 // see [host.Anonymous]
	collect   func()

	collecting  atomic.Bool
	collections atomic.Int64 // that have ended
	pausing     atomic.Bool  // see vainPause
}

// processBuffers watches the heap of this process. While collections take much CPU time, the runtime returns no memory unasked.
var processBuffers = largeBuffers{usage: func() Usage { return newGauge().Usage() }, anonymous: host.Anonymous, collect: debug.FreeOSMemory}

// begin returns the wait of one buffer.
func (l *largeBuffers) begin(bytes int) piece.Wait {
	start, collections := time.Now(), l.collections.Load()
	return func() bool {
		collected, waited := l.collections.Load()-collections, time.Since(start)
		if l.fits(int64(bytes)) || l.pausing.Load() && collected >= l.leastCollections(int64(bytes)) {
			return false
		}
		if collected >= 2 && waited >= sendTime || waited >= maxWait {
			l.pausing.Store(true)
			time.AfterFunc(vainPause, func() { l.pausing.Store(false) })
			return false
		}
		l.startCollection()
		time.Sleep(waitStep)
		return true
	}
}

// leastCollections returns the collections for which a buffer waits in any case. The first one may have begun while the last
// command still had its buffers. So a buffer that would pass the limit itself, and not only the margin, waits for a second one.
func (l *largeBuffers) leastCollections(bytes int64) int64 {
	if l.anonymous()+bytes > l.usage().Limit {
		return 2
	}
	return 1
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

// fits reports whether a new buffer would at most displace pages of the program. A tiny limit does not hold anyway.
func (l *largeBuffers) fits(bytes int64) bool {
	u := l.usage()
	if u.Limit < sizing.LeastHeld || u.Objects+u.Gaps+u.Free+bytes <= u.Capacity+unseenBytes {
		return true
	}
	taken := l.anonymous() // the runtime also counts the room in buffers that nobody has touched
	return taken > 0 && taken+bytes <= u.Limit-margin
}
