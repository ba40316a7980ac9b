package server_test

import (
	"flag"
	"net/http"
	"testing"

	"go.uber.org/goleak"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// parallelTests is high, because most tests wait for timers or for fsync. The command line overrides it.
var parallelTests = "10"

// A test that measures the heap of the process is not parallel.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", parallelTests)
	http.DefaultTransport = &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true}
	bubble.SaveCPU()
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("runtime.runFinalizers")) // the runtime may still be closing value files
}
