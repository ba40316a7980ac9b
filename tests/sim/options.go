package sim

import (
	"strconv"
	"strings"

	"diskv/internal/state/groupopt"
	"diskv/paxos"
	"diskv/replica"
)

// In some groups an operator restarts members with other options: a forgotten archive, another number of
// databases, too little memory, or no access to the archive. The group must keep its options and its keys.

// ownOptions describes the options of one machine.
type ownOptions struct {
	slipped       bool  // its next starts have other flags
	memory        int64 // replaces --max-memory; 0: no
	cannotArchive bool
	unmounted     bool // it cannot archive until the faults stop
	everSmall     bool
}

// The options that the operator means to give to all members.
const (
	usualArchive   = "/archive"
	usualDatabases = "16"
)

func (w *group) slipsOptions() bool { return newDice(w.seed, 90).chance(0.3) }

// flags returns the flags of a member's next process. No two machines slip alike.
func (n *node) flags() groupopt.Flags {
	f := groupopt.Flags{Values: groupopt.Values{"", "1h0m0s", usualDatabases, "yes", "mymaster", "no"}}
	if n.own.slipped && !n.w.calm {
		f.Values[groupopt.Databases], f.Named = strconv.Itoa(17+n.host%40), f.Named.With(groupopt.Databases)
	} else {
		f.Values[groupopt.Archive], f.Named = usualArchive, f.Named.With(groupopt.Archive)
	}
	return f
}

// startOptionSlips restarts members with other options until the faults stop.
func (w *group) startOptionSlips() {
	if !w.slipsOptions() {
		return
	}
	d := w.newDice(91)
	if d.chance(0.5) { // a mount is missing for a long time
		for _, n := range w.nodes {
			n.own.unmounted = d.chance(0.5)
		}
	}
	timeout := w.plan.replica.ElectionTimeout
	w.sometimes(d, 10*timeout, func() {
		n := w.drawNode(d)
		if leader := w.leader(); leader != nil && d.chance(0.5) {
			n = leader
		}
		if n.rep == nil {
			return
		}
		w.faults++
		switch d.IntN(3) {
		case 0:
			n.own.slipped = true
			w.kill(n)
		case 1:
			n.own.memory, n.own.everSmall = max(int64(float64(n.machine().Memory())*(1.4+0.6*d.Float64())), 2), true
			w.kill(n)
		default:
			n.own.cannotArchive = true
		}
		w.printf("member %v has other options: %+v", n, n.own)
		w.after(d.around(40*timeout), func() { n.own = ownOptions{unmounted: n.own.unmounted, everSmall: n.own.everSmall} })
	})
}

// measure returns the resources of the member's machine.
func (n *node) measure() replica.Resources {
	r := n.resources
	n.own.everSmall = n.own.everSmall || r.MemoryLimit != 0
	if free := n.disk.free(); free != 0 {
		r.FreeDisk = uint64(free)
	}
	if r.FreeDisk != 0 {
		r.UsedDisk = uint64(n.disk.used())
	}
	if !n.w.calm {
		r.CannotArchive = n.own.cannotArchive || n.own.unmounted
		if n.own.memory != 0 {
			r.MemoryLimit = uint64(n.own.memory)
		}
	}
	return r
}

// GroupOptions implements replica.Configured.
func (m *machine) GroupOptions() *groupopt.Stored {
	if m.masters != nil {
		return m.masters.GroupOptions()
	}
	return m.store.GroupOptions()
}

// CanEvict implements replica.Evicting.
func (m keyMachine) CanEvict() bool { return m.store.CanEvict() }

// editedOptions checks the options after an edit. Only the flags of a single voter may have changed them.
func (m *machine) editedOptions(reply []byte) {
	w, stored := m.node.w, m.GroupOptions()
	if isError(reply) {
		w.fail("member %d refuses an edit of the options: %q", m.node.id, reply)
	}
	if location, ok := stored.Get(groupopt.Archive); ok && location != usualArchive {
		w.fail("the group has the archive %q", location)
	}
	switch databases, ok := stored.Get(groupopt.Databases); {
	case !ok:
	case databases == usualDatabases:
		w.mark("group keeps an option against a member's flag")
	case w.steward == nil && len(w.nodes) > 1:
		w.fail("the flag of one member has given the group %s databases", databases)
	}
}

// checkOptionsInForce checks that a stored option overrides the flag of a member, unless that is the only voter.
func (n *node) checkOptionsInForce() {
	stored, ok := n.rep.GroupOptions().Get(groupopt.Databases)
	if !ok || n.rep.Members().Voters == paxos.Only(n.id) {
		return
	}
	o := n.loop.Options()
	if o.Values[groupopt.Databases] != stored {
		n.w.fail("member %v has %s databases, and its group has %s", n, o.Values[groupopt.Databases], stored)
	}
	if o.Flags.Values[groupopt.Databases] != stored {
		n.w.mark("group's option is in force against a member's flag")
	}
}

// checkOptions checks a leader: it lets no member's lack of memory evict the data while some voter has room.
func (n *node) checkOptions(out *replica.Output) {
	w, m := n.w, n.machine()
	n.checkOptionsInForce()
	for _, e := range out.Events {
		if strings.HasPrefix(e.Text, "this member cannot write the archive") {
			w.mark("members: leader without access to the archive hands over")
		}
	}
	if !n.led || w.steward != nil || m.store == nil || n.rep.Paused() || !m.store.CanEvict() || len(w.members(func(n *node) bool { return !n.own.everSmall })) == 0 {
		return
	}
	used, limit := n.rep.Memory()
	switch room, _ := n.rep.MemoryBounds(); {
	case limit != 0 && limit < min(used, m.limit) && limit != w.memoryCap():
		w.fail("member %d lowers the limit from %d to %d bytes, and would evict %d", n.id, m.limit, limit, used-limit)
	case room != 0 && limit > room:
		w.mark("members: no eviction for a member with little memory")
	}
}
