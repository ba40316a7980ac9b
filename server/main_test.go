package server_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

// A test that keeps a processor busy is not parallel, because it would delay the nodes of
// all other tests.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "10") // most tests wait for timers; the command line overrides it
	goleak.VerifyTestMain(m)
}
