package command

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
)

// Spec describes a command. The store executes the commands of its own table.
// A server adds specs for the commands that it executes itself.
type Spec struct {
	Name string // lower case; for a subcommand, without the container
	// Arity is the number of arguments, including the name. A negative arity -n
	// means at least n arguments.
	Arity int
	Flags Flags
	// The keys are the arguments FirstKey, FirstKey+Step, ... up to LastKey. A
	// negative LastKey counts from the end. FirstKey is 0 for a command without
	// keys.
	FirstKey, LastKey, Step int
	// KeyUse has Redis' flags for each key, with commas between. The last entry also
	// applies to all following keys. As in Redis, the flags name the ACL permissions for the key.
	KeyUse string
	// Group is Redis' group of the command, such as "string" or "connection". As in Redis,
	// it names an ACL category.
	Group string

	// The documentation for COMMAND DOCS.
	Since      string // first version of Redis with the command; for our own commands, of diskv
	Complexity string
	Summary    string
	// Syntax has the arguments after the name, such as "@key field...". kv/internal/command/syntax.go
	// explains the notation.
	Syntax string
	// Tips tell a client of a cluster where to send the command, and how to join the replies. They are
	// the words of Redis, with spaces between.
	Tips string

	// Subcommands are the subcommands of a container, such as ENCODING of
	// OBJECT. Their arguments and keys count from the container's name on.
	Subcommands []*Spec

	reply        replyBound
	level        release.Level // 0: the first
	optionsLevel release.Level // see Entry.OptionsLevel
	layout       keyLayout
	shape        replyShape
	shapeOf      func(args [][]byte) resp.Shape
	elements     keyspace.Type // of the keys that the command feeds or waits for
	refund       Refund
	idle         Idle
	keeps        Keeps

	databases OtherDatabases

	run func(*Call) // nil for a command that wraps others, or that the server executes

	innerKeys func(args [][]byte) [][]byte // set for a transaction, whose keys are in other commands

	rights fixedRights
}

// Level returns the feature level to which the command belongs.
func (s *Spec) Level() release.Level { return max(s.level, release.Initial) }

// LevelWith returns the feature level that accepts the command with n arguments.
func LevelWith(s *Spec, n int) release.Level {
	if s.optionsLevel != 0 && n > -s.Arity {
		return s.optionsLevel
	}
	return s.Level()
}

// ElementType returns [Entry.Elements] of a command.
func ElementType(s *Spec) keyspace.Type { return s.elements }

// WithRun returns a copy of s with run as its implementation.
func WithRun(s Spec, run func(*Call)) *Spec {
	s.run = run
	return &s
}

// MarkTransaction makes the command a transaction. keys finds the keys of its inner commands.
func MarkTransaction(s *Spec, keys func(args [][]byte) [][]byte) { s.innerKeys = keys }

// Runs reports whether a function implements the command.
func Runs(s *Spec) bool { return s.run != nil }

// Values returns the largest number of values in the reply.
func Values(s *Spec, args [][]byte) int { return s.reply.values(args) }

// Of returns the subcommand that the arguments name, or s if there is none.
func Of(s *Spec, args [][]byte) *Spec {
	if len(s.Subcommands) == 0 || len(args) < 2 {
		return s
	}
	for _, sub := range s.Subcommands {
		if strings.EqualFold(sub.Name, string(Cut(args[1], MaxName))) {
			return sub
		}
	}
	return s
}

// IsWrite reports whether the store executes the command only through the log.
func (s *Spec) IsWrite() bool { return s.Flags&Write != 0 || s.Flags&PubSub != 0 && Runs(s) }

// MayPublish reports whether the reply to the command can depend on the audience of a channel.
func (s *Spec) MayPublish() bool { return s.Flags&(RunsScript|PubSub) != 0 || IsTransaction(s) }

// RunsScript reports whether the command runs a script or a function.
func (s *Spec) RunsScript() bool { return s.Flags&RunsScript != 0 }

// IsTransaction reports whether the command has its keys in other commands.
func IsTransaction(s *Spec) bool { return s.innerKeys != nil }

// Fits reports whether the command may have n arguments, including the name.
func Fits(s *Spec, n int) bool {
	if s.Arity < 0 {
		return n >= -s.Arity
	}
	return n == s.Arity
}

// Cacheable reports whether a client may cache the reply until one of the keys changes.
func Cacheable(s *Spec) bool { return s.Flags&(ReadOnly|QueryOnly) == ReadOnly || s.RunsScript() }

// MaxName is longer than the name of any command.
const MaxName = 32

// Cut returns at most the first bytes of b.
func Cut(b []byte, most int) []byte { return b[:min(len(b), most)] }

// InTransactions reports whether the command may be part of a transaction. It
// may not if it wraps other commands.
func (s *Spec) InTransactions() bool {
	executed := Runs(s) || len(s.Subcommands) > 0
	return executed && s.Flags&NoMulti == 0
}

// NeedsReplicas reports whether [Call.FewReplicas] refuses the command. A script decides
// for each of its commands.
func NeedsReplicas(s *Spec) bool { return s.Flags&(Write|RunsScript|Admin) == Write }
