// Package movewait limits the time for which one pipeline waits for moving shards.
//
// Large shards move one after the other. A pipeline that waited anew for each would outlast its client's read timeout, and the
// client might then repeat writes that have run. So its long waits share [verdict.MoveWait]. Short ones are free: a bulk
// load meets every batch of a resharding, and must not fail for that.
package movewait

import (
	"time"

	"diskv/internal/redis/verdict"
)

// Short is the wait that each command gets in any case.
const Short = time.Second

// Budget has the long waits of a pipeline. The zero value has none, and so has a nil pointer for Left.
type Budget struct {
	spent time.Duration
	last  time.Time // the end of the latest one
}

// Left returns the time for which a command may wait that has begun to wait at some moment.
func (b *Budget) Left(begun time.Time) time.Duration {
	if b == nil {
		return verdict.MoveWait
	}
	return max(verdict.MoveWait-b.spentAt(begun), Short)
}

// Spend records a wait that ends now.
func (b *Budget) Spend(begun time.Time) {
	if waited := time.Since(begun); waited >= Short {
		*b = Budget{spent: b.spentAt(begun) + waited, last: time.Now()}
	}
}

// spentAt forgets old waits, because the pipeline of a busy connection may never end.
func (b *Budget) spentAt(moment time.Time) time.Duration {
	if moment.Sub(b.last) > verdict.MoveWait {
		return 0
	}
	return b.spent
}

// Reset begins a new pipeline.
func (b *Budget) Reset() { b.spent = 0 }
