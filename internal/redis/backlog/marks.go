package backlog

import (
	"math/bits"

	"diskv/internal/redis/rdb"
)

// All replicas get the same bytes, and one that cannot execute a command would skip it, or end. So the backlog
// remembers the last use of each feature that some servers lack, and their links stop before it.

// Use is the use of a feature by some commands.
type Use struct {
	Feature rdb.Features
	// By names the key or the library.
	By  string
	end int64
}

// Mark announces a use within the next n bytes.
func (b *Backlog) Mark(u Use, n int64) {
	u.end = b.end + n
	b.uses[bits.TrailingZeros16(uint16(u.Feature))] = u
}

// UseAfter returns the last use of one of some features, if it follows an offset of the backlog.
func (b *Backlog) UseAfter(features rdb.Features, offset int64) (_ Use, found bool) {
	for i := range b.uses {
		if u := &b.uses[i]; u.Feature&features != 0 && u.end > offset {
			return *u, true
		}
	}
	return Use{}, false
}
