package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
)

// graph collects the requirements of all rules. A rule makes a condition, says which keys that needs, and which keys it guards.
// A key that no rule names has no node.
type graph struct {
	states       []needs.State
	nodes        []node
	requirements []needs.Requirement
	keys         map[*entry]needs.Node
	units        map[*unit]condition
	compared     map[*unit]bool // see requireCopies
	plan         needs.Plan
}

// node is what a node stands for.
type node struct {
	key     *entry // may be nil
	explain explanation
}

// explanation returns the text of a conflict. blocker is the nearest key among its causes, or nil.
type explanation func(blocker *entry) remark

// because returns an explanation that names no blocker.
func because(why remark) explanation { return func(*entry) remark { return why } }

// condition is something that must hold for the keys that it guards.
type condition struct {
	*graph
	node     needs.Node
	reason   needs.Reason
	waivedBy needs.Flags
}

// require returns the requirements of all rules, except for those that compare values.
func (u *Undo) require(entries []*entry) (*graph, error) {
	g := &graph{keys: map[*entry]needs.Node{}, units: map[*unit]condition{}, compared: map[*unit]bool{}}
	g.requireWholeWrites(entries)
	g.requireJobData(u.plan.sweeps)
	u.requireQueues(g, entries)
	if err := u.plan.requireOrigins(g, entries); err != nil {
		return nil, err
	}
	if u.plan.shown { // from then on, the keys of a discarded write form a unit
		return g, nil
	}
	for _, w := range u.joints {
		g.requireWholeDiscard(w, u.Partial)
		if err := g.requireMoves(w); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// add adds a node.
func (g *graph) add(state needs.State, n node) needs.Node {
	g.states = append(g.states, state)
	g.nodes = append(g.nodes, n)
	return needs.Node(len(g.nodes) - 1)
}

// key finds or adds the node of a key.
func (g *graph) key(e *entry) needs.Node {
	n, found := g.keys[e]
	if found {
		return n
	}
	state := needs.Returns
	if e.stays || e.blocks || e.outcome == conflicts {
		state = needs.Stays
	} else if e.mergesInPart() {
		state = needs.InPart
	}
	n = g.add(state, node{key: e})
	g.keys[e] = n
	return n
}

// condition adds a condition, which holds until something that it needs stays.
func (g *graph) condition(reason needs.Reason, waivedBy needs.Flags, explain explanation) condition {
	return condition{g, g.add(needs.Returns, node{explain: explain}), reason, waivedBy}
}

// link adds a condition that guards no key, and only serves other conditions.
func (g *graph) link() condition { return g.condition(needs.Member, 0, nil) }

// fail makes the condition fail from the start.
func (c condition) fail() { c.states[c.node] = needs.Stays }

// needs makes the condition fail if a node stays.
func (c condition) needs(n needs.Node) {
	c.requirements = append(c.requirements, needs.Requirement{Node: c.node, Needs: n})
}

// needsKey makes the condition fail if a key stays.
func (c condition) needsKey(e *entry) { c.needs(c.key(e)) }

// needsWhole makes the condition fail if a key stays, or merges only in part.
func (c condition) needsWhole(e *entry) {
	n := c.key(e)
	c.requirements = append(c.requirements, needs.Requirement{Node: c.node, Needs: n, Whole: true})
}

// guard lets a key return only if the condition holds.
func (c condition) guard(e *entry) {
	n := c.key(e)
	c.requirements = append(c.requirements, needs.Requirement{Node: n, Needs: c.node, Reason: c.reason, WaivedBy: c.waivedBy})
}

// isPending reports whether the key is still to write, as far as its own history tells.
func (e *entry) isPending() bool { return e.outcome == writes && !e.settled }

// blocker returns the nearest key in the chain of causes from a node on, or nil.
func (g *graph) blocker(n needs.Node) *entry {
	for g.nodes[n].key == nil {
		cause := g.plan.Cause(n)
		if cause == nil {
			return nil
		}
		n = cause.Needs
	}
	return g.nodes[n].key
}

// holdBack makes a conflict of each entry that the plan holds back, and returns these, the causes first.
func (g *graph) holdBack(entries []*entry) (held []*entry) {
	var rulings []ruling // an explanation may read the former ones
	for _, e := range entries {
		n, found := g.keys[e]
		if !found || g.plan.Cause(n) == nil || e.absent && g.isSparedByUnit(e) {
			continue
		}
		cause := g.plan.Cause(n)
		why := g.nodes[cause.Needs].explain(g.blocker(cause.Needs))
		held = append(held, e)
		rulings = append(rulings, ruling{outcome: conflicts, why: why, heldBy: cause.Reason, solvable: cause.Reason != needs.Returned})
	}
	for i, e := range held {
		e.ruling = rulings[i]
	}
	slices.SortStableFunc(held, func(a, b *entry) int { return g.plan.Compare(g.keys[a], g.keys[b]) })
	return held
}

// isSparedByUnit reports whether the unit of a key has stayed before that key. It then splits no write, and is no conflict.
func (g *graph) isSparedByUnit(e *entry) bool {
	whole, found := g.units[e.unit]
	return found && g.plan.Stays(whole.node) && g.plan.Compare(whole.node, g.keys[e]) < 0
}

// unitStays reports whether a key of a unit stays. unit may be nil.
func (g *graph) unitStays(u *unit) bool {
	whole, found := g.units[u]
	return found && g.plan.Stays(whole.node)
}
