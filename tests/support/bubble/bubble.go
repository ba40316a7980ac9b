// Package bubble runs one test in both tiers.
//
//	func TestFailover(t *testing.T) {
//		t.Parallel()
//		bubble.Test(t, func(t *testing.T) {
//			g := inproc.Start(t, 3)
//			...
//		})
//	}
//
// By default the body runs in a bubble of testing/synctest, on its own network in memory. The clock advances only
// when all goroutines wait, so no timeout of a server fires because the machine is busy. Files are real, and
// take no time. With the build tag e2e, the same body runs in real time on real sockets.
//
// In a bubble:
//
//   - Open sockets through internal/sys/sockets.
//   - Every goroutine must end with the test.
//   - Call t.Parallel and t.Run outside. [Case] names a part of a test within.
//   - The clock stands still while a goroutine computes, or waits for a mutex. A test that hangs has a loop
//     that never waits, or holds a mutex while it waits for the network.
package bubble

import (
	"os"
	"regexp"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble/memnet"
)

// networks has the *memnet.Network of each running bubble, by its id.
var networks sync.Map

func init() {
	if Real {
		return
	}
	sockets.Current = func() sockets.Network {
		if n, ok := networks.Load(id()); ok {
			return n.(sockets.Network)
		}
		return sockets.Kernel{}
	}
}

var idPattern = regexp.MustCompile(`synctest bubble \d+`)

// id identifies the bubble of the calling goroutine, and is empty outside of one. Go tells it only in the first
// line of a stack trace.
func id() string {
	var trace [128]byte
	n := runtime.Stack(trace[:], false)
	return string(idPattern.Find(trace[:n]))
}

// Test runs the body of a test: in a bubble by default, and directly with the build tag e2e.
func Test(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	if Real {
		body(t)
		return
	}
	// The clock of a bubble begins in 2000, but files and certificates have today's date.
	start := time.Now().Truncate(time.Second)
	var own string
	defer func() { networks.Delete(own) }()
	synctest.Test(t, func(t *testing.T) {
		own = id()
		if own == "" {
			t.Fatalf("a stack trace of %s does not name its bubble: adapt idPattern in tests/support/bubble", runtime.Version())
		}
		networks.Store(own, new(memnet.Network))
		time.Sleep(time.Until(start))
		// The clock stops after the last cleanup. Before that, the news of closed connections must arrive, also through proxies.
		t.Cleanup(func() { time.Sleep(8 * memnet.Latency) })
		body(t)
	})
}

// Parallel is t.Parallel for a test that must run alone in real time, because it keeps a CPU busy or needs quick answers.
func Parallel(t *testing.T) {
	t.Helper()
	if !Real {
		t.Parallel()
	}
}

// Run runs a subtest in a bubble of its own.
func Run(t *testing.T, name string, body func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, body) })
}

// Case is t.Run within [Test], for cases that share their servers. A bubble has no subtests, so there the
// first case that fails ends the test, and cleanups wait for that end.
func Case(t *testing.T, name string, body func(t *testing.T)) {
	t.Helper()
	if Real {
		t.Run(name, body)
		return
	}
	defer func() {
		if t.Failed() {
			t.Fatalf("in the case %q", name)
		}
	}()
	body(t)
}

// Deliver lets the bytes and closes that are under way arrive. On real sockets of one machine they already have.
func Deliver() {
	if !Real {
		time.Sleep(memnet.Latency)
		synctest.Wait()
	}
}

// Require fails a test of the default tier that runs in real time. Benchmarks may.
func Require(tb testing.TB) {
	tb.Helper()
	if _, test := tb.(*testing.T); test && !Real && !sockets.Virtual() {
		tb.Fatal("this test would wait for real timers: put it into bubble.Test, or give it the build tag e2e")
	}
}

// RenameSocket gives a unix socket another path. Open connections stay.
func RenameSocket(from, to string) error {
	if n, ok := sockets.Current().(*memnet.Network); ok {
		return n.Rename(from, to)
	}
	return os.Rename(from, to)
}
