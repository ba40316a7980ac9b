package node

import (
	"time"

	"diskv/replica"
)

// suspends notices that the machine has slept. The monotonic clock stands still meanwhile, so a read lease would
// seem to go on. But the kernel adds the sleep to the wall clock, which otherwise keeps in step with the monotonic one.
// That needs no further system call, as CLOCK_BOOTTIME would, and also shows a virtual machine whose clock is set
// after a freeze. A false alarm only costs some questions.
type suspends struct{ lead time.Duration }

// leastSuspend is more than the time between the readings of both clocks, unless the thread loses its processor.
const leastSuspend = time.Millisecond

// happened reports whether the clocks have parted since the last call.
func (s *suspends) happened(now replica.Time) bool {
	before := s.lead
	s.lead = time.Duration(now.Wall) - now.Mono
	return (s.lead - before).Abs() > leastSuspend
}

// RetireLease gives this member's read lease back before it stops, so that no write waits for the lease's end.
func (n *Node) RetireLease() {
	leader, follows := -1, false
	_ = n.Do(func(r *replica.Replica) { // after the end of the loop there is no lease
		r.RetireLease()
		id, known, leading := r.Leader()
		leader, follows = int(id), known && !leading
	})
	// The transport drops its queues when it closes.
	for end := n.Uptime() + returnPatience; follows && n.Uptime() < end && n.queuesFor(leader); {
		time.Sleep(time.Millisecond)
	}
}

const returnPatience = 50 * time.Millisecond

func (n *Node) queuesFor(member int) bool {
	for _, p := range n.Peers() {
		if int(p.Peer) == member {
			return p.Connected && p.QueuedBytes > 0
		}
	}
	return false
}
