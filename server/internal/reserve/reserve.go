// Package reserve shares out the memory that the data of a member leaves free.
//
// Replies, incomplete commands and messages need memory for a moment. So do the old values that a snapshot, a backup,
// a full copy or a long read keeps alive. These users rarely meet, so a share for each would leave most of a
// machine idle. They draw on one reserve instead, in two ways.
//
// Memory that its user can count is an [Account]. Its limit shrinks as the data and the other accounts grow.
//
// A cache that can shrink at once, like that of compiled scripts, borrows what the accounts leave: see [Reserve.Lendable].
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

	"diskv/internal/state/sizing"
	"diskv/internal/sys/collector"
)

// The divisors of --max-memory.
const (
	accountShare   = 8  // the most that one account gets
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
	Loading  bool  // it builds a state that Data does not count yet
}

// Reserve is the free memory of one member. Only the event loop calls Update, WriteRate, Lendable, DataRoom and ValueRoom. Any goroutine may
// call the other methods.
type Reserve struct {
	limit      int64
	gauge      collector.Gauge // nil: the heap belongs to another program
	pressed    atomic.Bool
	spare      atomic.Int64
	maxClients atomic.Int64
	fragmented chan struct{} // capacity 1

	mu       sync.Mutex
	accounts []*Account
	holds    []*Hold // the oldest first
	excess   int64   // of the live heap over the data, at the last collection
	freed    bool    // a hold has ended that the last collection has counted
	gaps     gaps

	defragBegun time.Time // zero: none runs
	defragTotal time.Duration

	// Used by the loop only.
	facts       Facts
	lookAt      time.Duration
	recheckAt   time.Duration // 0: never
	collections uint64
	fewestGaps  int64 // since the last collection; the heap can use the others
	free        int64 // at the last collection
	saved       bool  // a snapshot was written or loaded since the last collection
	holdSaves   bool  // see [Hold.Saved]
	defragments bool  // a copy of gaps.pending
	heapRoom    int64 // the largest Data that the last collection would not have found pressed; 0: not known
	unclaimed   int64 // the part of the accounts' memory that none of them uses
	unpressed   int64 // the largest Borrowed that the last collection would not have found pressed
	fit         fit
}

// New returns the reserve of a member with a --max-memory. Without a gauge it only limits the accounts.
func New(limit int64, gauge collector.Gauge) *Reserve {
	r := &Reserve{limit: limit, gauge: gauge, fewestGaps: math.MaxInt64, unpressed: math.MaxInt64, fragmented: make(chan struct{}, 1)}
	r.setSpare(0)
	return r
}

// Spare returns [sizing.Spare] for the present data.
func (r *Reserve) Spare() int64 { return r.spare.Load() }

// MaxClients returns the number of connections for which the member has memory.
func (r *Reserve) MaxClients() int64 { return r.maxClients.Load() }

// setSpare renews the results of Spare and MaxClients for some bytes of data.
func (r *Reserve) setSpare(data int64) {
	const (
		clientBytes   = 16 << 10 // of a connection that is busy with short commands
		leastClients  = 1000
		forRequests   = 24 << 20
		overheadShare = 10 // the divisor of the data for the memory that it takes beyond its count
	)
	spare := sizing.Spare(r.limit, data)
	r.spare.Store(spare)
	r.maxClients.Store(max((spare-forRequests-data/overheadShare)/clientBytes, leastClients))
}

// Account is the memory of one kind, which its user counts and keeps near the limit.
type Account struct {
	used  func() int64
	least int64
	limit atomic.Int64
	most  atomic.Int64
}

// Open adds an account whose limit never falls below least. used returns its bytes, and must not block.
func (r *Reserve) Open(used func() int64, least int64) *Account {
	a := &Account{used: used, least: least}
	a.limit.Store(max(r.limit/accountShare, least))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.accounts = append(r.accounts, a)
	return a
}

// Limit returns the bytes that the account may have now.
func (a *Account) Limit() int64 { return a.limit.Load() }

// Most returns the bytes with which the account would use up the reserve. It may pass its limit only to keep what nobody can make again.
func (a *Account) Most() int64 { return a.most.Load() }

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

// Lendable returns the bytes that a cache may borrow until the next Update. They lower neither the limit of an account nor that of
// the data, because the cache gives way to both, and to old values.
func (r *Reserve) Lendable() int64 { return max(min(r.unclaimed, r.unpressed), 0) }

// Due reports whether it is time for the next Update.
func (r *Reserve) Due(now time.Duration) bool { return now >= r.lookAt }

// Update renews the limits of the accounts, and acts on the last collection.
func (r *Reserve) Update(now time.Duration, f Facts) {
	r.mu.Lock()
	r.freed = r.freed || r.facts.Saving && !f.Saving
	r.lookAt = now + interval
	r.facts = f
	r.saved = r.saved || f.Saving || f.Loading
	counted := r.limitAccounts()
	var ended []*Hold
	if r.gauge != nil {
		ended = r.watchHeap(now, counted)
	}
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

// limitAccounts returns the bytes of all accounts. Together they get half of the reserve, because each may
// overdraw its limit for a moment, and leaves garbage.
func (r *Reserve) limitAccounts() (counted int64) {
	for _, a := range r.accounts {
		counted += a.used()
	}
	reserve := sizing.Reserve(r.limit, r.facts.Data)
	r.setSpare(r.facts.Data)
	left := min(reserve, r.Spare())/2 - counted
	r.unclaimed = left
	for _, a := range r.accounts {
		a.limit.Store(max(min(left+a.used(), r.limit/accountShare), a.least))
		a.most.Store(reserve - counted + a.used())
	}
	return counted
}

// watchHeap returns the holds that must end.
func (r *Reserve) watchHeap(now time.Duration, counted int64) (ended []*Hold) {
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
			held := r.saved || len(r.holds) > 0 && r.holds[0].counted
			capacity := u.Capacity - r.gaps.counted(r.limit)
			before := r.fit.room
			r.fit.measure(r.limit, r.facts, u.Live-counted-r.facts.Borrowed, capacity, held)
			if r.fit.room != 0 && r.fit.room < before {
				r.recheckAt = now + recheckDelay
			}
			r.heapRoom = max(capacity-r.excess-r.limit/pressedShare, 1)
		}
		r.saved, ended = false, r.takeHolds()
	}
	if u.Limit == r.limit {
		r.fit.boundSmall(r.limit, r.facts)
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
