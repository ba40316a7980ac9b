// Package readers bounds the memory and the processors that the long reads of a member take.
//
// Working memory and the old data that views pin share one limit. All readers may fill a quarter
// of it with working memory. One reader at a time may take the rest, so half-finished reads never
// wait for each other. Beyond the limit the oldest reader loses its connection.
//
// Some connections also carry the replies of executed writes. So a rider that has not begun only loses its view. One that has begun
// stays, and so does a protected reader: they do not wait for their clients, and soon end by themselves. A protected reader that
// must wait all the same is the last to go.
package readers

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/server/internal/reserve"
)

// The failures of [Reader.Reserve].
var (
	ErrTooLarge = errors.New("the read needs too much working memory")
	ErrEnded    = errors.New("the read has ended")
)

const (
	// patience is the time for which a reader may wait for its client while others wait for its memory.
	patience = 5 * time.Second
	// checkEvery is the interval at which a waiting reader looks at its client and at that time.
	checkEvery = 250 * time.Millisecond
	// ridersPerWorker bounds the riders that have begun. Each has most of a MiB of tables and buffers, and a waiting one has none.
	ridersPerWorker = 8
)

// View is the view of a read. The pool closes it, on the event loop.
type View interface{ Close() }

// Pool holds the long reads of a member.
type Pool struct {
	limit   func() int64
	reserve *reserve.Reserve
	working atomic.Int64  // memory of all readers
	riders  atomic.Int64  // among the live readers
	workers chan struct{} // holds an element for each reader that computes
	begun   chan struct{} // holds an element for each rider that has begun

	mu     sync.Mutex
	live   []*Reader     // the oldest first, without dropped ones
	unused []View        // of removed readers, until the next Trim
	common int64         // working memory of all readers but large
	large  *Reader       // may exceed the common quarter; nil: none
	freed  chan struct{} // closed and replaced when waiting readers should look again
}

// Reader is a client's part in the pool. Only one goroutine at a time calls its methods.
type Reader struct {
	pool       *Pool
	view       View          // nil if another member runs the read
	hold       *reserve.Hold // of view
	disconnect func()
	working    bool
	rides      bool
	begun      bool // it has an element in Pool.begun

	// Guarded by the pool's mu.
	held      int64
	parked    int64 // see Park
	dropped   bool
	protected bool          // see Protect
	streams   bool          // it has called Send
	waits     bool          // a rider that has not begun
	stalled   time.Duration // spent in finished sends
	sending   time.Time     // start of the present send; zero: none
}

// New returns a pool with a limit in bytes, which may change. Each view is also a hold in the reserve.
func New(limit func() int64, r *reserve.Reserve) *Pool {
	workers := max(runtime.GOMAXPROCS(0)-1, 1) // one processor stays with the event loop
	return &Pool{
		limit: limit, reserve: r, freed: make(chan struct{}),
		workers: make(chan struct{}, workers), begun: make(chan struct{}, ridersPerWorker*workers),
	}
}

// Most returns the working memory that one reader can get, in bytes.
func (p *Pool) Most() int64 { return p.limit() / 4 * 3 }

// Working returns the working memory of all readers, in bytes. It does not block.
func (p *Pool) Working() int64 { return p.working.Load() }

// Riders returns the number of riders with a view. It does not block.
func (p *Pool) Riders() int { return int(p.riders.Load()) }

// Add registers a read. Reads with views must come in the order of their views. The pool calls
// disconnect when it drops the reader; that must not block.
func (p *Pool) Add(view View, disconnect func()) *Reader {
	return p.add(&Reader{view: view, pool: p, disconnect: disconnect})
}

// AddRider is Add for a read between two writes. The caller keeps no reference to the view, and gets it back from [Reader.Begin].
// It never calls [Reader.Send].
func (p *Pool) AddRider(view View, disconnect func()) *Reader {
	return p.add(&Reader{view: view, pool: p, disconnect: disconnect, rides: true, waits: true})
}

// Protect notes that the client of a reader is owed the replies of writes.
func (r *Reader) Protect() {
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	r.protected = true
}

// Begin starts a read, and returns its view. A rider waits for its turn, and gets nil if the pool has dropped it meanwhile.
func (r *Reader) Begin() View {
	if r.rides {
		r.pool.begun <- struct{}{}
		r.begun = true
	}
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	r.waits = false
	return r.view
}

func (p *Pool) add(r *Reader) *Reader {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.live = append(p.live, r)
	if r.rides {
		p.riders.Add(1)
	}
	if r.view != nil {
		r.hold = p.reserve.Hold(r.giveWay)
	}
	return r
}

// Trim drops the oldest readers while the pool exceeds its limit. pinned returns the bytes that
// the views of all open reads pin. The event loop calls Trim in each round.
func (p *Pool) Trim(pinned func(oldest View) int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		for _, view := range p.unused {
			view.Close()
		}
		p.unused = nil
		i := slices.IndexFunc(p.live, func(r *Reader) bool { return r.view != nil })
		if i < 0 {
			return
		}
		oldest := p.live[i]
		total := pinned(oldest.view)
		for _, r := range p.live {
			total += r.held + r.parked
		}
		if total <= p.limit() {
			return
		}
		i = slices.IndexFunc(p.live, func(r *Reader) bool { return r.view != nil && !r.costsWrites() })
		switch {
		case i >= 0:
			p.drop(p.live[i])
		case oldest.streams:
			p.drop(oldest)
		default:
			return
		}
	}
}

// costsWrites reports whether the end of a reader would take the replies of writes with it.
func (r *Reader) costsWrites() bool { return r.protected || r.rides && !r.waits }

// giveWay drops the reader for the sake of the reserve. If that would cost the replies of writes, the other readers go in its place.
func (r *Reader) giveWay() {
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	if r.dropped {
		return
	}
	cheaper := slices.DeleteFunc(slices.Clone(r.pool.live), func(other *Reader) bool { return other.view == nil || other.costsWrites() })
	if !r.costsWrites() || r.streams && len(cheaper) == 0 {
		r.pool.drop(r)
		return
	}
	for _, other := range cheaper {
		r.pool.drop(other)
	}
	r.hold = r.pool.reserve.Hold(r.giveWay)
}

// drop disconnects a reader, or takes the view of a waiting one. Its working memory returns when it ends.
func (p *Pool) drop(r *Reader) {
	p.remove(r)
	if !r.waits {
		r.disconnect()
		return
	}
	r.view = nil
	r.hold.Release()
}

func (p *Pool) remove(r *Reader) {
	if r.view != nil && !r.dropped {
		p.unused = append(p.unused, r.view)
	}
	if r.rides && !r.dropped {
		p.riders.Add(-1)
	}
	r.dropped = true
	p.live = slices.DeleteFunc(p.live, func(other *Reader) bool { return other == r })
	p.wake()
}

func (p *Pool) wake() {
	close(p.freed)
	p.freed = make(chan struct{})
}

// End frees all that the reader has.
func (r *Reader) End() {
	r.Rest()
	p := r.pool
	if r.begun {
		r.begun = false
		<-p.begun
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.release(r)
	p.remove(r)
	r.hold.Release()
}

// release takes the memory of a reader out of the account.
func (p *Pool) release(r *Reader) {
	if p.large == r {
		p.large = nil
	} else {
		p.common -= r.held
	}
	p.working.Add(-r.held - r.parked)
	r.held = 0
	r.parked = 0
}

// Park makes the reader an idle cursor with some memory. That still counts toward the limit, but no other reader waits for it.
// From now on the pool calls drop instead of disconnecting the client. Park returns false if the reader was dropped before.
func (r *Reader) Park(bytes int64, drop func()) bool {
	p := r.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.release(r)
	p.working.Add(bytes)
	r.parked = bytes
	r.disconnect = drop
	r.protected = false
	p.wake()
	return !r.dropped
}

// Work waits until the reader may compute. Readers take turns.
func (r *Reader) Work() {
	runtime.Gosched() // with a single processor the event loop would wait for the preemption
	r.pool.workers <- struct{}{}
	r.working = true
}

// Rest ends the reader's turn, if it has one.
func (r *Reader) Rest() {
	if r.working {
		r.working = false
		<-r.pool.workers
	}
}

// Send calls send, which may wait for the client, and returns its result.
func (r *Reader) Send(send func() bool) bool {
	p := r.pool
	p.mu.Lock()
	r.sending = time.Now()
	r.streams = true
	p.mu.Unlock()
	ok := send()
	p.mu.Lock()
	defer p.mu.Unlock()
	r.stalled, r.sending = r.stall(), time.Time{}
	return ok
}

// Stalled returns the time that the reader has spent in [Reader.Send].
func (r *Reader) Stalled() time.Duration { return r.stalled }

func (r *Reader) stall() time.Duration {
	if r.sending.IsZero() {
		return r.stalled
	}
	return r.stalled + time.Since(r.sending)
}

// Reserve waits until the reader may have this much working memory, to its end. It gives up when
// the pool has dropped the reader, or wanted returns false.
func (r *Reader) Reserve(bytes int64, wanted func() bool) error {
	if bytes > r.pool.Most() {
		return ErrTooLarge
	}
	for {
		freed, err := r.pool.grant(r, bytes)
		if freed == nil {
			return err
		}
		select {
		case <-freed:
		case <-time.After(checkEvery):
		}
		if !wanted() {
			return ErrEnded
		}
	}
}

// grant raises a reservation, or returns a channel on which to wait.
func (p *Pool) grant(r *Reader, bytes int64) (freed <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch growth := bytes - r.held; {
	case r.dropped:
		return nil, ErrEnded
	case growth <= 0:
		return nil, nil
	case p.large == r:
	case p.common+growth <= p.limit()/4:
		p.common += growth
	case p.large == nil:
		p.large = r
		p.common -= r.held
	default:
		if !p.large.dropped && !p.large.costsWrites() && p.large.stall() >= patience {
			p.drop(p.large)
		}
		return p.freed, nil
	}
	p.working.Add(bytes - r.held)
	r.held = bytes
	return nil, nil
}
