// Package nonsense sends random, truncated and oversized commands to a running
// group of three processes, over thousands of connections. Afterwards it checks
// for damage. The keys that only the test itself writes must be unchanged and
// writable, and the members must agree. No process may have ended, and memory
// and goroutines must be back to normal.
//
// The seed (-nonsense.seed) determines the commands. The reactions of the
// processes also depend on timing.
package nonsense

import (
	"flag"
	"os"
	"testing"
	"time"

	"diskv/tests/process"
)

var (
	duration = flag.Duration("nonsense.duration", 6*time.Second, "how long nonsense is sent")
	seed     = flag.Uint64("nonsense.seed", 1, "what nonsense is sent")
)

// binary is the path of the tested diskvd.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(process.WithBinary(func(built string) int {
		binary = built
		return m.Run()
	}))
}
