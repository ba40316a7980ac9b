package lowdisk

import "iter"

// A write can change keys for ever and free nothing: it rotates a list, moves a job back, or delivers a pending entry again. Workers
// send the same commands, so no list of them helps. A write is waste unless it does something that cannot go round in a circle:
//
//  1. It *shrinks*: the largest key whose size it changes ends up smaller, as in a move from the longer list to the shorter one.
//  2. It *ends* the way of some bytes: it removes them, or moves them to keys that have never passed any on, such as a list of done jobs.
//  3. It moves bytes that are not worn yet (trails.go), or delivers new entries of a stream.
//
// A write makes *progress* if it takes fresh bytes from a queue, ends the way of a job, or acknowledges entries of a stream.
// Progress gives waste back: see debts.go.

// MaxKeys is the number of keys of a write that count when progress gives waste back.
const MaxKeys = 64

// Key is the hash of a key and its database.
type Key uint32

// Change is what a write has done to one key.
type Change struct {
	Key           Key
	Before, After int64 // the bytes of its value, plus one; 0: the key is absent
	IsQueue       bool  // a list, set, sorted set or stream
	IsStream      bool
	EndsSooner    bool // its deadline has come much closer, which counts like a smaller size
}

// Write is a logged command or transaction that has changed keys.
type Write struct {
	Bytes   int // in the log
	Changes iter.Seq[Change]

	Delivers     bool // it has given new entries to a consumer group
	Acknowledges bool // it has removed pending entries
	Rewinds      bool // it has moved the position of a consumer group, or has made entries pending by force
}

// flow sums up where the bytes of a write come from, and where they go.
type flow struct {
	shrunk, grown int64 // the largest size that a key has left behind, and that one has reached

	takes      bool // from some key
	takesJobs  bool // from a queue other than a stream, whose size also changes with its pending entries
	takesFresh bool // from a queue
	wear       int  // the highest of what it takes
	mayReturn  bool // a key that grows is new, or passes its bytes on
}

func (f flow) shrinks() bool { return f.shrunk > f.grown }

func (f flow) endsJob() bool { return f.takesJobs && !f.mayReturn }

// arrivingWear returns the wear of the bytes that a key gains.
func (f flow) arrivingWear(c Change) int {
	switch {
	case f.takes:
		return f.wear + 1
	case c.IsStream: // a claim can add pending entries again and again
		return worn
	default:
		return 0
	}
}

// flowOf returns the flow of a write that is not recorded yet.
func (ds *Debts) flowOf(changes iter.Seq[Change]) (f flow) {
	for c := range changes {
		past := ds.trails[c.Key]
		if c.After < c.Before {
			wear, someFresh := past.take(c.Before - c.After)
			f.wear = max(f.wear, wear)
			f.takes = true
			f.takesJobs = f.takesJobs || c.IsQueue && !c.IsStream
			f.takesFresh = f.takesFresh || c.IsQueue && someFresh
		}
		switch {
		case c.After < c.Before || c.EndsSooner:
			f.shrunk = max(f.shrunk, c.Before)
		case c.After > c.Before:
			f.grown = max(f.grown, c.After)
			f.mayReturn = f.mayReturn || c.Before == 0 || past.relays
		}
	}
	return f
}

// Drains reports whether a write with some changes shrinks, or ends the way of a job. Even a spent source may do that.
func (ds *Debts) Drains(changes iter.Seq[Change]) bool {
	f := ds.flowOf(changes)
	return f.shrinks() || f.endsJob()
}

// record updates the past of a key, and returns it.
func (ds *Debts) record(c Change, f flow, rewinds bool) trail {
	past := ds.trails[c.Key]
	switch {
	case c.After < c.Before:
		past.take(c.Before - c.After)
		past.relays = past.relays || f.grown > 0
	case c.After > c.Before:
		past.put(c.After-c.Before, f.arrivingWear(c))
		past.relays = past.relays || c.Before == 0 && f.wear >= worn
	}
	if rewinds && c.IsStream {
		past.rewinds++
	}
	ds.trails.store(c, past)
	return past
}

// Use is what a write is good for.
type Use uint8

// The uses.
const (
	Helps  Use = iota
	Moves      // bytes that are not worn yet; that is waste only from a source that has been spent before
	Wastes     // it frees nothing
)

// Follow records a logged write, gives waste back for its progress, and returns its use.
func (ds *Debts) Follow(w Write) Use {
	f := ds.flowOf(w.Changes)
	changesFreshStream := false
	keys := make([]Key, 0, MaxKeys)
	for c := range w.Changes {
		if len(keys) < MaxKeys {
			keys = append(keys, c.Key)
		}
		past := ds.record(c, f, w.Rewinds)
		changesFreshStream = changesFreshStream || c.IsStream && !past.isReplayed()
	}
	progresses := f.takesFresh || f.endsJob() || changesFreshStream && w.Acknowledges
	if progresses {
		ds.repay(keys, w.Bytes)
	}
	switch {
	case len(keys) == 0 || progresses || f.shrinks() || changesFreshStream && w.Delivers:
		return Helps
	case f.takes && f.wear < worn:
		return Moves
	default:
		return Wastes
	}
}
