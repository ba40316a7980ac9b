package client

import (
	"context"
	"math/rand/v2"
	"time"
)

// A call doubles its pause before each retry. The pause is random, so that many
// callers do not return at once.
const (
	firstWait = 2 * time.Millisecond
	// Short compared with an election, the most frequent reason for a retry.
	longestWait = 50 * time.Millisecond
	// directMoves is the number of redirects in a row that a call follows
	// without a pause. It slows down a call that two members redirect to each
	// other.
	directMoves = 3
)

type backoff struct {
	next  time.Duration
	moves int // redirects in a row
}

// wait pauses before a retry, at most until ctx ends.
func (b *backoff) wait(ctx context.Context) {
	b.moves = 0
	b.pause(ctx)
}

// moved replaces wait after a redirect.
func (b *backoff) moved(ctx context.Context) {
	b.moves++
	if b.moves > directMoves {
		b.pause(ctx)
	}
}

func (b *backoff) pause(ctx context.Context) {
	d := max(b.next, firstWait)
	b.next = min(2*d, longestWait)
	select {
	case <-ctx.Done():
	case <-time.After(d/2 + rand.N(d)):
	}
}
