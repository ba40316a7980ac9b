package sidecar

import "time"

// The monotonic clock stands still while the machine is suspended, but the sessions in the group age meanwhile. The wall clock reveals
// such a time, but may also be set to anything. So the proxy's time always advances with the monotonic clock, and only adds the leaps
// forward of the wall clock. A false leap looks like a pause of the process, which the core survives.

// leastLeap tells a leap from the difference between two readings.
const leastLeap = time.Second

// clock is the time of the core.
type clock struct {
	lead    time.Duration // of the wall clock over the monotonic one, at the last reading
	skipped time.Duration // the sum of all leaps forward
}

// read takes the time since the start by both clocks, and returns that for the core.
func (c *clock) read(monotonic, wall time.Duration) time.Duration {
	lead := wall - monotonic
	if leap := lead - c.lead; leap >= leastLeap {
		c.skipped += leap
	}
	c.lead = lead
	return monotonic + c.skipped
}
