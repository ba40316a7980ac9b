package sim

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/shard"
	"diskv/shard/master"
)

// operator changes the groups and the placement of shards through the shardmasters, during
// all other events. All its commands are safe to repeat, so it sometimes repeats one
// without an answer.
type operator struct {
	w    *world
	dice dice
	busy bool
}

// start runs the operator until the faults stop. Group 1 joins first, or is converted.
func (o *operator) start() {
	if c := o.w.conversion; c != nil {
		c.start(o.run)
		return
	}
	o.tell(o.join(o.w.stores[0]))
	o.run()
}

func (o *operator) run() {
	o.w.sometimes(o.dice, o.w.load.change, func() {
		if !o.busy {
			o.tell(o.draw())
		}
	})
}

// tell sends a command to the shardmasters.
func (o *operator) tell(args []string) {
	w := o.w
	o.busy = true
	w.printf("operator: %s", strings.Join(args, " "))
	all := words(append([]string{master.Name}, args...)...)
	w.trace.note(w.now, noteAsk, 0, hash(resp.AppendCommand(nil, all...)))
	w.ask(call{dice: o.dice, args: all, queue: append([]*node(nil), w.masters.nodes...), done: func(v resp.Value, err error) {
		o.busy = false
		w.printf("operator: %c%s%d %v", max(v.Kind, ' '), v.Str, v.Int, err)
		switch {
		case err == nil && v.Kind == resp.KindInt:
			w.mark("cluster: configured")
		case strings.HasPrefix(string(v.Str), master.CodeConfigChanged):
			w.mark("cluster: config changed meanwhile")
		case err != nil || strings.HasPrefix(string(v.Str), "UNKNOWNRESULT"):
			if o.dice.chance(0.5) || len(w.moves.configs) == 1 {
				w.mark("cluster: configured again")
				o.tell(args)
			}
		case !v.IsNull() && strings.HasPrefix(string(v.Str), "ERR group") && strings.Contains(string(v.Str), "the last one"):
		case strings.HasPrefix(string(v.Str), "CLUSTERDOWN"), strings.HasPrefix(string(v.Str), "TRYAGAIN"), strings.HasPrefix(string(v.Str), "MOVED"):
			if len(w.moves.configs) == 1 {
				w.after(10*time.Millisecond, func() { o.tell(args) })
			}
		case strings.HasPrefix(string(v.Str), "ERR group") && args[0] == "move":
			// The group has left meanwhile.
		default:
			w.fail("operator: %q: %s", args, v.Str)
		}
	}})
}

// draw draws the next command.
func (o *operator) draw() []string {
	w, d := o.w, o.dice
	c := w.moves.newest()
	args := []string{"balance"}
	some := w.stores[d.IntN(len(w.stores))]
	_, member := c.Group(some.id)
	switch p := d.Float64(); {
	case len(c.Groups) == 0:
		args = o.join(w.stores[0])
	case !member && (p < w.load.back || len(c.Groups) == 1):
		args = o.join(some)
	case p < 0.06:
		args = o.join(some) // with unchanged or new addresses
	case p < 0.2:
		args = []string{"leave", number(some.id)}
	case p < 0.9:
		args = o.move(c)
	}
	if d.chance(0.1) {
		num := c.Num
		if num > 0 && d.chance(0.5) {
			num--
		}
		args = append(args, "if", number(num))
	}
	return args
}

func (o *operator) join(g *group) []string {
	args := []string{"join", number(g.id)}
	second := o.dice.chance(0.3)
	for _, n := range g.nodes {
		args = append(args, n.address(second))
	}
	return args
}

// announce gives the shardmasters the addresses of a group whose members have changed. The router of a real member does that by
// itself, and the simulation has none. With former members in the config, the death of a minority could hide the whole group.
func (o *operator) announce(g *group) {
	w := o.w
	listed := func() bool {
		in, member := w.moves.newest().Group(g.id)
		return !member || !slices.ContainsFunc(g.nodes, func(n *node) bool {
			return !slices.Contains(in.Servers, n.address(false)) && !slices.Contains(in.Servers, n.address(true))
		})
	}
	for end := w.now + maxSettle; !listed(); {
		if w.now > end {
			w.fail("the shardmasters do not take the addresses of group %d: %s", g.id, w.state())
		}
		o.tell(o.join(g))
		w.runUntil(maxFinal, func() bool { return !o.busy && listed() && w.whole() })
	}
}

// move draws a move. Most moves affect shards with keys.
func (o *operator) move(c *shard.Config) []string {
	d := o.dice
	to := c.Groups[d.IntN(len(c.Groups))].ID
	first := shard.ID(d.IntN(shard.Count))
	if d.chance(0.9) {
		first = shard.Of([]byte(o.w.keys[d.IntN(len(o.w.keys))].name))
	}
	last := first
	if d.chance(0.4) {
		last = shard.ID(min(int(first)+d.IntN(6000), shard.Count-1))
	}
	return []string{"move", number(first) + "-" + number(last), number(to)}
}
