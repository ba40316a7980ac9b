package lowdisk

import "iter"

// A write can change keys for ever and free nothing: it rotates a list, moves a job back, or delivers a pending entry again. Workers
// send the same commands, so no list of them helps. Two measures do, because neither can go round in a circle:
//
//  1. A write *shrinks* if the largest key whose size it changes ends up smaller. So a move from the longer list to the shorter one does,
//     and the move back does not. Each circle has a write that does not shrink.
//  2. A write makes *progress* if it leaves a queue smaller than it has been since the disk became low, or acknowledges entries of a stream.
//
// A write that does neither is waste, and progress gives that waste back: see debts.go.

const (
	// maxQueues bounds the table of queues. All further ones count as one.
	maxQueues = 4096
	// MaxKeys is the number of keys of a write that count when progress gives waste back.
	MaxKeys = 64
)

// Key is the hash of a key and its database.
type Key uint32

// Change is what a write has done to one key.
type Change struct {
	Key           Key
	Before, After int64 // bytes; 0: the key is absent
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

// Shrinks reports whether a write with some changes shrinks.
func Shrinks(changes iter.Seq[Change]) bool {
	var shrunk, grown int64 // the largest size that a key has left behind, and that one has reached
	for c := range changes {
		switch {
		case c.After < c.Before || c.EndsSooner:
			shrunk = max(shrunk, c.Before)
		case c.After > c.Before:
			grown = max(grown, c.After)
		}
	}
	return shrunk > grown
}

// queue is the past of a queue. The table omits the zero value, so a queue that only drains takes no memory.
type queue struct {
	refilled int64 // bytes above its least size
	rewinds  int
}

// isReplayed reports whether the deliveries and acknowledgements of a stream may repeat earlier ones. An operator may rewind it once.
func (q queue) isReplayed() bool { return q.rewinds > 1 }

// queues has the past of all queues.
type queues struct {
	byKey  map[Key]queue
	others queue // those that the table cannot hold
}

// follow records the change of a queue, and returns its new past. isLeast means that it has never been so small.
func (t *queues) follow(c Change, rewinds bool) (q queue, isLeast bool) {
	q, isListed := t.byKey[c.Key]
	isOther := !isListed && (len(t.byKey) >= maxQueues || t.others != queue{})
	if isOther {
		q = t.others
	}
	q.refilled += c.After - c.Before
	isLeast = q.refilled < 0
	q.refilled = max(q.refilled, 0)
	if rewinds && c.IsStream {
		q.rewinds++
	}
	switch {
	case isOther:
		t.others = q
	case q == queue{}:
		delete(t.byKey, c.Key)
	case t.byKey == nil:
		t.byKey = map[Key]queue{c.Key: q}
	default:
		t.byKey[c.Key] = q
	}
	return q, isLeast
}

// Follow records a logged write, and gives waste back for its progress. It returns whether the write is waste.
func (a *Allowance) Follow(w Write) (isWaste bool) {
	var progresses, delivers bool
	keys := make([]Key, 0, MaxKeys)
	for c := range w.Changes {
		if len(keys) < MaxKeys {
			keys = append(keys, c.Key)
		}
		if !c.IsQueue {
			continue
		}
		q, isLeast := a.queues.follow(c, w.Rewinds)
		isFresh := c.IsStream && !q.isReplayed()
		progresses = progresses || isLeast || isFresh && w.Acknowledges
		delivers = delivers || isFresh && w.Delivers
	}
	if progresses {
		a.repay(keys, w.Bytes)
	}
	return len(keys) > 0 && !progresses && !delivers && !Shrinks(w.Changes)
}
