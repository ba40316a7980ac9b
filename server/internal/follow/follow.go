// Package follow connects a leader to the source that its group follows after REPLICAOF.
//
// The replicated state says what to do: the address, the login and the position. The leader claims a
// link, connects as a replica, and logs all that it receives as steps; see package upstream. It keeps
// nothing of its own, so any later leader continues from the state.
//
// The Sentinels of a Redis source show the group as down, and never promote it. After their failover, a plain REPLICAOF must be
// repeated with the new primary. A FAILOVER in Redis needs the option TO, or Redis may choose the group.
package follow

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/state/upstream"
	"diskv/replica"
	"diskv/server/node"
)

// The pauses between attempts to reach the source.
const (
	firstPause = 50 * time.Millisecond
	lastPause  = 2 * time.Second
)

// Follower is the part of a member that follows the source while the member leads.
type Follower struct {
	node     *node.Node
	received *atomic.Int64
	changed  chan struct{} // capacity 1
	seen     duty          // used by the loop
	shortage shortage      // likewise
	claimed  atomic.Uint64 // the newest link of this process

	mu     sync.Mutex
	duty   duty
	link   uint64 // that is running
	cancel func() // ends that link; nil: none
}

// duty is what the state asks of this member.
type duty struct {
	connect bool
	stopped bool
	link    uint64 // the newest
}

// New returns the follower of a member. It needs [Follower.Watch] and [Follower.Run]. It adds the
// bytes that the source sends after PSYNC to received.
func New(n *node.Node, received *atomic.Int64) *Follower {
	return &Follower{node: n, received: received, changed: make(chan struct{}, 1)}
}

// Watch runs on the event loop, at the end of each round.
func (f *Follower) Watch(r *replica.Replica) {
	if f.node.Options().Shardmaster() {
		return
	}
	st := node.StoreOf(r).Source()
	if !st.Following() && !f.seen.connect && !f.seen.stopped {
		return
	}
	_, _, leading := r.Leader()
	now := duty{stopped: st.Phase == upstream.Stopped, link: st.Link}
	if now.stopped && (!f.seen.stopped || now.link != f.seen.link) {
		f.node.Logger().Error("the import has stopped: fix the cause, and repeat REPLICAOF", "source", st.Address, "cause", st.Problem)
		// After a restart the leader may apply the stop of an earlier process, which had less room.
		if f.seen.connect && f.claimed.Load() == now.link {
			f.shortage.stopped(bestCapacity(r))
		}
	}
	resumes := false
	if leading {
		resumes = f.shortage.mayHavePassed(st, func() int64 { return bestCapacity(r) })
	}
	now.connect = resumes || leading && st.WantsLink()
	if now == f.seen {
		return
	}
	f.seen = now
	f.mu.Lock()
	defer f.mu.Unlock()
	f.duty = now
	f.endOutdated()
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// endOutdated ends the running link unless the state still wants it. The caller holds mu.
func (f *Follower) endOutdated() {
	if f.cancel != nil && (!f.duty.connect || f.duty.link > f.link) {
		f.cancel()
	}
}

// Run follows the source whenever this member leads, until the event loop ends.
func (f *Follower) Run() {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		<-f.node.Done()
		cancel()
	})
	for pause := firstPause; f.awaitDuty(ctx); {
		begun := time.Now()
		f.runLink(ctx)
		if time.Since(begun) > lastPause {
			pause = firstPause
		}
		select {
		case <-time.After(pause): // the log has refused a step
			pause = min(2*pause, lastPause)
		case <-f.changed:
		case <-ctx.Done():
		}
	}
}

// awaitDuty waits until this member should connect. It returns false at the end of ctx.
func (f *Follower) awaitDuty(ctx context.Context) bool {
	for ctx.Err() == nil {
		select {
		case <-f.changed:
		default:
		}
		f.mu.Lock()
		connect := f.duty.connect
		f.mu.Unlock()
		if connect {
			return true
		}
		select {
		case <-f.changed:
		case <-ctx.Done():
		}
	}
	return false
}

// runLink claims a link, and connects again and again until the link is outdated or a step fails.
func (f *Follower) runLink(ctx context.Context) {
	l, err := newLink(ctx, f.node)
	if err != nil {
		return
	}
	f.claimed.Store(l.steps.Number)
	f.register(l.steps.Number, func() { l.end(context.Canceled) })
	defer f.register(0, nil)
	defer l.end(context.Canceled)
	l.submit(l.steps.Claim(), progress{})
	var lastCopy failedCopy
	for pause, attempt := firstPause, 0; ; attempt++ {
		st, err := l.settle()
		if err != nil {
			return
		}
		c := &connection{link: l, state: st, address: candidate(&st, attempt), received: f.received}
		failure := c.run()
		if c.copied || c.streamed {
			failure = lastCopy.note(c, failure)
		}
		if c.streamed {
			pause, attempt = firstPause, -1 // the address of REPLICAOF comes first again
		}
		if err := l.report(c, failure); err != nil {
			return
		}
		if !sleep(l.ctx, pause) {
			return
		}
		pause = min(2*pause, lastPause)
	}
}

func (f *Follower) register(link uint64, cancel func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.link, f.cancel = link, cancel
	f.endOutdated()
}

// sleep reports false if ctx ends before the time has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// final marks a failure that another connection would repeat. It stops the import.
type final struct{ error }

func isFinal(err error) bool { return errors.As(err, new(final)) || errors.Is(err, upstream.ErrStream) }
