package sim

import (
	"bytes"
	"cmp"
	"strings"

	"diskv/kv"
	"diskv/paxos"
)

// choosesForward reports whether a command gives a sharded group the option with which it may found its cluster.
func (m *machine) choosesForward(command []byte) bool {
	is := func(forwards bool) bool { return bytes.Equal(command, kv.ForwardCommand(forwards).Append(nil)) }
	return m.store.Sharded() && (is(true) || is(false))
}

// executedFirst checks a command of the store at the first member that applies it.
func (c *checker) executedFirst(m *machine, op *operation, command, reply []byte) {
	n, s := m.node, paxos.Slot(m.slot)
	switch {
	case op == nil && (evicts(command) || renewsFeed(command) || feedsMessages(command) || switchesLeases(command) || switchesValues(command) || isCrossed(command) || bytes.Equal(command, addHeirUser)):
		return
	case op == nil && switchesSealing(command):
		return
	case op == nil && m.choosesForward(command):
		c.w.mark("cluster: a group without a config logs its option forward")
		return
	case op == nil && proxied(command): // its application checks it
		return
	case op == nil && limitsTime(command):
		if !isError(reply) {
			c.limitedAt = cmp.Or(c.limitedAt, s)
		}
		return
	case op == nil:
		c.w.fail("member %d applies in slot %d a command that no client sent: %q", n.id, s, command)
	case sentBack(reply):
		return
	case wrongShard(reply):
		c.w.mark("cluster: refused in the log")
		return
	case c.w.service == paxos.ServiceSharded:
		c.w.moves.executed(m, op)
		if op.verb == verbTransact && !strings.HasPrefix(op.token, number(c.w.id)+"-") {
			c.w.mark("cluster: transaction moved")
		}
	}
	c.checkWork(m, op, reply)
	refused := isError(reply)
	switch {
	case refused && op.applied == 0:
	case op.applied == 0:
		op.applied, op.by, op.outcome = c.w.now, c.w, string(reply)
		m.checkMemory(op, command)
		c.wrote(s, command)
		c.versions.executed(c.w, op, logPosition{m.slot, m.commands})
		if op.backlog != nil {
			c.w.backlog.executed(op)
		}
		if op.verb == verbPutFor {
			c.deadlines[op.arg] = m.logTime + int64(op.ttl)
		}
	case !op.once:
		c.w.fail("member %d applies in slot %d %v, which was applied before, at %v", n.id, s, op, op.applied)
	case refused:
		c.w.mark("cluster: late copy refused")
		if op.by != c.w {
			c.w.mark("cluster: late copy refused elsewhere")
		}
	case op.outcome != string(reply):
		c.w.fail("member %d applies in slot %d %v again, with the result %q; at %v it was %q", n.id, s, op, reply, op.applied, op.outcome)
	case op.by != c.w:
		c.w.mark("cluster: retry answered elsewhere")
	}
}
