package node

import (
	"errors"
	"sync"

	"diskv/replica"
)

// Input is a function that the loop calls with the replica.
type Input func(r *replica.Replica)

// inbox is the queue of inputs. A put never blocks, so each sender limits its own
// inputs.
type inbox struct {
	mu     sync.Mutex
	inputs []Input
	closed bool
	wake   chan struct{} // capacity 1
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// put appends inputs. It returns false after the end of the loop.
func (b *inbox) put(in ...Input) bool {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return false
	}
	first := len(b.inputs) == 0
	b.inputs = append(b.inputs, in...)
	b.mu.Unlock()
	if first {
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
	return true
}

// take returns all waiting inputs in order. The inbox collects the next ones in the
// slice empty.
func (b *inbox) take(empty []Input) []Input {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := b.inputs
	b.inputs = empty
	return out
}

// close drops all inputs and refuses new ones.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.inputs = nil
}

// ErrStopped is the error of a call after the end of the event loop.
var ErrStopped = errors.New("the server is stopping")

// Post queues inputs for the event loop. It never blocks, and returns false after the end
// of the loop.
func (n *Node) Post(in ...Input) bool { return n.inbox.put(in...) }

// Do runs f on the loop and waits until the node has carried out the replica's output.
// Later replies to clients agree with the state that f saw.
func (n *Node) Do(f func(r *replica.Replica)) error {
	done := make(chan struct{})
	return n.await(done, func(r *replica.Replica) { f(r); n.seen = append(n.seen, done) })
}

// await queues an input, and waits until done is closed.
func (n *Node) await(done chan struct{}, in Input) error {
	if !n.inbox.put(in) {
		return ErrStopped
	}
	select {
	case <-done:
		return nil
	case <-n.ended:
		return ErrStopped
	}
}
