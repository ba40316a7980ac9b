package reserve

import "time"

// gaps follows the free places between the objects of the heap. Only objects of the same size fit there, so the places that
// stay empty from one collection to the next are lost memory. They first call for a defragmentation. Those that it cannot
// close count like data, so that the member refuses writes or evicts before the system kills it.
// The gaps of a search index are an example.
type gaps struct {
	suspect int64         // those that the last defragmentation could not close
	stuck   int64         // those that the one before it could not close either, or the fewest since
	retryAt time.Duration // for the stuck ones
	pending bool          // a defragmentation is due or running
}

// The divisors of --max-memory.
const (
	usualGapsShare = 32 // any heap has so many gaps
	tightShare     = 4  // with less free memory, all further gaps are worth a defragmentation
)

const (
	// With more free memory, the gaps must have so many bytes, and that share of the live heap.
	roomyGaps, roomyGapsShare = 32 << 20, 4
	// The next attempt on stuck gaps waits for so many times the duration of the last one, and at least for leastRest.
	restFactor, leastRest = 20, 30 * time.Second
)

// measure takes the lasting gaps at a collection, and returns whether a defragmentation must begin.
func (g *gaps) measure(now time.Duration, limit, lasting, live, free int64) (begin bool) {
	g.stuck = min(g.stuck, lasting)
	g.suspect = min(g.suspect, lasting)
	worthwhile := limit / usualGapsShare
	if free >= limit/tightShare {
		worthwhile = max(roomyGaps, live/roomyGapsShare)
	}
	if now < g.retryAt {
		worthwhile += g.stuck
	}
	begin = !g.pending && lasting > worthwhile
	g.pending = g.pending || begin
	return begin
}

// counted returns the bytes that the data must do without.
func (g *gaps) counted(limit int64) int64 { return max(g.stuck-limit/usualGapsShare, 0) }

// Fragmented announces that the heap needs a defragmentation. The receiver must answer with [Reserve.Defragmented].
func (r *Reserve) Fragmented() <-chan struct{} { return r.fragmented }

// DefragTime is the time that defragmentations have taken, with their pauses.
type DefragTime struct {
	Running        bool
	Current, Total time.Duration
}

// Defragmenting reports the start of a defragmentation.
func (r *Reserve) Defragmenting(begun time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.defragBegun = begun
}

// DefragTime returns the times for INFO.
func (r *Reserve) DefragTime(now time.Time) DefragTime {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.defragBegun.IsZero() {
		return DefragTime{Total: r.defragTotal}
	}
	current := now.Sub(r.defragBegun)
	return DefragTime{Running: true, Current: current, Total: r.defragTotal + current}
}

// Defragmented reports the end of a defragmentation, with the bytes of the gaps that it could not close. One such report
// proves nothing, because the values may have changed while it counted them.
func (r *Reserve) Defragmented(left int64, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.defragBegun = time.Time{}
	r.defragTotal += took
	r.gaps = gaps{suspect: left, stuck: min(r.gaps.suspect, left), retryAt: r.lookAt + max(restFactor*took, leastRest)}
}
