package node

import (
	"errors"
	"sync"

	"diskv/replica"
)

// Input is a function that the loop calls with the replica.
type Input func(r *replica.Replica)

// inbox is the queue of inputs, and names the one goroutine that may run a round. A put never
// blocks, so each sender limits its own inputs.
//
// Invariant: while inputs wait, a round is running, or the loop's goroutine has been woken.
type inbox struct {
	mu      sync.Mutex
	inputs  []Input
	spare   []Input // backing array for the next inputs
	running bool    // a goroutine is within a round
	open    bool    // guests may run rounds
	closed  bool
	guests  sync.WaitGroup
	wake    chan struct{} // capacity 1
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

// put appends inputs. It returns false after the end of the loop.
func (b *inbox) put(in ...Input) bool {
	_, ok := b.offer(false, in)
	return ok
}

// offer appends inputs. If the loop is idle, a guest gets them back as its own round. It must then
// call release, and later guests.Done.
func (b *inbox) offer(guest bool, in []Input) (round []Input, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, false
	}
	idle := len(b.inputs) == 0 && !b.running
	b.inputs = append(b.inputs, in...)
	switch {
	case !idle || len(in) == 0:
	case guest && b.open:
		b.guests.Add(1)
		round = b.begin()
	default:
		b.wakeLoop()
	}
	return round, true
}

// take begins a round with all waiting inputs. It returns nil if there are none, or if a guest
// runs a round.
func (b *inbox) take() []Input {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running || len(b.inputs) == 0 {
		return nil
	}
	return b.begin()
}

func (b *inbox) begin() []Input {
	round := b.inputs
	b.inputs = b.spare
	b.spare = nil
	b.running = true
	return round
}

// release ends a round. Inputs that have arrived meanwhile go to the loop's goroutine.
func (b *inbox) release(round []Input) {
	clear(round)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spare, b.running = round[:0], false
	if len(b.inputs) > 0 {
		b.wakeLoop()
	}
}

func (b *inbox) wakeLoop() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// admitGuests lets other goroutines run rounds.
func (b *inbox) admitGuests() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open = true
}

// close drops all inputs, refuses new ones, and waits for the guests.
func (b *inbox) close() {
	b.mu.Lock()
	b.closed, b.inputs = true, nil
	b.mu.Unlock()
	b.guests.Wait()
}

// ErrStopped is the error of a call after the end of the event loop.
var ErrStopped = errors.New("the server is stopping")

// Post queues inputs for the event loop. It never blocks, and returns false after the end
// of the loop.
func (n *Node) Post(in ...Input) bool { return n.inbox.put(in...) }

// Run is Post, but if the loop is idle, the caller runs the round itself. That saves waking a
// thread, and may take one turn of the replica. The caller must hold no lock, and must not be
// locked to its thread, because the replica's coroutine would refuse that.
func (n *Node) Run(in ...Input) bool {
	round, ok := n.inbox.offer(true, in)
	if round != nil {
		defer n.inbox.guests.Done()
		n.runRound(round)
	}
	return ok
}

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
