package exec

import (
	"math/rand/v2"

	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
)

// draws counts the sources of random numbers that commands have taken.
type draws struct {
	stamp     audience.Stamp // of the present command, which may have a seed
	seeded    uint64         // from that seed
	ofQueries uint64
}

// NextSource returns a new source of random numbers for the present command. In the log it follows from the log alone.
func (e *Executor) NextSource(c *command.Call) rand.PCG {
	drawn := &e.draws.ofQueries
	if c.Logged {
		if seed, seeded := e.draws.stamp.Seed(); seeded {
			e.draws.seeded++
			return *rand.NewPCG(seed, e.draws.seeded)
		}
		drawn = &e.DrawnInBatch
	}
	*drawn++
	return *rand.NewPCG(uint64(c.Now)^c.Space.Slot<<32, *drawn)
}

// NextSeed returns a seed for a read on a view.
func (e *Executor) NextSeed() uint64 {
	e.draws.ofQueries++
	return e.draws.ofQueries
}
