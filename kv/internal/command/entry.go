package command

import (
	"cmp"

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

	// ShapeOf takes the place of Shape where the arguments decide.
	ShapeOf func(args [][]byte) resp.Shape

	Group, Since, Complexity, Summary string
	Syntax, Tips                      string
}

// Keys are FirstKey, LastKey, Step and KeyUse of a [Spec].
type Keys struct {
	First, Last, Step int
	Use               string
}

// OneKey describes a command whose first argument is its only key.
func OneKey(use string) Keys { return Keys{First: 1, Last: 1, Step: 1, Use: use} }

// New returns the spec of an entry.
func New(e Entry) *Spec {
	s := &Spec{
		Name: e.Name, Arity: e.Arity, Flags: e.Flags, Subcommands: e.Subcommands, run: e.Run,
		FirstKey: e.Keys.First, LastKey: e.Keys.Last, Step: e.Keys.Step, KeyUse: e.Keys.Use,
		level: e.Level, optionsLevel: e.OptionsLevel, refund: e.Refund, idle: e.Idle,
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
