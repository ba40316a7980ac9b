package inproc

import "time"

// BackOff wraps the condition of require.Eventually, so that a long wait checks it less often. In virtual time the
// checks are most of the cost of a wait. The condition must stay true once it holds, because it is noticed up to 20 ms later.
func BackOff(holds func() bool) func() bool {
	const longest = 20 * time.Millisecond
	begun := time.Now()
	return func() bool {
		if holds() {
			return true
		}
		time.Sleep(min((time.Since(begun) / 16).Truncate(time.Millisecond), longest))
		return false
	}
}
