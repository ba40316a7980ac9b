package node

import (
	"math"
	"time"

	"diskv/replica"
)

// TickInterval is the longest interval between two ticks of a replica with work. An idle replica
// asks for fewer; see [replica.Replica.NextTick].
const TickInterval = 10 * time.Millisecond

const never = time.Duration(math.MaxInt64)

// alarm causes a round when no input does. Its times are uptimes.
type alarm struct {
	timer  timer
	setFor time.Duration // never: the timer has fired
	wanted time.Duration // by the hooks of this round
}

// ring runs a round for each expiry of the timer, until that is closed.
func (n *Node) ring() {
	rang := func(*replica.Replica) { n.alarm.setFor = never }
	for n.alarm.timer.wait() {
		n.Run(rang)
	}
}

// NextSecond returns a channel that delivers the next full second of the wall clock. Regular tasks
// that use it share one wake-up of the process.
func NextSecond() <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(time.Second).Add(time.Second).Sub(now))
}

// TickBy asks for another round at this uptime or earlier. Only the loop may call it, and each
// round forgets the requests of earlier ones.
func (n *Node) TickBy(uptime time.Duration) { n.alarm.wanted = min(n.alarm.wanted, uptime) }

// setAlarm ends a round. It never postpones the timer: a change in each round would cost more
// than a rare needless round.
func (n *Node) setAlarm() {
	a := &n.alarm
	due := min(a.wanted, n.replica.NextTick(TickInterval))
	a.wanted = never
	if due < a.setFor {
		a.setFor = due
		a.timer.set(due - n.Uptime())
	}
}
