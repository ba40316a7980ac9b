package replay

import (
	"flag"
	"os"
	"testing"

	"diskv/tests/process"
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
