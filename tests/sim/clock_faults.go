package sim

import (
	"cmp"
	"math"
	"slices"
	"time"

	"diskv/paxos"
)

// clockFaults has the parameters of jumping wall clocks and paused machines.
type clockFaults struct {
	dice  dice
	every time.Duration // mean interval between two faults; 0: there are none
	still float64       // probability that machines pause, instead of a jump
	alone *node         // the only member whose wall clock jumps, or nil

	works []time.Duration // the starts of intervals in which the group worked
	past  []pastWall
}

// pastWall is the lead that a wall clock had until some moment.
type pastWall struct {
	id    paxos.ReplicaID
	ahead time.Duration
	until time.Duration
}

// workInterval is the time between two looks whether a group works. settleTime is the time
// after a pause or a change of leaders in which log time may still fall behind.
const (
	workInterval = 50 * time.Millisecond
	settleTime   = 3 * time.Second
)

// watchWork records when the group works: for a while, all members have run with the same leader, and a majority
// could write. Without that no entry keeps the time, so a restart with a wrong wall clock cannot know it.
func (w *group) watchWork() {
	var since time.Duration
	var last *node
	w.repeat(func() time.Duration { return workInterval }, func() {
		leader := w.leader()
		for _, n := range w.nodes {
			if n.rep == nil || n.frozen || n.paused > w.now {
				leader = nil
			}
		}
		if leader == nil || leader != last || !w.majorityCanSync() {
			since = w.now
		} else if w.now-since > settleTime {
			w.clockFaults.works = append(w.clockFaults.works, w.now-workInterval)
		}
		last = leader
	})
}

// The jumps of wall clocks. The longest ones are those of machines that lost their date.
const (
	leastJump = time.Minute
	mostJump  = 50 * 365 * 24 * time.Hour
)

// startClockFaults lets the clocks of a group jump until the faults stop.
func (w *group) startClockFaults() {
	f := &w.clockFaults
	f.dice = w.newDice(50)
	d := f.dice
	f.every = d.between(100*time.Millisecond, 3*time.Second)
	f.still = d.Float64() * 0.5
	if w.plan.size >= 3 && d.chance(0.4) {
		f.alone = w.nodes[d.IntN(len(w.nodes))]
		for _, n := range w.nodes {
			if n.clock.wall.Abs() > time.Second {
				f.alone = n
			}
		}
	}
	w.watchWork()
	w.sometimes(d, f.every, func() {
		if d.chance(f.still) {
			w.pauseMachines()
		} else {
			w.jump()
		}
	})
}

// jump changes the wall clocks of some members, whether they run or not.
func (w *group) jump() {
	f := &w.clockFaults
	by := drawJump(f.dice)
	if f.alone != nil {
		w.setWall(f.alone, by)
		return
	}
	share := f.dice.Float64() * 1.5 // often all of them
	alike := f.dice.chance(0.5)
	for _, n := range w.nodes {
		if f.dice.Float64() >= share {
			continue
		}
		if !alike {
			by = drawJump(f.dice)
		}
		w.setWall(n, by)
	}
}

func (w *group) setWall(n *node, ahead time.Duration) {
	w.mark("clock jump")
	w.printf("the wall clock of member %d is %v ahead", n.id, ahead)
	w.clockFaults.past = append(w.clockFaults.past, pastWall{id: n.id, ahead: n.clock.wall, until: w.now})
	n.clock.wall = ahead
}

// Leap implements replica.Leaping.
func (m keyMachine) Leap(by time.Duration) { m.store.Leap(by) }

// checkLeap checks that a leader leaps only to a date that the clocks of a majority have just shown.
func (w *group) checkLeap(leader *node, by time.Duration) {
	const (
		reportAge = 5 * time.Second
		tolerance = 3 * time.Second // between a right clock and the majority
	)
	w.mark("date leapt")
	w.leaps = append(w.leaps, timeLeap{at: w.now, by: by})
	st := leader.rep.Status()
	logTime, _ := leader.rep.LeaderTime()
	least := time.Duration(logTime+st.WallTime-st.LogTime-epoch) + by - w.now - tolerance
	var ahead paxos.Members
	for _, n := range w.hosts {
		if n.clock.wall >= least {
			ahead = ahead.With(n.id)
		}
	}
	for _, p := range w.clockFaults.past {
		if p.ahead >= least && w.now-p.until < reportAge {
			ahead = ahead.With(p.id)
		}
	}
	if voters := leader.rep.Members().Voters; (ahead&voters).Size() < voters.Quorum() || by >= longestTTL {
		w.fail("member %d leaps by %v, with the clocks of %v", leader.id, by, ahead)
	}
}

// drawJump returns the new error of a wall clock: none, or minutes to years.
func drawJump(d dice) time.Duration {
	if d.chance(0.3) {
		return 0
	}
	by := time.Duration(float64(leastJump) * math.Pow(float64(mostJump/leastJump), d.Float64()))
	if d.chance(0.5) {
		return -by
	}
	return by
}

// pauseMachines suspends one member or all, together with their monotonic clocks.
func (w *group) pauseMachines() {
	d := w.clockFaults.dice
	long := d.between(0, 3*time.Second)
	if d.chance(0.3) {
		for _, n := range w.nodes {
			w.freeze(n, long)
		}
		return
	}
	w.freeze(w.nodes[d.IntN(len(w.nodes))], long)
}

// spreadOfStarts returns how far apart the groups have begun their log times. Each one takes the date of its own wall clocks.
func (w *world) spreadOfStarts() time.Duration {
	starts := []int64{epoch}
	for _, g := range w.stores {
		starts = append(starts, cmp.Or(g.firstTime, epoch))
	}
	return time.Duration(slices.Max(starts) - slices.Min(starts))
}
