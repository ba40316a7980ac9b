package command

import "slices"

// Idle reports whether a write with these arguments often changes nothing, such as a pop from an empty queue. A member may then try
// it outside the log. Its reply must show that case, by a null, a zero or no elements: see package idlewrite.
type Idle func(args [][]byte) bool

// InAnyForm is the [Idle] of a write whose options do not matter.
func InAnyForm([][]byte) bool { return true }

// maxIdleArgs bounds the arguments of an idle write, because nobody pays for the look at its keys.
const maxIdleArgs = 16

// HasIdleForm reports whether the command has an [Entry.Idle], or one of its subcommands has.
func (s *Spec) HasIdleForm() bool {
	return s.idle != nil || slices.ContainsFunc(s.Subcommands, (*Spec).HasIdleForm)
}

// IsOftenIdle asks [Entry.Idle] about some arguments, which begin with the name.
func (s *Spec) IsOftenIdle(args [][]byte) bool {
	idle := Of(s, args).idle
	return idle != nil && len(args) <= maxIdleArgs && idle(args)
}
