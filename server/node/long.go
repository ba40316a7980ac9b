package node

import (
	"context"
	"time"

	"diskv/replica"
)

// pauseWork is the work after which a command lets the loop do a round, about 5 ms.
const pauseWork = 3 << 20

// DoBetweenCommands is [Node.Do] for a function that looks up keys, takes an image, or must not
// see changes that may be undone. It waits for the end of a paused command.
func (n *Node) DoBetweenCommands(f func(r *replica.Replica)) error {
	done := make(chan struct{})
	return n.await(done, func(r *replica.Replica) {
		in := func(r *replica.Replica) {
			f(r)
			n.seen = append(n.seen, done)
		}
		n.BetweenCommands(r, in)
	})
}

// BetweenCommands runs an input now, or after the paused command. Only the loop calls it.
func (n *Node) BetweenCommands(_ *replica.Replica, in Input) { n.rules.BetweenCommands(in) }

// followPause publishes whether the replica is in a long command.
func (n *Node) followPause() {
	r := n.replica
	n.busy.Store(r.Busy())
	if r.Busy() {
		n.busyAt.Store(int64(n.Uptime()))
	}
	n.runsLong.Store(r.RunsLong())
}

// Busy reports whether requests wait for a long command, however long the loop's round takes.
func (n *Node) Busy() bool { return n.busy.Load() }

// BusyWithin reports whether requests have waited for a long command within the last span. That
// wait is no fault, so it must not end their patience.
func (n *Node) BusyWithin(span time.Duration) bool {
	at := time.Duration(n.busyAt.Load())
	return n.Busy() || at != 0 && n.Uptime() < at+span
}

// UnlessLong returns a context that also ends when a long command runs. A member that stops
// waits for ordinary commands only.
func (n *Node) UnlessLong(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer cancel()
		poll := time.NewTicker(TickInterval)
		defer poll.Stop()
		for ctx.Err() == nil && !n.runsLong.Load() {
			select {
			case <-poll.C:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}
