package server_test

import (
	"flag"
	"net/http"
	"testing"

	"go.uber.org/goleak"

	"diskv/internal/sockets"
	"diskv/tests/bubble"
)

// parallelTests applies in real time, where most tests wait for timers. The command line overrides it.
var parallelTests = "10"

// A test that keeps a CPU busy is not parallel, because in real time it would delay the nodes of
// all other tests. Neither is one that needs an answer within a fraction of a second.
func TestMain(m *testing.M) {
	if bubble.Real {
		_ = flag.Set("test.parallel", parallelTests)
	}
	http.DefaultTransport = &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true}
	goleak.VerifyTestMain(m)
}
