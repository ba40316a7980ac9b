package command

import (
	"strings"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv/internal/keyspace"
)

// Flags are the properties of a command that are known before its execution.
type Flags uint64

// The flags, with the words of COMMAND.
const (
	Write       Flags = 1 << iota // changes keys: goes through the log
	ReadOnly                      // reads keys
	DenyOOM                       // may need more memory or disk
	Admin                         // for operators
	PubSub                        // about channels
	NoScript                      // not in scripts
	Blocking                      // may wait
	Loading                       // allowed while data is loaded
	Stale                         // allowed on a replica that lags
	Fast                          // constant or logarithmic time
	NoAuth                        // allowed before a log-in
	NoMulti                       // not in transactions
	MovableKeys                   // FirstKey, LastKey and Step do not name all keys

	// Counted means that the argument before FirstKey is the number of keys. RunsScript
	// marks a command whose script decides on its keys and its need for memory.
	Counted    Flags = 1 << 25
	RunsScript Flags = 1 << 26
	Scripted         = RunsScript | Counted | MovableKeys | NoScript
	// StoredPrograms marks a command that reads or changes the libraries or loaded scripts.
	StoredPrograms Flags = 1 << 15
	// NoTouch marks a command that does not count as an access to its keys.
	NoTouch Flags = 1 << 21
	// AnyUser marks a command that needs a login, but no permission. The arguments of a
	// command with Subscribes are channels, and with SubscribesPatterns patterns.
	AnyUser            Flags = 1 << 16
	Subscribes         Flags = 1 << 17
	SubscribesPatterns Flags = 1 << 18
	// WhileSubscribed marks a command that a RESP2 client with subscriptions may send.
	WhileSubscribed Flags = 1 << 20
	// Immediate marks a command that MULTI does not queue, and ranges one that also
	// reads the keys between its keys. COMMAND lists neither.
	Immediate Flags = 1 << 27
	Ranges    Flags = 1 << 28
	// InKeyspace and dangerous are categories that follow from no other flag.
	// COMMAND does not list them as flags.
	InKeyspace Flags = 1 << 29
	Dangerous  Flags = 1 << 30
	// QueryOnly means that the command goes through the log at most as part of a
	// transaction or script. COMMAND does not list this flag.
	QueryOnly Flags = 1 << 31
)

// levelShift is the position of the feature level in the flags. It has 16 bits.
const levelShift = 32

// Since marks a command that a feature level introduced: Write | since(release.Second).
// The log contains it only if the group has that level.
func Since(l release.Level) Flags { return Flags(l) << levelShift }

// Level returns the feature level to which the command belongs.
func (s *Spec) Level() release.Level { return max(release.Level(s.Flags>>levelShift), release.First) }

// flagWords are the names of the flags, in their order.
var flagWords = []string{
	"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale", "fast",
	"no_auth", "no_multi", "movablekeys",
}

// Words returns the names of the flags in COMMAND.
func (f Flags) Words() []string {
	var words []string
	for i, word := range flagWords {
		if f&(1<<i) != 0 {
			words = append(words, word)
		}
	}
	return words
}

// Spec describes a command. This package executes the commands of its own
// specs. A server adds specs for the commands that it executes itself.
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
	// applies to all following keys.
	KeyUse string
	reply  replyBound

	Group      string // as Redis groups commands: "string", "generic", "connection", ...
	Since      string // first version of Redis with the command; for our own commands, of diskv
	Complexity string
	Summary    string

	// Subcommands are the subcommands of a container, such as ENCODING of
	// OBJECT. Their arguments and keys count from the container's name on.
	Subcommands []*Spec

	run func(*Call) // nil for a command that wraps others, or that the server executes

	innerKeys func(args [][]byte) [][]byte // set for a transaction, whose keys are in other commands
}

// New returns the entry of a command that the store executes, or of a container.
func New(name string, arity int, flags Flags, firstKey, lastKey, step int, keyUse string, reply replyBound,
	group, since, complexity, summary string, subcommands []*Spec, run func(*Call)) *Spec {
	return &Spec{name, arity, flags, firstKey, lastKey, step, keyUse, reply, group, since, complexity, summary, subcommands, run, nil}
}

// WithRun returns a copy of s that a function implements.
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
		if strings.EqualFold(sub.Name, string(args[1][:min(len(args[1]), MaxName)])) {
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

// AppendInfo appends the reply of COMMAND INFO for the command: name, arity,
// flags, key positions, categories, tips, key specifications, subcommands.
func (s *Spec) AppendInfo(dst []byte) []byte { return s.appendInfo(dst, s.Name) }

func (s *Spec) appendInfo(dst []byte, fullName string) []byte {
	dst = resp.AppendArray(dst, 10)
	dst = resp.AppendBulkString(dst, fullName)
	dst = resp.AppendInt(dst, int64(s.Arity))
	dst = AppendWords(dst, s.Flags.Words())
	for _, position := range s.fixedKeys() {
		dst = resp.AppendInt(dst, int64(position))
	}
	dst = AppendWords(dst, s.Categories())
	dst = resp.AppendArray(dst, 0)
	dst = s.appendKeySpecs(dst)
	dst = resp.AppendArray(dst, len(s.Subcommands))
	for _, sub := range s.Subcommands {
		dst = sub.appendInfo(dst, fullName+"|"+sub.Name)
	}
	return dst
}

// AppendWords appends a set of statuses.
func AppendWords(dst []byte, words []string) []byte {
	dst = resp.AppendSet(dst, len(words))
	for _, word := range words {
		dst = resp.AppendSimple(dst, word)
	}
	return dst
}

// AppendDocs appends the command's name and its documentation. They are one
// pair of the map that COMMAND DOCS returns.
func (s *Spec) AppendDocs(dst []byte) []byte { return s.appendDocs(dst, s.Name) }

func (s *Spec) appendDocs(dst []byte, fullName string) []byte {
	dst = resp.AppendBulkString(dst, fullName)
	texts := []string{"summary", s.Summary, "since", s.Since, "group", s.Group, "complexity", s.Complexity}
	pairs := len(texts) / 2
	if len(s.Subcommands) > 0 {
		pairs++
	}
	dst = resp.AppendMap(dst, pairs)
	for _, text := range texts {
		dst = resp.AppendBulkString(dst, text)
	}
	if len(s.Subcommands) > 0 {
		dst = resp.AppendBulkString(dst, "subcommands")
		dst = resp.AppendMap(dst, len(s.Subcommands))
		for _, sub := range s.Subcommands {
			dst = sub.appendDocs(dst, fullName+"|"+sub.Name)
		}
	}
	return dst
}

// Cacheable reports whether a client may cache the reply until one of the keys changes.
func Cacheable(s *Spec) bool { return s.Flags&(ReadOnly|QueryOnly) == ReadOnly || s.RunsScript() }

// KeepsCursors marks a command whose cursors only the answering process knows.
const KeepsCursors Flags = 1 << 49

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

// Feeds marks a command that normally adds elements to its first key.
const Feeds Flags = 1 << 48

// ElementType returns the type of the keys of a command that blocks or feeds.
func ElementType(s *Spec) keyspace.Type {
	if s.Group == "sorted-set" {
		return keyspace.TypeZSet
	}
	return keyspace.TypeNamed([]byte(s.Group))
}

// NeedsReplicas reports whether [Command.FewReplicas] refuses the command. A script decides
// for each of its commands.
func NeedsReplicas(s *Spec) bool { return s.Flags&(Write|RunsScript|Admin) == Write }
