package sim

import (
	"fmt"
	"time"

	"diskv/replica"
)

// plan has all random parameters of a group, drawn at the start of a run. Not every run has
// every kind of fault, because some events are common only without the others.
type plan struct {
	size    int // at which the group forms
	replica replica.Options
	load
	changePlan

	tick         time.Duration // interval between two ticks of a driver
	asksForTicks bool          // drivers follow replica.NextTick, as diskvd does
	eager        bool          // the log's goroutine itself sends messages that waited for a sync
	drift        float64       // maximum deviation of a clock rate from 1
	leases       bool          // members read under leases if the group's setting allows; see leases.go
	wallOff      time.Duration // error of one member's wall clock

	heavy      uint64  // one in so many commands takes long; 0: none
	massive    uint64  // one in so many commands is a mass deletion; 0: none
	ownOptions float64 // probability that a process has other options than the rest
	bandwidth  int     // of a link in bytes a second; 0: no limit

	ordered bool // links deliver messages in order, like a stream
	delay   time.Duration
	tail    float64 // probability of a late message
	late    time.Duration
	loss    float64
	double  float64
	lostSig float64 // probability that a sender learns of a loss

	sync     time.Duration // mean duration of a sync
	syncTail float64       // probability of a slow sync
	slow     time.Duration
	segment  int     // maximum number of records in a log segment
	piece    int     // maximum number of bytes in a read from a snapshot
	badSave  float64 // probability of an error in reading or writing a snapshot

	faultEvery time.Duration // mean interval between two faults
	faults     [faultKinds]float64
	fatal      float64 // probability of a crash in the middle of an output
	stall      float64 // probability of a pause in the middle of an output

	bootstrap float64       // probability that a member without its disk starts as one of a new group
	hoard     float64       // probability that a message is delayed until its sender has lost its disk
	ambush    bool          // run the interleaving that endangers recovery most
	doom      time.Duration // time at which a majority loses its disks, or 0
}

// load has the parameters of the clients.
type load struct {
	clients int           // with sessions and retries
	plain   int           // clients without them
	workers int           // clients with blocking pops
	think   time.Duration // mean pause of a client between two operations
	timeout time.Duration // time limit of a client for an answer
	value   int           // maximum size of a value in bytes
	roam    float64       // probability that a client starts an operation at a random member
	hot     float64       // probability of an operation on the most contended key
	change  time.Duration // mean interval between two commands of the operator
	back    float64       // probability that the operator lets an outside group join
	late    float64       // probability of a late copy of a session operation
}

// sizes lists the sizes of groups. Repeated sizes have a higher probability.
var sizes = []int{1, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 5, 7}

// newPlan draws a plan.
func newPlan(d dice) plan {
	p := plan{
		size: sizes[d.IntN(len(sizes))],

		load: load{
			clients: 2 + d.IntN(5),
			think:   d.between(5*time.Millisecond, 50*time.Millisecond),
			timeout: d.between(100*time.Millisecond, 2*time.Second),
			value:   8 + d.IntN(60),
			roam:    d.Float64() * d.Float64(),
			hot:     d.Float64() * 0.7,
		},

		tick:  d.between(5*time.Millisecond, 25*time.Millisecond),
		eager: d.chance(0.5),
		drift: 0.3,

		ordered: d.chance(0.5),
		delay:   d.between(200*time.Microsecond, 3*time.Millisecond),
		lostSig: d.Float64(),

		sync:    d.between(200*time.Microsecond, 6*time.Millisecond),
		segment: 5 + d.IntN(100), piece: 100 + d.IntN(4000),
	}
	timeout := d.between(80*time.Millisecond, 300*time.Millisecond)
	p.faultEvery = d.between(2*timeout, 12*timeout)
	if d.chance(0.25) {
		p.faultEvery = d.between(timeout/2, 2*timeout)
	}
	p.replica = replica.Options{
		ElectionTimeout:  timeout,
		Heartbeat:        timeout / time.Duration(3+d.IntN(5)),
		MaxBatchBytes:    64 + d.IntN(2000),
		MaxUnsynced:      1 + d.IntN(4),
		RequestTimeout:   d.between(500*time.Millisecond, 4*time.Second),
		SnapshotMinBytes: 1<<10 + d.Int64N(16<<10),
		IdleTime:         d.between(100*time.Millisecond, time.Second),
		WindowBytes:      200 + d.IntN(6<<10),
		MessageBytes:     200 + d.IntN(4<<10),
		InflightBytes:    1<<10 + d.IntN(16<<10),
	}
	if p.asksForTicks = p.tick%4 != 0; p.asksForTicks { // a part of tick is as random as a new draw
		p.replica.ReserveDelay, p.replica.IdleHeartbeat = p.tick/2, 2*p.replica.Heartbeat
		p.replica.GatherTime, p.replica.GatherClients = p.tick/2, 3
	}
	if d.chance(0.3) {
		p.replica.MessageBytes = 64 + d.IntN(200)
	}
	if d.chance(0.15) {
		p.replica.MaxQueueBytes = 100 + d.IntN(400)
	}
	if d.chance(0.2) {
		p.replica.SnapshotMinBytes = 1 << 30 // no snapshots, and so long replays
	}
	if d.chance(0.2) {
		p.value = 400 + d.IntN(1000)
	}
	if d.chance(0.15) {
		// Transfers are slow, and the log grows meanwhile.
		p.piece, p.value, p.hot = 5+d.IntN(30), 200+d.IntN(1000), 0.9
		p.replica.SnapshotMinBytes = 256
	}
	if d.chance(0.5) {
		p.wallOff = d.between(-50*time.Minute, 50*time.Minute)
	}
	if d.chance(0.7) {
		p.loss = d.Float64() * 0.1
	}
	if d.chance(0.5) {
		p.double = d.Float64() * 0.1
	}
	if d.chance(0.6) {
		p.tail, p.late = d.Float64()*0.05, d.between(20*time.Millisecond, 2*time.Second)
	}
	if d.chance(0.4) {
		p.syncTail, p.slow = d.Float64()*0.05, d.between(20*time.Millisecond, 800*time.Millisecond)
	}
	if d.chance(0.2) {
		p.badSave = d.Float64() * 0.5
	}
	for k := range p.faults {
		if d.chance(0.6) {
			p.faults[k] = d.Float64()
		}
	}
	if d.chance(0.6) {
		p.fatal = d.Float64() * 0.004
	}
	if d.chance(0.4) {
		p.stall = d.Float64() * 0.004
	}
	p.plain, p.workers = d.IntN(3), d.IntN(3)
	p.drawLosses(d)
	p.drawResources(d)
	if d.chance(0.5) {
		p.replica.CatchUpBytes = 100<<10 + d.IntN(1<<20)
	}
	return p
}

// drawResources draws the speed of processors and links, and the differences of members.
func (p *plan) drawResources(d dice) {
	p.replica.TurnWork = 1 << d.IntN(24)
	p.replica.UpgradeDelay = d.between(time.Millisecond, time.Second)
	p.ownOptions = max(0, d.Float64()-0.5) * 2
	if d.chance(0.3) {
		p.heavy = 1 << d.IntN(5)
	}
	if d.chance(0.3) {
		p.bandwidth = 16 << 10 << d.IntN(6)
	}
	p.replica.UndoTime = p.replica.RequestTimeout
	if d.chance(0.3) {
		p.massive = 8 << d.IntN(5)
	}
}

// drawLosses draws the faults of disks. Groups of one or two members have none, because
// they tolerate no loss.
func (p *plan) drawLosses(d dice) {
	losses := p.size >= 3 && d.chance(0.7)
	if !losses {
		for k := faultLose; k < faultKinds; k++ {
			p.faults[k] = 0
		}
		return
	}
	p.bootstrap = max(0, d.Float64()-0.3)
	if d.chance(0.5) {
		p.faults[faultCopy], p.faults[faultPutBack] = 2, 2
		p.faults[faultLose] = max(0.5, p.faults[faultLose])
	}
	if d.chance(0.6) {
		p.hoard = d.Float64() * d.Float64() * 0.3
	}
	if d.chance(0.1) {
		p.doom = d.between(500*time.Millisecond, 4*time.Second)
	}
	if p.size >= 5 && p.size%2 == 1 && d.chance(0.7) {
		p.ambush = true
		p.faultEvery *= 4
		p.loss /= 4
	}
}

func (p *plan) String() string {
	links := "unordered"
	if p.ordered {
		links = "ordered"
	}
	s := fmt.Sprintf("%d members, %d clients, %s links, loss %.1f%%, double %.1f%%, late %.1f%%, election timeout %v, fault every %v",
		p.size, p.clients, links, 100*p.loss, 100*p.double, 100*p.tail, p.replica.ElectionTimeout, p.faultEvery)
	if p.hoard > 0 {
		s += fmt.Sprintf(", %.1f%% held back", 100*p.hoard)
	}
	if p.leases {
		s += ", leases"
	}
	if p.ambush {
		s += ", ambushes"
	}
	if p.orderEvery > 0 {
		s += fmt.Sprintf(", a change of members every %v", p.orderEvery)
	}
	if p.doom > 0 {
		s += fmt.Sprintf(", a majority lost after %v", p.doom)
	}
	return s
}
