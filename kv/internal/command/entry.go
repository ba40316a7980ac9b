package command

import (
	"cmp"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
)

// Entry has every property of a command that the store executes, or of a container. Most commands
// leave most fields zero. The fields without a comment are those of [Spec].
type Entry struct {
	Name  string
	Arity int
	Flags Flags
	Keys  Keys
	// Run first parses the arguments, and fails on errors. It then returns if [Call.Checking], so that
	// wrong syntax costs no log entry. A command with nothing to parse has the flag [ArityOnly] instead.
	// Run never changes a stored item in place, because views share items.
	Run         func(*Call)
	Subcommands []*Spec

	// Level introduced the command. The log contains the command only if the group has that level.
	Level release.Level
	// OptionsLevel gave a command of fixed arity its optional arguments.
	OptionsLevel release.Level

	Reply     replyBound     // bounds the size of the reply
	Shape     replyShape     // of the reply in RESP2
	Layout    keyLayout      // finds the keys that Keys cannot name
	Databases OtherDatabases // that it uses beside the selected one
	Elements  keyspace.Type  // of the keys, with the flag Blocking or Feeds
	Echo      Echo           // its own form in the feed
	Refund    Refund         // of a pop from a list, a set or a sorted set that does not block
	Idle      Idle           // of a write that often changes nothing
	Keeps     Keeps          // of a write that removes nothing

	// ShapeOf takes the place of Shape where the arguments decide.
	ShapeOf func(args [][]byte) resp.Shape

	Group, Since, Complexity, Summary string
	Syntax, Tips                      string
}

// Keeps reports whether a write with these arguments leaves each element of its keys, and each byte of a string, for a client to read.
// It may change scores and times to live. The earlier reads of its pipeline then need not go through the log.
type Keeps func(args [][]byte) bool

// MayRemoveData reports whether a command is a write without [Entry.Keeps] for its arguments.
func (s *Spec) MayRemoveData(args [][]byte) bool {
	return s.IsWrite() && (s.keeps == nil || !s.keeps(args))
}

// Keys are FirstKey, LastKey, Step and KeyUse of a [Spec].
type Keys struct {
	First, Last, Step int
	Use               string
}

// OneKey describes a command whose first argument is its only key.
func OneKey(use string) Keys { return Keys{First: 1, Last: 1, Step: 1, Use: use} }

// MoveKeys describes the source and the destination of a command that moves elements.
var MoveKeys = Keys{First: 1, Last: 2, Step: 1, Use: "RW access delete, RW insert"}

// New returns the spec of an entry.
func New(e Entry) *Spec {
	s := &Spec{
		Name: e.Name, Arity: e.Arity, Flags: e.Flags, Subcommands: e.Subcommands, run: e.Run,
		FirstKey: e.Keys.First, LastKey: e.Keys.Last, Step: e.Keys.Step, KeyUse: e.Keys.Use,
		level: e.Level, optionsLevel: e.OptionsLevel, refund: e.Refund, idle: e.Idle, keeps: e.Keeps,
		reply: e.Reply, shape: e.Shape, shapeOf: e.ShapeOf, layout: e.Layout, databases: e.Databases, elements: e.Elements,
		Group: e.Group, Since: e.Since, Complexity: e.Complexity, Summary: e.Summary, Syntax: e.Syntax, Tips: e.Tips,
	}
	if e.Echo != nil {
		s.run = e.Echo.around(e.Run)
	}
	s.rights = fixedRightsOf(s)
	return s
}

// Group returns the specs of entries. They belong to one of Redis' groups, unless they name another.
func Group(name string, entries []Entry) []*Spec {
	specs := make([]*Spec, len(entries))
	for i, e := range entries {
		e.Group = cmp.Or(e.Group, name)
		specs[i] = New(e)
	}
	return specs
}

// Idle reports whether a write with these arguments often changes nothing, such as a pop from an empty queue. A member may then try
// it outside the log. Its reply must show that case, by a null, a zero or no elements: see package idlewrite.
type Idle func(args [][]byte) bool

// InAnyForm is the [Idle] or the [Keeps] of a write whose options do not matter.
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

// Refund says where a pop that does not block has taken its elements. The store puts them back there if a proxy cannot
// deliver the reply. It gets the arguments of a command that has succeeded.
// It sees no data, so a pop whose end depends on the data cannot name that end. Such a pop must name a fixed end, so that
// no element is lost, and docs/dev/proxy.md must list it as an exception to the order of returned jobs.
//
// A blocking pop has none, because it states the same in its [Demand].
type Refund func(args [][]byte) Source

// Source is the result of a [Refund].
type Source struct {
	Type   keyspace.Type // a list, a set or a sorted set
	AtTail bool          // of a list
	// KeyInReply means that the reply is a pair of the key and the elements, which a set cannot have. Otherwise it has only
	// the elements, and the first argument is the key.
	KeyInReply bool
}

// RefundTo returns the [Refund] of a pop whose arguments do not matter.
func RefundTo(s Source) Refund { return func([][]byte) Source { return s } }

// RefundOf returns [Entry.Refund] of a command.
func RefundOf(s *Spec) Refund { return s.refund }
