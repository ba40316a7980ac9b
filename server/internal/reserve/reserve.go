// Package reserve measures the memory that the data of a member leaves free.
//
// Replies, incomplete commands and messages need memory for a moment. So do the old values that a snapshot, a backup,
// a full copy or a long read keeps alive. These users rarely meet, so a share for each would leave most of a
// machine idle. They draw on one reserve instead, in three ways.
//
// Memory that its user can count comes from a [mempool.Pool], which the reserve sizes.
//
// A cache that can shrink at once, like that of compiled scripts, borrows what the pool has left: see [Reserve.Lendable].
//
// Nobody can count old values exactly, but the collector can. So their users only open a [Hold], and the reserve
// looks at the heap after each collection. When little is free, it is pressed: snapshots run at full speed, and writes slow
// down. When almost nothing is free, it ends the oldest hold. A logged command never asks. It takes its
// working memory, and the holds make room.
package reserve

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/sys/collector"
	"diskv/server/internal/mempool"
)

// The divisors of --max-memory.
const (
	pressedShare   = 10 // with less free memory, the reserve is pressed
	exhaustedShare = 25 // with less, it ends a hold
	growthShare    = 64 // the growth of the heap from which a hold may be its cause
)

const (
	// interval is the least time between two looks at the heap.
	interval = 5 * time.Millisecond
	// leastGrowth bounds the growth of growthShare from below.
	leastGrowth = 8 << 20
	// snapshotSpeed is a cautious guess of the bytes that a snapshot writes in a second, at full speed.
	snapshotSpeed = 100 << 20
	// leastWriteRate is the bytes a second that writes get in any case.
	leastWriteRate = 2 << 20
	// savePatience is the time for which a hold slows the writes after its last progress.
	savePatience = 10 * time.Second
	// recheckDelay is the time after which a lower data limit is measured again. One large command can mislead several collections,
	// and refused writes leave no garbage that would cause the next one.
	recheckDelay = 250 * time.Millisecond
)

// Facts describe a member.
type Facts struct {
	Data     int64 // logical size of the state in this process
	OnDisk   int64 // the rest of its size, with values-on-disk
	Resident int64 // the part of both that counts toward the data limit
	Partial  int64 // the received part of the shards that arrive now
	Borrowed int64 // the used part of [Reserve.Lendable]
	Saving   bool  // it writes a snapshot
	Working  bool  // a long command has paused, with its working memory
	Loading  bool  // it builds a state that Data does not count yet
}

// Reserve is the free memory of one member. Only the event loop calls Update, WriteRate, Lendable, DataRoom and ValueRoom. Any goroutine may
// call the other methods.
type Reserve struct {
	limit      int64
	gauge      collector.Gauge // nil: the heap belongs to another program
	pressed    atomic.Bool
	pool       *mempool.Pool
	fragmented chan struct{} // capacity 1

	mu     sync.Mutex
	holds  []*Hold // the oldest first
	excess int64   // of the live heap over the data, at the last collection
	freed  bool    // a hold has ended that the last collection has counted
	gaps   gaps

	defragBegun time.Time // zero: none runs
	defragTotal time.Duration

	// Used by the loop only.
	facts       Facts
	lookAt      time.Duration
	recheckAt   time.Duration // 0: never
	collections uint64
	fewestGaps  int64 // since the last collection; the heap can use the others
	free        int64 // at the last collection
	blurred     bool  // a snapshot, a long command, a cache or large replies have had memory since the last collection, which nobody can count exactly
	holdSaves   bool  // see [Hold.Saved]
	defragments bool  // a copy of gaps.pending
	heapRoom    int64 // the largest Data that the last collection would not have found pressed; 0: not known
	unpressed   int64 // the largest Borrowed that the last collection would not have found pressed
	fit         fit
	spare       spare
}

// New returns the reserve of a member with a --max-memory. Without a gauge it goes by the size of the data.
func New(limit int64, gauge collector.Gauge) *Reserve {
	r := &Reserve{limit: limit, gauge: gauge, fewestGaps: math.MaxInt64, unpressed: math.MaxInt64, fragmented: make(chan struct{}, 1)}
	r.spare = newSpare(limit)
	free, _ := r.spare.beside(0)
	r.pool = mempool.New(limit, free)
	return r
}

// Pool returns the memory for clients.
func (r *Reserve) Pool() *mempool.Pool { return r.pool }

// Hold stands for old values that one reader keeps in memory.
type Hold struct {
	reserve *Reserve
	end     func()
	least   int64 // the lowest excess in its time
	counted bool  // a collection has ended in its time

	advanced    atomic.Bool   // see [Hold.Saved]
	savingUntil time.Duration // used by the loop only
}

// Hold opens a hold, which lasts until [Hold.Release]. The event loop calls end if the reader must let go. That must not block.
func (r *Reserve) Hold(end func()) *Hold {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &Hold{reserve: r, end: end, least: r.excess}
	r.holds = append(r.holds, h)
	return h
}

// Saved reports the progress of a reader that the group cannot do without. While that recurs, the writes slow down for
// it as for a snapshot.
func (h *Hold) Saved() { h.advanced.Store(true) }

// Release reports that the reader has let go. It may be repeated, and h may be nil.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	r := h.reserve
	r.mu.Lock()
	defer r.mu.Unlock()
	r.holds = slices.DeleteFunc(r.holds, func(other *Hold) bool { return other == h })
	r.freed, h.counted = r.freed || h.counted, false
}

// Pressed reports whether all who keep old values should finish at full speed.
func (r *Reserve) Pressed() bool { return r.pressed.Load() }

// WriteRate returns the bytes a second that writes may store, or 0 for no limit. At that rate the free memory lasts for a
// whole snapshot or defragmentation. Readers slow the writes only through [Hold.Saved], because they may stall for ever.
func (r *Reserve) WriteRate() int64 {
	if !r.facts.Saving && !r.holdSaves && !r.defragments || !r.Pressed() {
		return 0
	}
	saved := r.facts.Data
	if r.holdSaves { // unlike a snapshot, its reader needs whole values
		saved += r.facts.OnDisk
	}
	return max(r.free/max(saved/snapshotSpeed, 1), leastWriteRate)
}

// DataRoom returns the largest state that the heap has room for, or 0 if that is unknown.
func (r *Reserve) DataRoom() int64 { return r.fit.room }

// ValueRoom returns the memory for keys and cached values in a member with values-on-disk and some data limit. The
// cache gives way to heavy data and to old values, before any hold must end. The result follows from the memory beside the
// data, so a smaller cache does not lower it again.
func (r *Reserve) ValueRoom(room int64) int64 {
	return min(room, max(cmp.Or(r.heapRoom, room), room/2))
}

// Lendable returns the bytes that a cache may borrow until the next Update. They lower neither the limits of the pool nor that of
// the data, because the cache gives way to both, and to old values.
func (r *Reserve) Lendable() int64 { return max(min(r.pool.Unclaimed(), r.unpressed), 0) }

// Due reports whether it is time for the next Update.
func (r *Reserve) Due(now time.Duration) bool { return now >= r.lookAt }

// Update sizes the pool, and acts on the last collection.
func (r *Reserve) Update(now time.Duration, f Facts) {
	r.mu.Lock()
	r.freed = r.freed || r.facts.Saving && !f.Saving
	r.lookAt = now + interval
	r.facts = f
	inexact := max(f.Borrowed, r.pool.Used(mempool.Replies)/2)
	r.blurred = r.blurred || f.Saving || f.Loading || f.Working || inexact > r.limit/growthShare
	var ended []*Hold
	if r.gauge != nil {
		ended = r.watchHeap(now)
	}
	r.pool.Resize(r.spare.beside(f.Data))
	r.defragments = r.gaps.pending
	r.holdSaves = false
	for _, h := range r.holds {
		if h.advanced.Swap(false) {
			h.savingUntil = now + savePatience
		}
		r.holdSaves = r.holdSaves || now < h.savingUntil
	}
	r.mu.Unlock()
	for _, h := range ended {
		h.end()
	}
}

// watchHeap returns the holds that must end.
func (r *Reserve) watchHeap(now time.Duration) (ended []*Hold) {
	u := r.gauge.Usage()
	r.fewestGaps = min(r.fewestGaps, u.Gaps)
	if u.Collections != r.collections {
		r.collections, r.excess = u.Collections, u.Live-r.facts.Data-r.facts.Borrowed
		r.free = u.Capacity - u.Live - r.fewestGaps
		if r.gaps.measure(now, r.limit, r.fewestGaps, u.Live, r.free) {
			select {
			case r.fragmented <- struct{}{}:
			default:
			}
		}
		r.fewestGaps = math.MaxInt64
		r.pressed.Store(r.free < r.limit/pressedShare)
		r.unpressed = r.facts.Borrowed + r.free - r.limit/pressedShare
		if u.Limit == r.limit && !r.facts.Loading { // otherwise the heap has more than this state
			held := r.blurred || len(r.holds) > 0 && r.holds[0].counted
			capacity := u.Capacity - r.gaps.counted(r.limit)
			before, own := r.fit.room, u.Live-r.pool.Total()-r.facts.Borrowed
			r.fit.measure(r.limit, r.facts, own, capacity, held)
			r.spare.measure(capacity-own+r.facts.Data, held)
			if r.fit.room != 0 && r.fit.room < before {
				r.recheckAt = now + recheckDelay
			}
			r.heapRoom = max(capacity-r.excess-r.limit/pressedShare, 1)
		}
		r.blurred = false
		ended = r.takeHolds()
	}
	recheck := r.recheckAt != 0 && now >= r.recheckAt
	if recheck {
		r.recheckAt = 0
	}
	if recheck || r.freed && r.Pressed() { // an idle member would stay pressed
		r.gauge.Collect()
	}
	r.freed = false
	return ended
}

// takeHolds removes the oldest hold if the reserve is exhausted, and all if the heap has passed its limit. It spares
// those in whose time the heap has not grown. Otherwise a member that is full of data could never give a backup.
func (r *Reserve) takeHolds() (ended []*Hold) {
	r.holds = slices.DeleteFunc(r.holds, func(h *Hold) bool {
		h.least, h.counted = min(h.least, r.excess), true
		short := r.free < 0 || r.free < r.limit/exhaustedShare && len(ended) == 0
		if !short || r.excess-h.least < max(r.limit/growthShare, leastGrowth) {
			return false
		}
		ended = append(ended, h)
		return true
	})
	return ended
}
