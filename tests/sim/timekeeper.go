package sim

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
)

// The timekeepers are clients of the runs in which clocks jump. They set keys with a time
// to live, ask how long these have to live, and compete for a lock.
const timekeepers = 2

const (
	keyTimed = 't' // set once, with a time to live
	keyLock  = 'k' // SET NX with a time to live

	// timedKeys is the number of the newest keys, about which timekeepers ask most.
	timedKeys = 8
	// longestTTL is the longest time to live.
	longestTTL = 365 * 24 * time.Hour
	// timeTolerance covers the resolution of log time.
	timeTolerance = 100 * time.Millisecond
	// dateTolerance is for dates. The median of the wall clocks drifts with the monotonic ones,
	// which differ by 30 % here.
	dateTolerance = 15 * time.Second
)

// startTimekeepers adds the clients.
func (w *world) startTimekeepers() {
	for range timekeepers {
		c := newClient(w, len(w.clients))
		w.clients = append(w.clients, c)
		w.after(c.dice.around(50*time.Millisecond), c.keepTime)
	}
}

// keepTime runs operations until the faults stop.
func (c *client) keepTime() {
	w := c.w
	if w.calm {
		c.idle = true
		return
	}
	op := w.timedOperation(c)
	op.then = func(*operation) { w.after(c.dice.around(30*time.Millisecond), c.keepTime) }
	w.record(op)
	c.begin(op)
}

// timedOperation draws the next operation of a timekeeper.
func (w *world) timedOperation(c *client) *operation {
	d := c.dice
	op := &operation{client: c.id}
	switch p := d.Float64(); {
	case p < 0.3:
		op.verb, op.key, op.ttl = verbLock, string(keyLock), d.between(50*time.Millisecond, 3*time.Second)
	case p < 0.8 && len(w.timed) > 0:
		keys := w.timed
		if d.chance(0.7) {
			keys = keys[max(0, len(keys)-timedKeys):]
		}
		op.verb, op.key = verbLeft, keys[d.IntN(len(keys))]
		return op
	default:
		op.verb, op.key = verbPutFor, string(keyTimed)+strconv.Itoa(len(w.timed))
		op.ttl = d.between(0, time.Second) + drawJump(d).Abs()%longestTTL
		op.ttl = max(op.ttl.Truncate(time.Millisecond), time.Millisecond)
		if w.datesHold() && d.chance(0.5) {
			op.verb, op.date = verbPutUntil, epoch+int64(w.now+op.ttl)
		}
		w.timed = append(w.timed, op.key)
	}
	op.arg = w.marker(d)
	if d.chance(0.4) {
		c.once(op)
	}
	return op
}

// datesHold reports whether dates must be right: a majority of the wall clocks of every
// group is right at any time, and every member has applied a right date. Before that, a
// leader that hears one right clock and one wrong clock cannot tell them apart.
func (w *world) datesHold() bool {
	return !slices.ContainsFunc(w.stores, func(g *group) bool {
		return g.clockFaults.alone == nil || slices.ContainsFunc(g.nodes, func(n *node) bool { return !n.dated })
	})
}

// timeLeap is an advance of log time by wall clocks, after all voters had been down, or the date of a majority had jumped.
type timeLeap struct {
	at time.Duration
	by time.Duration
}

// leapt returns how far wall clocks advanced log time between two moments.
func (w *world) leapt(from, to time.Duration) time.Duration {
	sum := time.Duration(0)
	for _, l := range w.leaps {
		if l.at >= from && l.at <= to {
			sum += l.by
		}
	}
	return sum
}

// mostLog returns the most by which log time may advance between two moments.
func (w *world) mostLog(from, to time.Duration) time.Duration {
	return time.Duration(float64(to-from)*(1+w.maxDrift())) + timeTolerance + w.leapt(from, to)
}

// leastLog returns the least by which the log time of a single group must advance between
// two moments. Log time may stand still while the group does not work.
func (w *world) leastLog(from, to time.Duration) time.Duration {
	g := w.stores[0]
	works := time.Duration(0)
	for _, at := range g.clockFaults.works {
		if at >= from && at+workInterval <= to {
			works += workInterval
		}
	}
	return time.Duration(float64(works)*(1-w.maxDrift())) - timeTolerance
}

// checkTimed checks the time that a key had to live. ops has one write, and then reads.
func (w *world) checkTimed(ops []*operation) {
	set := ops[0]
	if set.ret == never {
		return
	}
	tolerance := time.Duration(0)
	if set.verb == verbPutUntil {
		tolerance = dateTolerance
	}
	for _, op := range ops[1:] {
		if op.verb != verbLeft || op.ret == never || op.call < set.ret {
			continue
		}
		ms, err := strconv.ParseInt(strings.TrimSpace(strings.TrimPrefix(op.reply, "*1\r\n")[1:]), 10, 64)
		if err != nil || ms == -1 {
			w.fail("%v: %q, after %v", op, op.reply, set)
		}
		left := time.Duration(max(ms, 0)) * time.Millisecond
		if least := set.ttl - w.mostLog(set.call, op.ret) - tolerance; left < least {
			w.fail("at %v key %s has %v to live, and must have %v at least: %v, from %v to %v",
				op.ret, op.key, left, least, set, set.call, set.ret)
		}
		if most := set.ttl - w.leastLog(set.ret, op.call) + tolerance; w.moves == nil && left > max(most, 0) {
			w.fail("at %v key %s has %v to live, and must have %v at most: %v, from %v to %v",
				op.call, op.key, left, most, set, set.call, set.ret)
		}
		w.mark("time left")
		if set.verb == verbPutUntil {
			w.mark("date kept")
		}
	}
}

// checkLock checks that no two clients held the lock at once.
func (w *world) checkLock(ops []*operation) {
	var held *operation
	for _, op := range ops {
		if op.verb != verbLock || op.ret == never || op.reply != string(resp.AppendSimple(nil, "OK")) {
			continue
		}
		if held != nil && op.call > held.ret && w.mostLog(held.call, op.ret) < held.ttl {
			w.fail("two clients hold a lock: %v, from %v to %v, and %v, from %v to %v",
				held, held.call, held.ret, op, op.call, op.ret)
		}
		held = op
		w.mark("locked")
	}
}
