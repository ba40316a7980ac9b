package server_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

// parallelTests is high, because most tests wait for timers. The command line overrides it.
var parallelTests = "10"

// A test that keeps a processor busy is not parallel, because it would delay the nodes of
// all other tests. Neither is one that needs an answer within a fraction of a second.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", parallelTests)
	goleak.VerifyTestMain(m)
}
