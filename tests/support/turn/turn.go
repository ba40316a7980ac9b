// Package turn selects the samples of the checks that are too slow to run whole on each change.
//
// A fixed sample leaves the same cases out for ever. So the variable TURN has a number, which CI derives from the commit, and
// any n consecutive numbers together take each case of a sample of one in n. Without TURN, or with TURN=all, everything runs.
package turn

import (
	"fmt"
	"hash/fnv"
	"os"
	"strconv"
)

// Number returns the present turn. The result is false if everything runs.
//
// Call it within a test. The cache of go test does not see a variable that is read earlier.
func Number() (uint64, bool) {
	text := os.Getenv("TURN")
	if text == "" || text == "all" {
		return 0, false
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		panic(fmt.Sprintf("TURN=%q: give a whole number, or all", text))
	}
	return n, true
}

// Takes reports whether the named case belongs to this turn's sample of about one in n. Other cases do not affect the answer.
func Takes(name string, n int) bool {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return TakesIndex(int(h.Sum32()>>8), n)
}

// TakesIndex reports whether the case at an index of a list belongs to this turn's sample, which has every nth case.
func TakesIndex(index, n int) bool {
	number, sampled := Number()
	return !sampled || (uint64(index)+number)%uint64(n) == 0
}
