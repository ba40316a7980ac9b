package sim

import (
	"errors"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/migrate"
)

// conversion makes group 1, which has formed as a plain one, the first group of the cluster. Its
// clients work meanwhile. Each attempt may end at any step, as when its leader crashes.
type conversion struct {
	w    *group
	dice dice
	done bool // a member has applied it
}

// heirUser is a user of the plain group. No group may serve a shard without it.
const heirUser = "app"

var addHeirUser = (&kv.Command{Args: words("DISKV.ACL", "SETUSER", heirUser, "on")}).Append(nil)

// hasUser reports whether the plain group gets heirUser. The time limit of long commands is too short for that.
func (c *conversion) hasUser() bool { return c.w.long.share == 0 }

// drawConversion lets the first group form as a plain one in a third of the runs.
func (w *world) drawConversion(d dice) {
	if d.chance(0.33) {
		w.conversion = &conversion{w: w.stores[0], dice: d}
	}
}

// converts reports whether the group forms as a plain one, and becomes sharded later.
func (w *group) converts() bool { return w.conversion != nil && w.conversion.w == w }

// converting reports whether the run still lacks its conversion.
func (w *world) converting() bool { return w.conversion != nil && !w.conversion.done }

// emptyService returns the service with which an empty founder starts. After a conversion its
// command line may be the old or the new one.
func (n *node) emptyService() paxos.Service {
	switch w := n.w; {
	case !w.converts():
		return w.service
	case w.conversion.done && n.founder() && n.suffers(0.5):
		return paxos.ServiceSharded
	}
	return paxos.ServicePlain
}

// Converted implements replica.Convertible.
func (m keyMachine) Converted() bool { return m.store.Converted() }

// Plain implements replica.Convertible.
func (m keyMachine) Plain() replica.StateMachine {
	m.node.w.mark("cluster: empty member adopts the plain service")
	return newMachine(m.node).forReplica()
}

// start begins the attempts at some time, and calls then after the conversion.
func (c *conversion) start(then func()) {
	c.w.after(c.dice.around(2*c.w.load.change), func() { c.attempt(then) })
}

func (c *conversion) attempt(then func()) {
	w := c.w
	again := func() { w.after(c.dice.around(30*time.Millisecond), func() { c.attempt(then) }) }
	switch n := w.leader(); {
	case c.done:
		c.awaitCensus(then)
	case n == nil || n.rep.Level() < release.Second || w.masters.level < release.Second:
		again()
	case c.hasUser() && n.machine().store.Users().Named(heirUser) == nil:
		n.put(func(r *replica.Replica) { r.Propose(nil, addHeirUser) })
		again()
	default:
		steps := &migrate.Conversion{Group: shard.Group{ID: w.id}, Incarnation: uint64(n.rep.Identity().Cluster)}
		for _, member := range w.nodes {
			steps.Group.Servers = append(steps.Group.Servers, member.address(false))
		}
		c.step(n, steps, again)
	}
}

// step asks the shardmasters the next question of an attempt, or proposes the conversion.
func (c *conversion) step(n *node, steps *migrate.Conversion, again func()) {
	w := c.w
	if n.rep == nil || n.suffers(0.15) {
		w.mark("cluster: conversion interrupted")
		again()
		return
	}
	if first := steps.First(); first != nil {
		command := kv.MigrationFormat.AppendConvert(nil, first, []string{"masters:1"})
		w.proposed = append(w.proposed, command) // for late repetitions
		n.put(func(r *replica.Replica) { r.Propose(nil, command) })
		again()
		return
	}
	w.ask(call{from: w, dice: c.dice, args: steps.Question(), queue: slices.Clone(w.masters.nodes), done: func(v resp.Value, err error) {
		if err == nil {
			err = steps.Answered(v)
		}
		switch taken := errors.Is(err, migrate.ErrTaken); {
		case err == nil:
			c.joinEarly()
			c.step(n, steps, again)
			return
		case taken && w.steward != nil:
			c.readdress() // all members may have been replaced
		case taken && !c.done:
			w.fail("the conversion cannot continue: %v", err)
		}
		again()
	}})
}

// joinEarly may add the second group while the first one is still plain.
func (c *conversion) joinEarly() {
	if o := c.w.operator; !o.busy && len(c.w.moves.newest().Groups) == 1 && c.dice.chance(0.1) {
		c.w.mark("cluster: group joins before the conversion")
		o.tell(o.join(c.w.stores[1]))
	}
}

// awaitCensus waits until the shardmasters have found the group, as diskvctl does.
func (c *conversion) awaitCensus(then func()) {
	w := c.w
	if n := w.masters.leader(); n != nil && slices.ContainsFunc(groupsOf(n.machine().masters), func(g groupFacts) bool { return g.settled > 0 && g.id == w.id }) {
		then()
		return
	}
	if w.steward != nil {
		c.readdress()
	}
	w.after(c.dice.around(100*time.Millisecond), func() { c.awaitCensus(then) })
}

// readdress gives the present addresses of the group to the shardmasters.
func (c *conversion) readdress() {
	if o := c.w.operator; !o.busy {
		args := []string{"join", number(c.w.id)}
		for _, n := range c.w.nodes {
			args = append(args, n.address(false))
		}
		o.tell(args)
	}
}

// observe notes the conversion when a member applies a command of migration.
func (c *conversion) observe(m *machine) {
	if c != nil && !c.done && m.store.Converted() {
		c.done = true
		c.w.mark("cluster: plain group converted")
		c.w.printf("the group is sharded from slot %d on", m.slot)
	}
}

// checkHeir checks that a group that serves a shard has the users of the converted one.
func (c *conversion) checkHeir(m *machine) {
	if c == nil || !c.hasUser() || !m.store.Sharded() || c.w.moves.lossy {
		return
	}
	if m.store.Users().Named(heirUser) == nil {
		m.node.w.fail("member %d serves a shard without the users of group %d", m.node.id, c.w.id)
	}
	if !m.node.w.converts() {
		c.w.mark("cluster: served with inherited users")
	}
}

// setup handles DISKV.CLUSTER SETUP group lineage config.
func setup(m *machine, args [][]byte) []byte {
	field := func(i int) uint64 {
		n, _ := resp.ParseInt(args[i])
		return uint64(n)
	}
	return migrate.AppendSetup(nil, m.store, shard.GroupID(field(2)), field(3), field(4))
}
