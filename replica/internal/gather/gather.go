// Package gather decides whether a leader waits for a fuller batch.
//
// Each batch costs every member messages, wake-ups and an fsync. Clients that await their replies return one after
// another, so a leader that proposes whenever its disk is free splits them into many small batches. Two large ones would keep
// the group just as busy: one is on the disks while the clients of the other get their replies.
//
// So the leader holds a batch until it has half of the pipelines that were recently in flight. Two rules protect the latency:
//
//  1. A lone pipeline never waits. Those of a few clients wait only for some batches after a crowd has left.
//  2. A hold ends when the oldest command has been queued for as long as a batch usually takes. Without any hold, a
//     command that just misses a batch waits about as long.
//
// No result depends on these decisions, and they need no feature level.
package gather

import "time"

// memory is roughly the number of batches after which an observation has faded.
const memory = 16

// Load describes the commands at a leader.
type Load struct {
	Queued   int           // pipelines without a slot
	Proposed int           // pipelines with a slot, but without replies
	Since    time.Duration // arrival of the oldest queued one
}

// Rule holds what a leader has learned about its load. The zero value never holds a batch.
type Rule struct {
	// Limit bounds the time in the queue that a hold may cause.
	Limit time.Duration
	// MinCrowd is the fewest pipelines in flight for which a hold pays.
	MinCrowd int

	crowd int           // recent peak of the pipelines in flight
	usual time.Duration // average time from the proposal of a batch to its replies
	until time.Duration // end of the present hold; 0: none
}

// Hold decides whether the queued commands wait for more. If not, the caller proposes them.
func (r *Rule) Hold(now time.Duration, l Load) (held bool) {
	inFlight := l.Queued + l.Proposed
	r.crowd = max(r.crowd, inFlight)
	small := inFlight > 1 && r.crowd >= r.MinCrowd && 2*l.Queued < r.crowd
	if end := l.Since + r.usual; small && now < end {
		r.until = end
		return true
	}
	r.until = 0
	r.crowd = max(inFlight, r.crowd*(memory-1)/memory)
	return false
}

// Observe records the time from the proposal of a batch to its replies.
func (r *Rule) Observe(took time.Duration) { r.usual += (min(took, r.Limit) - r.usual) / memory }

// Deadline returns the time at which the caller must ask again, if a hold lasts beyond now.
func (r *Rule) Deadline(now time.Duration) (at time.Duration, holding bool) {
	return r.until, r.until > now
}
