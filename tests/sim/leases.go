package sim

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// In half of the runs the members read under leases. Their clocks then differ by as much as leases allow, and in the
// other runs by more. A few reads seldom meet the short time in which a wrong lease would show. So after every step the
// checker looks at all leases, by their holders' clocks:
//
//   - A member with a lease knows every slot that any member has begun to apply.
//   - No such slot was chosen under a later ballot than that of a lease.
//   - A follower's bound on log time is not below its leader's clock.
//   - A read may come from an older state than others had at its arrival, but no later slot has written its keys.

// leaseDrift is the largest deviation of a clock's rate from 1. The slowest clock has nine tenths of the fastest one's.
const leaseDrift = 0.0526

// leaseFacts is the checker's knowledge for leases.
type leaseFacts struct {
	begun  paxos.Slot              // the highest slot that any member has begun to apply
	writes map[string][]paxos.Slot // by key, in order
}

// drawLeases decides whether a plan has leases.
func (p *plan) drawLeases(d dice, surely bool) {
	if p.leases = d.chance(0.5) || surely; p.leases && d.chance(0.7) {
		p.replica.LeaseTime = paxos.LongestLease // often more than the election timeout
	}
}

// leaseRate returns the rate of a clock, most often an extreme one. x is uniform from -1 to 1.
func leaseRate(x float64) float64 { return 1 + max(-1, min(3*x, 1))*leaseDrift }

// LocalReads implements replica.Leasing.
func (m keyMachine) LocalReads() bool { return m.node.w.plan.leases && m.store.LocalReads() }

// Footprint implements replica.Leasing.
func (m keyMachine) Footprint(command []byte, visit func([]byte)) bool {
	return m.store.Footprint(command, visit)
}

const leaseSetting = "local-reads"

func switchesLeases(command []byte) bool { return bytes.Contains(command, []byte(leaseSetting)) }

// startLeases adds an operator who changes the setting and stops members, and readers who keep the leases alive.
func (w *group) startLeases() {
	if !w.plan.leases || w.moves != nil {
		return
	}
	d, timeout := w.newDice(71), w.plan.replica.ElectionTimeout
	w.sometimes(d, 4*timeout, func() {
		switch n := w.leader(); {
		case n == nil || n.rep.Level() < release.LocalReads:
		case !n.machine().store.LocalReads():
			n.setLeases("yes")
		case d.chance(0.05):
			w.mark("leases: turned off")
			n.setLeases("no")
		case d.chance(0.1) && w.scene == nil:
			w.stop(w.drawNode(d))
		}
	})
	if w.aboutLeases {
		w.reader(d)
		w.reader(d)
	}
}

// reader reads at random members until the faults stop. It waits for its replies, because the check of
// a history takes twice as long with each further concurrent read.
func (w *group) reader(d dice) {
	w.after(d.around(w.plan.replica.ElectionTimeout*2/3), func() {
		if w.calm {
			return
		}
		ops := []*operation{w.plainRead(w.drawKey(d).name)}
		if d.chance(0.3) {
			ops = append(ops, w.plainRead(w.drawKey(d).name))
		}
		w.pipeline(w.drawNode(d), ops, func() { w.reader(d) })
	})
}

func (n *node) setLeases(value string) {
	cmd := kv.Command{Args: words("DISKV.SETTINGS", leaseSetting, value)}
	n.put(func(r *replica.Replica) { r.Propose(nil, cmd.Append(nil)) })
}

// leased reports whether a member would use its lease for a read that arrives now. One that was suspended would not.
func (n *node) leased() bool {
	return n.runs() && !n.frozen && n.clock.read(n.w.now).Mono < n.lease.Until
}

// checkLeases follows each step of a member.
func (n *node) checkLeases(st *replica.Status) {
	w, c := n.w, n.w.check
	n.markLeases(st)
	n.lease, n.reads = st.Lease, st.Reads
	for _, h := range w.hosts {
		switch {
		case !h.leased():
		case h.lease.Last < c.begun:
			w.fail("member %v has a lease and knows the slots up to %d; another one has begun slot %d", h, h.lease.Last, c.begun)
		case h.ballot.Less(c.slot(c.begun).ballot):
			w.fail("member %v has a lease under ballot %v; slot %d was chosen under %v", h, h.ballot, c.begun, c.slot(c.begun).ballot)
		}
		if !n.leased() || n.led || !h.led || h.ballot != n.ballot {
			continue
		}
		if now, _ := h.rep.LeaderTime(); now > n.lease.LatestTime {
			w.fail("the clock of leader %v is %v past the bound of member %v", h, time.Duration(now-n.lease.LatestTime), n)
		}
	}
}

// markLeases marks the events of a member's last step.
func (n *node) markLeases(st *replica.Status) {
	w := n.w
	took := func(p replica.ReadPath) bool { return st.Reads[p] > n.reads[p] }
	switch {
	case !took(replica.ReadLocal) || st.Lease.Until == 0:
	case n.led:
		w.mark("leases: local read at the leader")
	case st.Lease.Last > st.Applied:
		w.mark("leases: local read beside a write")
	default:
		w.mark("leases: local read at a follower")
	}
	if took(replica.ReadKeyInDoubt) {
		w.mark("leases: key in doubt")
	}
	if took(replica.ReadUnnamedKeys) {
		w.mark("leases: unnamed keys in doubt")
	}
	if took(replica.ReadTimeInDoubt) {
		w.mark("leases: time in doubt")
	}
	if took(replica.ReadBehindAnother) {
		w.mark("leases: read follows one that asks")
	}
	if st.Lease.Until != 0 && st.Lease.Certain < st.Applied {
		w.mark("leases: applied slot in doubt for blocked clients")
	}
}

// sentLease marks a message about leases.
func (c *checker) sentLease(n *node, m paxos.Lease) {
	switch changing := n.rep.Members().Joining != 0; {
	case m.Step == paxos.LeaseRecall:
		c.w.mark("leases: recalled")
	case m.Step == paxos.LeaseRelease && changing:
		c.w.mark("leases: voters released while a member joins")
	case m.Step == paxos.LeaseRelease:
		c.w.mark("leases: voters released")
	case m.Step == paxos.LeaseGrant && n.w.nodeWithLostDisk():
		c.w.mark("leases: granted beside a lost disk")
	}
}

func (w *group) nodeWithLostDisk() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.intact() })
}

// keysOf returns the keys that an encoded command names, and whether it writes.
func keysOf(command []byte) (keys [][]byte, write bool) {
	p, ok := kv.PrepareEncoded(command)
	if !ok {
		return nil, false
	}
	return p.Spec.Keys(p.Command.Args), p.Write
}

// readsOvertake reports whether a read may run before the writes of other keys: under a lease, or while they wait for the disk.
func (w *group) readsOvertake() bool { return w.plan.leases || w.aboutValues }

// wrote records the first execution of a client's command.
func (c *checker) wrote(s paxos.Slot, command []byte) {
	if !c.w.readsOvertake() {
		return
	}
	keys, write := keysOf(command)
	for i := 0; write && i < len(keys); i++ {
		c.writes[string(keys[i])] = append(c.writes[string(keys[i])], s)
	}
}

// stale reports whether the state of a slot is too old for a query. floor had been applied at its arrival.
func (c *checker) stale(query []byte, state, floor paxos.Slot) bool {
	if state >= floor || !c.w.readsOvertake() {
		return state < floor
	}
	keys, _ := keysOf(query)
	return len(keys) == 0 || slices.ContainsFunc(keys, func(key []byte) bool {
		return slices.ContainsFunc(c.writes[string(key)], func(s paxos.Slot) bool { return state < s && s <= floor })
	})
}
