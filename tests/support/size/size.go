// Package size selects the size of the tests that compute. By default they are small: few seeds, and
// a sample of each sweep. The variable TEST_SIZE=full selects the full sizes, as make soak does.
// Only these check bounds on CPU time, which need a quiet machine.
package size

import (
	"fmt"
	"os"
)

// Full reports whether the tests run at their full sizes.
//
// Call it within a test. The cache of go test does not see a variable that is read earlier.
func Full() bool {
	switch text := os.Getenv("TEST_SIZE"); text {
	case "", "small":
		return false
	case "full":
		return true
	default:
		panic(fmt.Sprintf("TEST_SIZE=%q: give small or full", text))
	}
}

// Pick returns the value for the selected size.
func Pick[T any](small, full T) T {
	if Full() {
		return full
	}
	return small
}
