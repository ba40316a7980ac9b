package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// Spec describes a command. This package executes the commands of its own
// specs. A server adds specs for the commands that it executes itself.
type Spec = command.Spec

// Flags are the properties of a command that are known before its execution.
type Flags = command.Flags

// The flags, with the words of COMMAND.
const (
	Write    = command.Write    // changes keys: goes through the log
	ReadOnly = command.ReadOnly // reads keys
	DenyOOM  = command.DenyOOM  // may need more memory or disk
	Admin    = command.Admin    // for operators
	PubSub   = command.PubSub   // about channels
	NoScript = command.NoScript // not in scripts
	Blocking = command.Blocking // may wait
	Loading  = command.Loading  // allowed while data is loaded
	Stale    = command.Stale    // allowed on a replica that lags
	Fast     = command.Fast     // constant or logarithmic time
	NoAuth   = command.NoAuth   // allowed before a log-in
	NoMulti  = command.NoMulti  // not in transactions
)

// The flags that COMMAND does not list.
const (
	Migrates           = command.Migrates           // the flags of MIGRATE, whose keys depend on its options
	AnyUser            = command.AnyUser            // needs a login, but no permission
	Subscribes         = command.Subscribes         // its arguments are channels
	SubscribesPatterns = command.SubscribesPatterns // its arguments are patterns of channels
	WhileSubscribed    = command.WhileSubscribed    // a RESP2 client with subscriptions may send it
	Immediate          = command.Immediate          // MULTI does not queue it
	InConnection       = command.InConnection       // has the category @connection instead of that of its group
	InAdmin            = command.InAdmin            // has the category @admin
	InDangerous        = command.InDangerous        // has the category @dangerous
)

// Type is the type of a value. Images and chunks contain its number.
type Type = keyspace.Type

// The types. 0 is invalid.
const (
	TypeString = keyspace.TypeString
	TypeHash   = keyspace.TypeHash
	TypeList   = keyspace.TypeList
	TypeSet    = keyspace.TypeSet
	TypeZSet   = keyspace.TypeZSet
	TypeStream = keyspace.TypeStream
)

// MaxKey is the largest size of a key in bytes.
const MaxKey = keyspace.MaxKey

// Numbers of databases in a plain group. A sharded group has only database 0.
const (
	DefaultDatabases = keyspace.DefaultDatabases
	MaxDatabases     = keyspace.MaxDatabases
)

// OutOfMemory is the error reply to a growing command above the memory limit.
const OutOfMemory = command.OutOfMemory

// MigrateOptions are the arguments of MIGRATE.
type MigrateOptions = command.MigrateOptions

// ParseMigrate parses the arguments of MIGRATE. The refusal is empty for valid ones.
func ParseMigrate(args [][]byte) (o MigrateOptions, refusal string) {
	return command.ParseMigrate(args)
}

// ParseDatabase parses the argument of SELECT for a group with count databases. The
// refusal is empty for a valid one.
func ParseDatabase(arg []byte, count int, sharded bool) (number uint8, refusal string) {
	return generic.ParseDatabase(arg, count, sharded)
}

// Match reports whether s matches a pattern, as in KEYS and SCAN.
func Match(pattern, s []byte) bool { return work.Match(pattern, s) }

// Command is a client's command as it goes through the log.
type Command = request.Command

// DecodeCommand is the inverse of [Command.Append]. The arguments and the client alias b.
func DecodeCommand(b []byte) (Command, error) { return request.DecodeCommand(b) }

// Table finds commands by name. It never changes.
type Table = request.Table

// NewTable returns a table of specs. If two have the same name, the later one counts.
func NewTable(specs ...*Spec) *Table { return request.NewTable(specs...) }

// Resolved is a command with its entries in a [Table].
type Resolved = request.Resolved

// Member is the user of a command that a server makes itself. It needs no permission.
const Member = request.Member

// Owner tells to whom the session of a command belongs.
type Owner = request.Owner

// The owners.
const (
	Unowned        = request.Unowned
	OwnedByUser    = request.OwnedByUser
	OwnedByMembers = request.OwnedByMembers
	OwnedByProxy   = request.OwnedByProxy
)

// Purpose is a client's command that a member executes in steps of the store.
type Purpose = request.Purpose

// The purposes.
const (
	ForSetUser   = request.ForSetUser
	ForDelUser   = request.ForDelUser
	ForConfigSet = request.ForConfigSet
	ForMigrate   = request.ForMigrate
	ForRefund    = request.ForRefund
	ForLoadUsers = request.ForLoadUsers
	ForReplicaOf = request.ForReplicaOf
	ForSlaveOf   = request.ForSlaveOf
)

// FullAudience has all kinds of subscribers that a group may have.
const FullAudience = request.FullAudience

// The limits of a command and of a transaction at feature level 0.1.
const (
	MaxFirstArgs   = command.MaxArgs
	MaxTransaction = request.MaxTransaction
	MaxWatched     = request.MaxWatched
)

// The names of package exec that callers need.
type (
	// Profiler is an [exec.Tally] that also takes times.
	Profiler = exec.Profiler
	// Inner is an executed command of a transaction or script.
	Inner = exec.Inner
	// Overrun describes a command that was refused for its time or its working memory.
	Overrun = exec.Overrun
	// Publication is a message for the subscribers of a channel.
	Publication = exec.Publication
	// Scope selects the subscribers that a publication can reach.
	Scope = exec.Scope
)

// The scopes.
const (
	ToCluster = exec.ToCluster
	ToGroup   = exec.ToGroup
	ToShard   = exec.ToShard
)
