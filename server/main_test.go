package server_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "10") // most tests wait for timers; the command line overrides it
	goleak.VerifyTestMain(m)
}
