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
	timer  *time.Timer
	setFor time.Duration // never: the timer has fired
	wanted time.Duration // by the hooks of this round
}

func newAlarm() alarm { return alarm{timer: time.NewTimer(never), setFor: never, wanted: never} }

// rang is the input that follows the timer.
func (a *alarm) rang(*replica.Replica) { a.setFor = never }

// TickBy asks for another round at this uptime or earlier. Only the loop may call it, and each
// round forgets the requests of earlier ones.
func (n *Node) TickBy(uptime time.Duration) { n.alarm.wanted = min(n.alarm.wanted, uptime) }

// setAlarm ends a round. It never postpones the timer: each change may wake a thread, which
// costs more than a rare needless round.
func (n *Node) setAlarm() {
	a := &n.alarm
	due := min(a.wanted, n.replica.NextTick(TickInterval))
	a.wanted = never
	if due < a.setFor {
		a.setFor = due
		a.timer.Reset(due - n.Uptime())
	}
}
