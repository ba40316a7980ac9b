// Package needs spreads the conflicts of an undo.
//
// Nearly every rule of an undo says that one key may return only if another one does. Applied one after the other, such rules
// miss each other's conflicts. So each rule only states requirements, and [Decide] finds all nodes that must stay.
//
// A node is a key, or something that several keys need, such as a write or a queue. So a write with a million keys has
// two million requirements, and none for a pair of keys.
//
// Invariants:
//  1. A node stays only if it did from the start, or if one of its requirements fails and no flag waives that.
//  2. Which nodes stay does not depend on the order of the requirements.
//  3. The cause of a node has stayed before that node, so each chain of causes ends.
package needs

import (
	"cmp"
	"slices"
)

// Node is an index into the states.
type Node int32

// State is what becomes of a node by itself.
type State uint8

// The states.
const (
	Returns State = iota
	InPart        // it is merged, but some of its elements stay away
	Stays
)

// Flags has the flags of an undo that waive requirements.
type Flags uint8

// The flags.
const (
	Partial Flags = 1 << iota
	Overwrite
	ForcedMerge
)

// Reason names the rule of a requirement. If several fail at once, the lowest one is the cause, because its advice helps most.
type Reason uint8

// The reasons.
const (
	Member     Reason = iota // a write, a queue or a value needs its keys
	Cut                      // the selection lacks other keys of a write
	Unselected               // the origin of a derived value is outside the selection
	Orphan                   // a later write has taken that value from its origin
	Derived                  // that origin stays
	OnlyCopy                 // the former key of a moved value stays
	Returned                 // another undo has returned the queue
	Counter                  // the ids of the queue have begun anew
	Flow                     // a connected queue stays
	Sweep                    // the data that a script has removed with a queue stays away
	Unit                     // another key of a selected write stays
	Split                    // a later write would stay on another key
	Move                     // a later write has moved a value here from a key that stays
	reasons
)

// Requirement says that Node returns only if Needs does.
type Requirement struct {
	Node, Needs Node
	Whole       bool // to return in part is not enough
	Reason      Reason
	WaivedBy    Flags // any of them
}

// Plan is the result of [Decide].
type Plan struct {
	// Waived has the requirements that fail, and that a flag has waived.
	Waived []Requirement

	fates []fate
}

// fate is what becomes of a node.
type fate struct {
	step  int32        // at which it has begun to stay, from 1; 0: it returns
	cause *Requirement // nil if it has stayed from the start
}

// Stays reports whether a node must stay as it is.
func (p *Plan) Stays(n Node) bool { return p.fates[n].step > 0 }

// Compare orders two nodes that stay. A cause precedes what it holds back.
func (p *Plan) Compare(a, b Node) int { return cmp.Compare(p.fates[a].step, p.fates[b].step) }

// Cause returns the requirement that holds a node back, or nil.
func (p *Plan) Cause(n Node) *Requirement { return p.fates[n].cause }

// Decide finds the nodes that stay. It takes time in proportion to its input.
func Decide(states []State, all []Requirement, flags Flags) Plan {
	p := Plan{fates: make([]fate, len(states))}
	var failed [reasons][]*Requirement
	fail := func(r *Requirement) {
		if r.WaivedBy&flags != 0 {
			p.Waived = append(p.Waived, *r)
		} else {
			failed[r.Reason] = append(failed[r.Reason], r)
		}
	}
	for n, state := range states {
		if state == Stays {
			p.fates[n].step = 1
		}
	}
	dependents := make([][]*Requirement, len(states))
	for i := range all {
		r := &all[i]
		if state := states[r.Needs]; state == Stays || state == InPart && r.Whole {
			fail(r)
		} else {
			dependents[r.Needs] = append(dependents[r.Needs], r)
		}
	}
	for step := int32(2); ; step++ {
		lowest := slices.IndexFunc(failed[:], func(list []*Requirement) bool { return len(list) > 0 })
		if lowest < 0 {
			return p
		}
		causes := failed[lowest]
		failed[lowest] = nil
		for _, cause := range causes {
			if p.Stays(cause.Node) {
				continue
			}
			p.fates[cause.Node] = fate{step, cause}
			for _, r := range dependents[cause.Node] {
				fail(r)
			}
		}
	}
}
