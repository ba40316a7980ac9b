package node

import (
	"math"
	"sync"

	"diskv/paxos"
)

// A follower applies one slot during the fsync of the next. If only the loop could send its vote for that one, the
// leader would wait for the end of that turn too. So the writer of the log sends the votes that its fsync has made durable.

// heldVotes has the messages that must not leave before a sync has finished, in order. Any goroutine may use it.
type heldVotes struct {
	mu   sync.Mutex
	held []heldBack
}

// heldBack has the messages that wait for one sync.
type heldBack struct {
	sync     uint64 // the replica's number for it
	index    uint64 // of its last record in the log, or unwritten
	messages []paxos.Envelope
}

// unwritten is the index of a sync whose log has been given up. A later sync covers it.
const unwritten = math.MaxUint64

// hold adds the messages of an output. pending has the syncs under way.
func (v *heldVotes) hold(messages []paxos.Envelope, sync uint64, pending []pendingSync) {
	h := heldBack{sync: sync, index: unwritten, messages: messages}
	if last := len(pending) - 1; last >= 0 && pending[last].sync == sync {
		h.index = pending[last].index
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.held = append(v.held, h)
}

// release sends the first messages, as long as their syncs are durable.
func (v *heldVotes) release(isDurable func(*heldBack) bool, send func([]paxos.Envelope)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for len(v.held) > 0 && isDurable(&v.held[0]) {
		send(v.held[0].messages)
		v.held[0] = heldBack{}
		v.held = v.held[1:]
	}
}

// drop drops all messages.
func (v *heldVotes) drop() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.held = nil
}

// sendVotes sends the messages that have waited for durable syncs.
func (n *Node) sendVotes(isDurable func(*heldBack) bool) {
	if n.failure.Load() != nil {
		return
	}
	n.votes.release(isDurable, n.sendAll)
	n.transport.Dispatch()
}
