package sim

import (
	"time"

	"diskv/paxos"
)

// changePlan has the parameters of a group whose members change.
type changePlan struct {
	orderEvery time.Duration // mean interval between two orders of the steward; 0: there is none
	wanted     int           // the size to which the group tends
	strike     float64       // probability of a fault when a Change is proposed or chosen
	porous     bool          // members take messages of former members, though they know better
}

// changeSizes lists the first sizes of groups in short runs about changes.
var changeSizes = []int{1, 1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 6}

// changesMembers reports whether members change in this run. The checks of jumping clocks assume a
// fixed majority.
func (w *world) changesMembers() bool {
	return w.changes || !w.follows && !w.jumps() && newDice(w.seed, 17).chance(changingShare(w.light))
}

func changingShare(light bool) float64 {
	if light {
		return 0.15
	}
	return 0.4
}

// drawChanges adds changes of the members to a plan. brief selects a short run about these.
func (p *plan) drawChanges(d dice, brief bool) {
	timeout := p.replica.ElectionTimeout
	p.changePlan = changePlan{
		orderEvery: d.between(2*timeout, 10*timeout), wanted: 2 + d.IntN(paxos.MaxReplicas-2),
		strike: d.Float64() * 0.6, porous: d.chance(0.3),
	}
	p.wallOff, p.doom = 0, 0 // both assume a fixed majority
	if d.chance(0.7) {
		for k := faultLose; k < faultKinds; k++ {
			p.faults[k] = max(p.faults[k], d.Float64())
		}
		p.hoard = max(p.hoard, d.Float64()*d.Float64()*0.3)
	}
	if !brief {
		return
	}
	p.size = changeSizes[d.IntN(len(changeSizes))]
	p.wanted = min(max(p.size+d.IntN(5)-2, 1), paxos.MaxReplicas)
	p.orderEvery = d.between(timeout/4, timeout)
	p.tick, p.faultEvery = timeout/3, p.faultEvery/2
	p.plain, p.workers = 1, d.IntN(2)
	p.faults[faultRollOut], p.faults[faultClockStep], p.faults[faultShrink] = 0, 0, p.faults[faultShrink]/4
}

// The limits of the faults in a short run about changes.
const (
	leastOrders, mostOrders = 1, 4
	briefTimeouts           = 20 // election timeouts
)

// sufferChanges runs the faults until the steward has given some orders.
func (w *group) sufferChanges() {
	s, timeout := w.steward, w.plan.replica.ElectionTimeout
	orders := leastOrders + s.dice.IntN(mostOrders-leastOrders+1)
	w.runUntil(briefTimeouts*timeout, func() bool { return s.ended >= orders && w.membership().At != 0 })
	w.sleep(s.dice.around(timeout))
}
