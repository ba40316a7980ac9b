package sim

import "time"

// lightAmbushes is the number of ambushes in a light run.
const lightAmbushes = 2

// lighten turns a plan into one for a short run about the clients of all members. Most events
// of a run are ticks and heartbeats, so these become rare. Messages and syncs become slow, so
// that faults often find requests under way.
func (p *plan) lighten(d dice) {
	o := &p.replica
	timeout := d.between(250*time.Millisecond, 600*time.Millisecond)
	o.ElectionTimeout, o.Heartbeat, p.tick = timeout, timeout/3, timeout/time.Duration(4+d.IntN(3))
	o.RequestTimeout = d.between(timeout, 12*timeout)
	o.UndoTime = o.RequestTimeout
	o.IdleTime = d.between(4*timeout, 40*timeout)
	o.UpgradeDelay = d.between(time.Millisecond, timeout)
	o.SnapshotMinBytes = 1<<10 + d.Int64N(12<<10)
	o.WindowBytes = 200 + d.IntN(1<<10)
	o.MessageBytes, o.TurnWork = max(o.MessageBytes, 1<<10), max(o.TurnWork, 1<<8)

	p.size = lightSizes[d.IntN(len(lightSizes))]
	p.delay, p.sync = d.between(timeout/200, timeout/25), d.between(timeout/200, timeout/40)
	p.piece, p.value = 4<<10, min(p.value, 60)
	p.ordered = d.chance(0.8)
	p.loss, p.tail, p.badSave, p.ownOptions = p.loss/3, p.tail/3, 0, 0
	p.heavy, p.bandwidth = p.heavy*8, p.bandwidth*4
	p.faultEvery = d.between(3*timeout, 15*timeout)
	p.ambush, p.doom = false, 0
	if p.size < 3 {
		clear(p.faults[faultLose:])
	}
	p.clients, p.plain, p.workers = 1, 2+d.IntN(2), 1+d.IntN(3)
	p.think, p.timeout = d.between(timeout/2, 2*timeout), d.between(timeout, 4*timeout)
}

// lightSizes lists the sizes of groups in light runs.
var lightSizes = []int{2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5}
