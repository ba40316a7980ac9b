package collector

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const mebibyte = 1 << 20

// fakeHeap returns the buffers of a heap of 450 MiB. It has some MiB of objects at first, and others after each collection.
func fakeHeap(collectionTime time.Duration, objects ...int64) *largeBuffers {
	l := &largeBuffers{collect: func() { time.Sleep(collectionTime) }, anonymous: func() int64 { return 0 }}
	l.usage = func() Usage {
		present := objects[min(int(l.collections.Load()), len(objects)-1)]
		return Usage{Limit: 512 * mebibyte, Capacity: 450 * mebibyte, Objects: present * mebibyte}
	}
	return l
}

// timeToAllocate returns how long a buffer of some MiB waits.
func timeToAllocate(l *largeBuffers, size int) time.Duration {
	start, wait := time.Now(), l.begin(size*mebibyte)
	for slept := true; slept; {
		slept = wait()
	}
	defer time.Sleep(2 * maxWait) // the last collection ends
	return time.Since(start)
}

func TestALargeBufferWaitsForRoom(t *testing.T) {
	const quick, slow = waitStep - 1, 100*waitStep - 1
	for name, c := range map[string]struct {
		buffer         int
		collectionTime time.Duration
		objects        []int64
		wait           time.Duration
	}{
		"it fits":                      {30, quick, []int64{420}, 0},
		"garbage is in its way":        {30, quick, []int64{480, 410}, waitStep},
		"the program gives way":        {30, quick, []int64{440}, 0},
		"a reply leaves":               {30, quick, []int64{480, 480, 480, 440}, 3 * waitStep},
		"the collections are too slow": {30, 3 * slow, []int64{480}, maxWait},
		"a slow collection is needed":  {30, slow, []int64{480, 410}, 100 * waitStep},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				require.Equal(t, c.wait, timeToAllocate(fakeHeap(c.collectionTime, c.objects...), c.buffer))
			})
		})
	}
}

func TestAHeapThatStaysTooFullSeldomWaitsLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := fakeHeap(waitStep-1, 480)
		require.Equal(t, sendTime, timeToAllocate(l, 30))
		require.Equal(t, waitStep, timeToAllocate(l, 30))
		time.Sleep(vainPause)
		require.Equal(t, sendTime, timeToAllocate(l, 30))
	})
}

func TestABufferBeyondTheLimitAlwaysWaitsForAWholeCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := fakeHeap(waitStep-1, 480)
		l.anonymous = func() int64 { return 482 * mebibyte }
		require.Equal(t, sendTime, timeToAllocate(l, 30))
		require.Equal(t, waitStep, timeToAllocate(l, 30))
		require.Equal(t, 2*waitStep, timeToAllocate(l, 31))
	})
}

func TestUntouchedMemoryDelaysNoBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := fakeHeap(waitStep-1, 480)
		l.anonymous = func() int64 { return 470 * mebibyte }
		require.Zero(t, timeToAllocate(l, 30))
		require.Equal(t, sendTime, timeToAllocate(l, 31))
	})
}
