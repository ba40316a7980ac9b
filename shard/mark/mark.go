// Package mark finds moments to which a whole cluster can return. A mark names one slot in
// the log of each group and of the shardmasters. Each shard exists exactly once in the
// states at these slots, also during migrations. docs/dev/protocol.md has the argument.
//
// The package has no clock, socket or goroutine: its caller carries the questions.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package mark

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Order is the argument of DISKV.POSITION. Safety does not depend on it.
type Order string

// The orders.
const (
	Look   Order = ""
	Hold   Order = "HOLD"   // freeze no further batch for a moment
	Resume Order = "RESUME" // end a hold
)

// Answer is the reply of a group, or the reason why it has none.
type Answer struct {
	Reply resp.Value
	Err   error
}

// Cluster is the access to a running cluster.
type Cluster struct {
	Masters []string
	// Ask sends a command to the leaders of groups, and returns an answer for each group.
	Ask func(groups []shard.Group, command ...string) []Answer
}

// maxAttempts limits one call of Take. During a hold, each migration has only a few steps left.
const maxAttempts = 16

// errMoving means that the cluster changed during every attempt. A later call may succeed.
var errMoving = errors.New("the cluster is changing its config")

// ErrEmpty means that the cluster has nothing to mark.
var ErrEmpty = errors.New("no group has joined the cluster")

// Take returns the positions of a new mark, with the shardmasters first. It needs an
// answer of every group that is not forfeited.
//
// Take calls pin, unless it is nil, in each attempt. pin may raise the slots to any that
// are chosen when it returns.
func (c Cluster) Take(pin func([]Position) error) ([]Position, error) {
	positions, err := c.attempt(Look, pin)
	if !errors.Is(err, errMoving) {
		return positions, err
	}
	for n := 1; n < maxAttempts && errors.Is(err, errMoving); n++ {
		positions, err = c.attempt(Hold, pin)
	}
	if err == nil { // otherwise the holds expire
		c.survey(positions, Resume)
	}
	return positions, err
}

func (c Cluster) attempt(order Order, pin func([]Position) error) ([]Position, error) {
	masters, errs := c.survey([]Position{{Group: shard.Group{Servers: c.Masters}}}, Look)
	if errs[0] != nil {
		return nil, errs[0]
	}
	table := masters[0].groups
	if len(table) == 0 {
		return nil, ErrEmpty
	}
	groups, errs := c.survey(table, order)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	for i, g := range groups {
		if g.Incarnation != table[i].Incarnation || g.Slot == 0 {
			return nil, fmt.Errorf("%w: the shardmasters have not confirmed group %d", errMoving, g.ID)
		}
	}
	before := slices.Concat(masters, groups)
	if pin != nil {
		if err := pin(before); err != nil {
			return nil, err
		}
	}
	after, errs := c.survey(before, order)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	if !slices.EqualFunc(before, after, Position.agrees) {
		return nil, errMoving
	}
	for i := range before {
		before[i].Date = after[i].Date // not before a pinned slot
	}
	return before, nil
}

// Advance derives a mark from an earlier one, for times when Take fails. Each group that
// has taken no step of a migration since gets its present slot. The other
// groups keep their slots, and so do those without an answer.
func (c Cluster) Advance(earlier []Position) []Position {
	positions := slices.Clone(earlier)
	before, first := c.survey(earlier, Look)
	after, second := c.survey(earlier, Look) // the first answer may precede the end of its slot
	for i, p := range earlier {
		if first[i] == nil && second[i] == nil && !p.Awaiting && p.agrees(before[i]) && p.agrees(after[i]) {
			positions[i] = before[i]
		}
	}
	return positions
}

// survey returns the present position or an error for each group.
func (c Cluster) survey(of []Position, order Order) ([]Position, []error) {
	groups := make([]shard.Group, len(of))
	for i := range of {
		groups[i] = of[i].Group
	}
	command := []string{"DISKV.POSITION"}
	if order != Look {
		command = append(command, string(order))
	}
	positions, errs := make([]Position, len(of)), make([]error, len(of))
	for i, a := range c.Ask(groups, command...) {
		p, err := readPosition(a.Reply)
		err = cmp.Or(a.Err, a.Reply.Err(), err)
		if err == nil && p.ID != groups[i].ID {
			err = fmt.Errorf("the address belongs to %s", Name(p.ID))
		}
		if err != nil {
			errs[i] = fmt.Errorf("%s at %v: %w", Name(groups[i].ID), groups[i].Servers, err)
		}
		p.Group = groups[i]
		positions[i] = p
	}
	return positions, errs
}

// Name returns the name of a group for messages.
func Name(id shard.GroupID) string {
	if id == 0 {
		return "the shardmasters"
	}
	return fmt.Sprint("group ", id)
}
