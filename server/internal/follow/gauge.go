package follow

import (
	"slices"

	"diskv/kv"
)

// gauge measures the memory of a full copy as the group will count it.
type gauge struct{ *kv.Gauge }

// newGauge returns a gauge for which every deadline lies ahead.
func newGauge() gauge { return gauge{kv.NewGauge(1)} }

// A bound adds these shares of the memory, and of the guessed part.
const marginShare, guessedMarginShare = 1024, 32

// creating has the commands of a copy that need no earlier one.
var creating = []string{"MSET", "SET", "RESTORE", "APPEND", "HSET", "RPUSH", "SADD", "ZADD", "XADD"}

func (g gauge) add(db int, args [][]byte) {
	if g.Add(db, args, slices.Contains(creating, string(args[0]))) != nil { // the group may have wider limits
		for _, arg := range args {
			g.Memory += int64(len(arg))
			g.Guessed += int64(len(arg))
		}
	}
}

// bound returns the bytes that count toward the data limit, and those that stay in value files. The margin is
// narrow, because a source of the same size is often nearly full.
func (g gauge) bound(valuesOnDisk bool) (resident, spared int64) {
	if valuesOnDisk {
		spared = g.Sparable
	}
	resident = g.Memory - spared
	return resident + resident/marginShare + g.Guessed/guessedMarginShare, spared
}
