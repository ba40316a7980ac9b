package conn

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"diskv/server/internal/mempool"
)

// A client can repeat a read after a lost connection, but not a pop. So the member must know which connections it owes the reply of
// a write before it closes one for memory. The way of the write does not matter: the debt begins when the write arrives. It lasts for
// the rest of the pipeline, because many libraries drop all replies of a broken one, and until the socket has delivered these replies.
//
// Such a client gives way without losing its connection. Its replies move to the spool (staged.go), and its large reads wait
// unexecuted ([Output.FitsReads]). Replies that the spool cannot take are stuck in memory, and at twice the limit they hold back all
// writes that return values. They may take all free memory, and a pop frees as much as its reply takes. Only stuck replies beyond that
// end a connection: the member would be killed, and lose the replies of all clients.

// debt is what a connection knows about the replies of its writes.
type debt struct {
	open      atomic.Bool  // the present pipeline has a write
	pipelines atomic.Int64 // the finished ones with a write
	delivered atomic.Int64 // the first of these, whose replies have left the socket
}

// Owe begins a debt. The service calls it for each write that arrives.
func (o *Output) Owe() {
	if !o.debt.open.Load() {
		o.debt.open.Store(true)
	}
}

// hasOwed reports whether the client has ever sent a write. Any goroutine may call it.
func (o *Output) hasOwed() bool { return o.debt.open.Load() || o.debt.pipelines.Load() > 0 }

// endPipeline follows the last reply to all commands that have arrived.
func (d *debt) endPipeline() {
	if d.open.Load() {
		d.pipelines.Add(1)
		d.open.Store(false)
	}
}

// Owes reports whether the end of the connection could lose the reply of a write. Any goroutine may call it.
func (o *Output) Owes() bool {
	d := &o.debt
	if d.open.Load() {
		return true
	}
	finished := d.pipelines.Load()
	if d.delivered.Load() == finished {
		return false
	}
	if !o.conn.raw.Delivered() {
		return true
	}
	d.delivered.Store(finished)
	return false
}

// FitsReads reports whether the client may get further large replies to reads, beside some bytes that do not count as unsent yet.
// Only the spool frees the memory of clients with a debt. Without it they leave half of that memory to the others.
// Any goroutine may call it.
func (o *Output) FitsReads(uncounted int) bool {
	return o.pool.Owed()+int64(uncounted) < o.pool.UnsentLimit()/2 || o.pool.spool.works() || !o.Owes()
}

// victim is a client whose end would free some bytes.
type victim struct {
	*Conn
	bytes int64
	owed  bool
}

// victims returns the clients with some kind of memory, in the order in which they give way: the largest first, and those with a debt
// behind all others that are worth closing.
func (p *Pool) victims(memory func(*Conn) int64) (all []victim) {
	for _, c := range p.all() {
		if bytes := memory(c); bytes > 0 {
			all = append(all, victim{c, bytes, c.Out.Owes()})
		}
	}
	slices.SortFunc(all, func(a, b victim) int { return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(b.bytes, a.bytes)) })
	return all
}

func (v victim) rank() int {
	switch {
	case v.bytes < FlushBytes:
		return 2
	case v.owed:
		return 1
	}
	return 0
}

// shortage is the state of the memory for unsent replies during one sweep.
type shortage struct {
	now          time.Duration
	congested    bool // a client need not be writing: it may keep its replies until the member has executed its next command
	total, limit int64
	stuck        int64 // the part of total that stalled clients with a debt are being sent, so that the spool has not taken it
	mostStuck    int64
}

// stalled reports whether a client has not read its replies for SlowTime.
func (s *shortage) stalled(v victim) bool {
	since := v.Out.writing.Load()
	return s.congested || since != 0 && s.now-time.Duration(since) >= SlowTime
}

// ends reports whether a client must lose its connection.
func (s *shortage) ends(v victim) bool {
	if v.owed {
		return s.stuck > s.mostStuck && s.stalled(v)
	}
	return s.total >= s.limit/2 && s.stalled(v)
}

// WrittenOff returns the bytes of stuck replies that do not count toward [Pool.UnsentLimit], so that other clients keep half of it.
func (p *Pool) WrittenOff() int64 {
	stuck := p.stuck.Load()
	if stuck == 0 {
		return 0
	}
	return max(min(stuck, p.Owed())-p.UnsentLimit()/2, 0)
}

// mostStuck returns the bytes of stuck replies that the member can hold.
func (p *Pool) mostStuck() int64 { return max(p.Overflow(), p.Memory.Most(mempool.Replies)) }

// replyCopies is the memory of a write's large reply on its way into the output, in multiples of its size.
const replyCopies = 3

// Overflows reports whether the unsent replies leave no memory for those of further writes. Waiting does not free the stuck ones, so
// they count only as far as the free memory cannot hold them.
func (p *Pool) Overflows() bool {
	overflow := min(p.Overflow(), max(p.Memory.Free()/replyCopies, p.UnsentLimit()))
	held := min(p.stuck.Load(), p.Owed(), p.mostStuck()-overflow)
	return p.Unsent.Load()-held > overflow
}

// closeSlow disconnects slow clients when unsent replies take most of their memory limit.
func (p *Pool) closeSlow(now time.Duration, congested bool) {
	s := shortage{now: now, congested: congested, total: p.Unsent.Load(), limit: p.UnsentLimit(), mostStuck: p.mostStuck()}
	if s.total < MostOf(s.limit) {
		p.stuck.Store(0)
		return
	}
	victims := p.victims(func(c *Conn) int64 { return c.Out.unsent.Load() })
	for _, v := range victims {
		if v.owed && s.stalled(v) {
			s.stuck += v.bytes
		}
	}
	p.stuck.Store(s.stuck)
	if s.total-p.WrittenOff() < MostOf(s.limit) && !p.Overflows() {
		return
	}
	closed, owed := 0, 0
	for _, v := range victims {
		if !s.ends(v) {
			continue
		}
		s.total -= v.bytes
		if v.owed {
			s.stuck -= v.bytes
			owed++
		}
		v.HangUp()
		closed++
	}
	if closed > 0 {
		p.SlowClients.Add(int64(closed))
		p.Loop.Logger().Warn("clients that do not read their replies were disconnected", "clients", closed, "with_writes", owed, "limit", s.limit)
	}
}
