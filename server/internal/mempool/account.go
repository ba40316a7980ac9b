package mempool

import (
	"container/list"
	"sync/atomic"
)

// A command that does not fit waits for the memory of those that run. A plain semaphore would deadlock when all clients hold half a
// command, and would never admit one that exceeds the limit. So one account of each kind may overdraw: it gets whatever it asks for.
//
// Invariants:
//  1. A kind grows only within its limit, apart from the overdrawn account, and those that have yielded or were parked.
//  2. While a client waits, some account of its kind is overdrawn. That one never waits, so it ends unless its client stalls.
//  3. Clients get their memory in the order of their requests. Those that have some already come first, so that they can free it.

// Account is the memory of one client's commands. One goroutine at a time uses it.
type Account struct {
	pool *Pool

	// The pool writes these only while the account waits.
	kind    Kind
	bytes   int64
	request *list.Element // nil: it does not wait

	parked int64 // the bytes with which it counts as Backlog instead; guarded by the lock of the pool
}

// request is the place of an account in its queue.
type request struct {
	account *Account
	bytes   int64
	granted chan struct{}
}

// queue has the clients that wait for one kind.
type queue struct {
	requests  list.List
	length    atomic.Int32 // of requests, for readers without the lock
	overdrawn *Account     // its bytes do not count in Pool.used; nil: none
}

// Open returns an empty account.
func (p *Pool) Open() Account { return Account{pool: p} }

// Bytes returns the memory of an account that does not wait.
func (a *Account) Bytes() int64 { return a.bytes }

// Awaited reports whether other clients wait for the memory of the account's kind.
func (a *Account) Awaited() bool { return a.pool.queues[a.kind].length.Load() > 0 }

// TryGrow raises the account to some bytes, if they fit and nobody waits. An empty account takes the kind.
func (a *Account) TryGrow(k Kind, bytes int64) bool {
	if bytes <= a.bytes {
		return true
	}
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	a.unpark()
	if a.bytes == 0 {
		a.kind = k
	}
	if q := &p.queues[a.kind]; q.overdrawn == a || q.requests.Len() > 0 || !a.fits(bytes) {
		return false
	}
	a.set(bytes)
	return true
}

// Grow raises the account to some bytes of a kind. If it must wait for them, it returns a channel that closes at the end of the wait.
// Until then, the only allowed call is Withdraw.
func (a *Account) Grow(k Kind, bytes int64) (granted <-chan struct{}) {
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	a.unpark()
	a.moveTo(k)
	q := &p.queues[k]
	if bytes <= a.bytes || q.overdrawn == a || q.requests.Len() == 0 && a.fits(bytes) {
		a.set(max(bytes, a.bytes))
		return nil
	}
	r := &request{account: a, bytes: bytes, granted: make(chan struct{})}
	a.request = q.add(r)
	p.admit(k)
	if a.request == nil {
		return nil
	}
	return r.granted
}

// Withdraw ends the wait of Grow. The account may have got its memory meanwhile.
func (a *Account) Withdraw() {
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.request != nil {
		a.leaveQueue()
		p.admit(a.kind)
	}
}

// Shrink lowers the account to some bytes. That ends its overdraft.
func (a *Account) Shrink(bytes int64) {
	if bytes >= a.bytes {
		return
	}
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	a.unpark()
	a.set(bytes)
	a.endOverdraft()
	p.admitAll()
}

// Yield ends the overdraft of an account that keeps its memory, because its client may stall for ever.
func (a *Account) Yield() {
	if a.bytes == 0 {
		return
	}
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	a.endOverdraft()
	p.admit(a.kind)
}

// Park lets an account count as some bytes of [Backlog] until its next change, if the pool has them. Nobody waits for it then. Any goroutine
// may call it, while the account neither waits nor changes.
func (a *Account) Park(bytes int64) {
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	fits := p.Used(Backlog)+bytes <= p.Limit(Backlog) || bytes <= p.Unclaimed()
	if a.parked != 0 || bytes == 0 || !fits {
		return
	}
	a.endOverdraft()
	p.Add(a.kind, -a.bytes)
	p.Add(Backlog, bytes)
	a.parked = bytes
	p.admitAll()
}

// The callers of the following methods hold the lock.

func (a *Account) unpark() {
	if a.parked != 0 {
		a.pool.Add(Backlog, -a.parked)
		a.pool.Add(a.kind, a.bytes)
		a.parked = 0
	}
}

func (a *Account) fits(bytes int64) bool {
	return a.pool.Used(a.kind)-a.bytes+bytes <= a.pool.Limit(a.kind)
}

func (a *Account) set(bytes int64) {
	if a.pool.queues[a.kind].overdrawn != a {
		a.pool.Add(a.kind, bytes-a.bytes)
	}
	a.bytes = bytes
}

func (a *Account) overdraw() {
	a.pool.Add(a.kind, -a.bytes)
	a.pool.queues[a.kind].overdrawn = a
}

func (a *Account) endOverdraft() {
	if q := &a.pool.queues[a.kind]; q.overdrawn == a {
		q.overdrawn = nil
		a.pool.Add(a.kind, a.bytes)
	}
}

// moveTo changes the kind of the account. So it never waits for one kind while others wait for it in another.
func (a *Account) moveTo(k Kind) {
	former := a.kind
	if k == former {
		return
	}
	a.endOverdraft()
	a.pool.Add(former, -a.bytes)
	a.pool.Add(k, a.bytes)
	a.kind = k
	a.pool.admit(former)
}

func (a *Account) leaveQueue() {
	q := &a.pool.queues[a.kind]
	q.requests.Remove(a.request)
	q.length.Add(-1)
	a.request = nil
}

func requestAt(e *list.Element) *request {
	r, _ := e.Value.(*request)
	return r
}

func (q *queue) add(r *request) *list.Element {
	q.length.Add(1)
	for e := q.requests.Front(); e != nil && r.account.bytes > 0; e = e.Next() {
		if requestAt(e).account.bytes == 0 {
			return q.requests.InsertBefore(r, e)
		}
	}
	return q.requests.PushBack(r)
}

// admit grants the first requests for a kind.
func (p *Pool) admit(k Kind) {
	q := &p.queues[k]
	for q.requests.Len() > 0 {
		r := requestAt(q.requests.Front())
		a := r.account
		if !a.fits(r.bytes) {
			if q.overdrawn != nil {
				return
			}
			a.overdraw()
		}
		a.leaveQueue()
		a.set(r.bytes)
		close(r.granted)
	}
}

func (p *Pool) admitAll() {
	for k := range queues {
		p.admit(k)
	}
}
