// Package workload runs clients against a group or a cluster, and checks their history.
//
// The clients share a few open keys. Each key is closed after some operations, so that its
// history stays short and is checked at once. The checks:
//
//   - The history of every key is linearizable (porcupine). An operation without a reply
//     may take effect at any later time or never.
//   - Every acknowledged append occurs once in the value, and a refused one never.
//   - A closed key keeps its value.
//   - Transactions and scripts over several keys are strictly serializable.
//   - A pipeline runs in order, and no write of it runs after a refusal that invites a retry.
//   - A job is delivered once or stays in its queue, unless its worker's connection or member fails.
//   - Eviction takes only keys of the cache, and an evicted value never returns.
//   - Behind a proxy, no write is doubled or lost, and no job is lost with a member.
//
// Besides the Go clients, each member has plain Redis clients: a reader, a producer of jobs, workers
// with blocking pops, transactions, pipelines and a cache. They stay with their member, also while
// it is isolated, and repeat no command.
package workload

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/client"
)

// Options configures a [Load].
type Options struct {
	Client  *client.Client
	Clients int // number of goroutines that share Client
	// Members are the addresses for plain clients, if there should be any. Each member gets
	// a reader, and half as many clients as Clients visit all members.
	Members []string
	// Residents adds clients that stay with each member: workers and a producer of jobs,
	// transactions, pipelines and a cache. The cache changes maxmemory and its policy.
	Residents bool
	Proxy     string        // the address of a diskvd proxy for further clients; empty: none
	Sharded   bool          // Members belong to a sharded cluster
	Pause     time.Duration // upper limit of the random pause before each operation
	Timeout   time.Duration // time limit of an operation of Client
	LongMarks bool          // each written value is long enough for a value file, and a few seal a list
	Seed      uint64

	// Several goroutines call these functions.
	Record  func(Op) // receives every finished operation
	Violate func(*Violation)
}

// Load is a running workload.
type Load struct {
	o        Options
	ctx      context.Context // aborts operations and checks
	stop     context.CancelFunc
	begun    time.Time
	marks    atomic.Uint64 // number of written values
	writes   atomic.Int64  // number of acknowledged writes
	rereads  atomic.Int64
	clients  sync.WaitGroup
	checkers sync.WaitGroup
	proxied  proxiedBooks

	mu      sync.Mutex
	pools   []*pool // the common keys first
	checked []*key  // the oldest first
}

// Auditor is the client number of operations on closed keys.
const Auditor = 0

// Start starts the clients. The end of ctx aborts them. The caller must call [Load.Stop].
func Start(ctx context.Context, o Options) *Load {
	running, stop := context.WithCancel(ctx)
	l := &Load{o: o, ctx: ctx, stop: stop, begun: time.Now()}
	l.addPool(openKeys, commonKinds...)
	var actors []func()
	next := Auditor
	spawn := func(run func(*actor)) {
		a := &actor{Load: l, running: running, id: next, slowness: 1, random: rand.New(rand.NewPCG(o.Seed, uint64(next)))}
		next++
		actors = append(actors, func() { run(a) })
	}
	spawn((*actor).audit)
	for i := range o.Clients {
		spawn((*actor).goClient)
		if len(o.Members) > 0 && i%2 == 0 {
			spawn(func(a *actor) { a.plainClient(i%4 == 2) })
		}
	}
	for _, addr := range o.Members {
		spawn(func(a *actor) { a.reader(addr) })
	}
	if o.Residents {
		l.addResidents(spawn)
	}
	if o.Proxy != "" {
		l.addProxied(spawn)
	}
	for _, run := range actors { // all pools exist now
		l.clients.Go(run)
	}
	return l
}

// Now returns the time since the start, which is the clock of the history.
func (l *Load) Now() time.Duration { return time.Since(l.begun) }

// Writes returns the number of acknowledged writes.
func (l *Load) Writes() int64 { return l.writes.Load() }

// Stop lets each client finish its operation. Then it closes and checks all open keys.
func (l *Load) Stop() {
	l.stop()
	l.clients.Wait()
	for _, p := range l.pools {
		for _, k := range slices.DeleteFunc(p.open, (*key).closed) {
			l.checkers.Go(func() { l.check(k) })
		}
		p.open = nil
	}
	l.checkers.Wait()
}

// Totals has the extent of the checks.
type Totals struct {
	Keys     int // all keys
	Existing int // keys with a value at the end
	Rereads  int // further reads of closed keys
	Evicted  int // keys of the cache that have lost their value
	Proxied  int // acknowledged increments behind the proxy
}

// Verify stops the load and reads every key again. It may be called repeatedly.
func (l *Load) Verify() Totals {
	l.Stop()
	const readers = 8
	for first := range readers {
		l.checkers.Go(func() {
			for i := first; i < len(l.checked); i += readers {
				l.reread(l.checked[i])
			}
		})
	}
	l.checkers.Wait()
	if l.o.Proxy != "" {
		l.verifyProxied()
	}
	t := Totals{Rereads: int(l.rereads.Load()), Proxied: l.proxied.writes}
	for _, p := range l.pools {
		t.Keys += p.created
	}
	for _, k := range l.checked {
		if !lastAudit(k.ops).Null {
			t.Existing++
		}
		if wasEvicted(k.ops) {
			t.Evicted++
		}
	}
	return t
}
