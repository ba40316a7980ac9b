// Package mempool shares out the memory that the data leaves free among the clients of a member.
//
// A fixed share for each mechanism would refuse ordinary loads while most of the memory is idle. So all draw on one pool, by one rule:
//
//	Lasting kinds, such as connections, may take three quarters of the free memory. Passing kinds, such as commands and
//	replies, share half of what those leave, because they make as much garbage.
//
// Each kind also has a floor, which it gets in any case, and a ceiling. [rulesFor] has them. The user of a kind decides what happens at
// its limit: a command waits (account.go), a transaction moves to the spool, and a connection is refused.
package mempool

import (
	"sync"
	"sync/atomic"
)

// Kind is a use of memory.
type Kind uint8

// The kinds for which clients wait. Each has its own queue, so that a slow upload delays no short command. Two members may forward
// to each other, so a link never waits for a client.
const (
	Commands Kind = iota // from their first byte until their batch ends, with their copies
	Uploads              // the same for large commands and transactions
	Links                // the same for those that another member has forwarded
	queues
)

// The other passing kinds.
const (
	Backlog      = queues + iota // input that waits for its sender, an earlier command or another group
	Transactions                 // open ones
	Replies                      // unsent ones, and reservations for those of running writes
	Messages                     // unsent ones
	KeptMessages                 // recent ones, for subscribers that resume
	FeedMessages                 // plain ones on their way into the replication stream, with their copies
	LongReads                    // their working memory
	firstLasting
)

// The lasting kinds.
const (
	Connections = firstLasting + iota
	Subscriptions
	Watches
	Blocked
	Scripts  // that a forwarding member keeps for other groups
	Tracking // it can shrink at any time, so it gives way to the other lasting kinds
	kinds
)

// Copies is the memory of a command on its way through the log, in multiples of its size: its arguments, its encoding, the
// entry of the log, and the message to the other members.
const Copies = 4

// ConnectionBytes is the memory of an idle connection, with the stack of its goroutine.
const ConnectionBytes = 12 << 10

// rule has the bounds for the limit of a kind, in bytes. The floor wins.
type rule struct{ floor, ceiling int64 }

// rulesFor returns the rules for a --max-memory.
func rulesFor(limit int64) [kinds]rule {
	const mib = 1 << 20
	forInput := min(4*mib, limit/128)
	return [kinds]rule{
		Commands:     {forInput, limit / 8},
		Uploads:      {forInput, limit / 8},
		Links:        {forInput, limit / 8},
		Backlog:      {min(32*mib, limit/12), limit / 8},
		Transactions: {2 * mib, limit / 32},
		Replies:      {min(8*mib, limit/32), limit / 8},
		Messages:     {min(32*mib, limit/8), limit / 8},
		KeptMessages: {limit / 128, limit / 64},
		FeedMessages: {limit / 128, min(128*mib, limit/8)}, // they must leave most of the leader's queue to writes
		LongReads:    {64 * mib, limit / 4},

		Connections:   {1000 * ConnectionBytes, limit},
		Subscriptions: {limit / 32, limit / 12},
		Watches:       {1 * mib, limit / 10},
		Blocked:       {min(8*mib, limit/8), limit / 8},
		Scripts:       {min(64*mib, limit/32), 0},
		Tracking:      {4 * mib, limit / 8},
	}
}

// Pool is the free memory of one member. Any goroutine may use it, and no method blocks for long.
type Pool struct {
	rules [kinds]rule
	free  atomic.Int64
	old   atomic.Int64
	used  [kinds]atomic.Int64

	mu     sync.Mutex
	gauges [kinds]func() int64 // nil: Add or the accounts count that kind
	queues [queues]queue
}

// New returns the pool of a member with a --max-memory and some free bytes.
func New(limit, free int64) *Pool {
	p := &Pool{rules: rulesFor(limit)}
	p.free.Store(free)
	return p
}

// Watch lets the user of a kind count its memory itself. Resize calls used, which must not block.
func (p *Pool) Watch(k Kind, used func() int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gauges[k] = used
}

// Resize sets the bytes that the data leaves free, and the part of them that old values take for now, as during a snapshot. Only the
// passing kinds give way to those.
func (p *Pool) Resize(free, old int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free.Store(free)
	p.old.Store(old)
	for k, used := range p.gauges {
		if used != nil {
			p.used[k].Store(used())
		}
	}
	p.admitAll()
}

// Free returns the bytes that the data leaves free.
func (p *Pool) Free() int64 { return p.free.Load() }

// Used returns the bytes of a kind.
func (p *Pool) Used(k Kind) int64 { return p.used[k].Load() }

// Add counts further bytes of a kind without a queue, or fewer ones.
func (p *Pool) Add(k Kind, bytes int64) { p.used[k].Add(bytes) }

// TryAdd is Add within the limit. Beyond it, it adds nothing and returns false.
func (p *Pool) TryAdd(k Kind, bytes int64) bool {
	if used := p.used[k].Add(bytes); used > p.Limit(k) {
		p.used[k].Add(-bytes)
		return false
	}
	return true
}

// sum returns the bytes of the kinds in a half-open range.
func (p *Pool) sum(from, to Kind) (bytes int64) {
	for k := from; k < to; k++ {
		bytes += p.used[k].Load()
	}
	return bytes
}

// Total returns the bytes of all kinds.
func (p *Pool) Total() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	total := p.sum(0, kinds)
	for i := range p.queues {
		if a := p.queues[i].overdrawn; a != nil {
			total += a.bytes
		}
	}
	return total
}

// Unclaimed returns the bytes that the passing kinds may still take together. It is negative while their floors exceed their share.
func (p *Pool) Unclaimed() int64 {
	return (p.free.Load()-p.old.Load()-p.sum(firstLasting, kinds))/2 - p.sum(0, firstLasting)
}

// lastingShare returns the bytes for the lasting kinds. Up to the memory of the connections of a fleet, they may displace pages of the
// program, which the kernel reclaims before it kills a process. The collector then works harder, but a refusal would be worse.
func (p *Pool) lastingShare() int64 {
	const programBytes, fleetBytes = 24 << 20, 64 << 20
	free := p.free.Load()
	return max(free/4*3, min((free+programBytes)/4*3, fleetBytes))
}

// Limit returns the bytes that a kind may have now.
func (p *Pool) Limit(k Kind) int64 {
	var left int64
	switch {
	case k < firstLasting:
		left = p.Unclaimed()
	case k == Tracking:
		left = p.lastingShare() - p.sum(firstLasting, kinds)
	default:
		left = p.lastingShare() - p.sum(firstLasting, Tracking)
	}
	r := p.rules[k]
	return max(min(p.Used(k)+left, r.ceiling), r.floor)
}

// Most returns the bytes with which a kind would use up the pool. It may pass its limit only to keep what nobody can make again.
func (p *Pool) Most(k Kind) int64 {
	return max(p.free.Load()/4*3-p.sum(0, kinds)+p.Used(k), p.rules[k].floor)
}

// MaxClients returns the number of connections for which the member has memory.
func (p *Pool) MaxClients() int64 { return p.Limit(Connections) / ConnectionBytes }
