// Package limits bounds the size of commands and transactions, and words their refusals.
//
// A command is in memory several times on its way to the store, and every member must be able to take it. So
// the bounds follow from --max-memory and from the feature level. Without them one client could end all members.
package limits

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/server/config"
)

// Sizes bounds the commands and transactions of clients at one feature level.
type Sizes struct {
	value   int // bytes of one argument or stored value
	framing int // bytes that the payload of RESTORE may have beyond that
	args    int // arguments of a command, or of all commands of a transaction
	Queued  int // commands of a transaction
	Watched int // its keys of WATCH
}

const (
	// CommandOverhead is the size that a command may have beside its largest argument.
	CommandOverhead = 1 << 20
	// payloadFraming exceeds the bytes that DUMP adds to one string or element.
	payloadFraming = 64 << 10

	// The lists of arguments and queued commands each take up to a share of --max-memory.
	listShare     = 16
	minListMemory = 64 << 20
	// argumentMemory is the memory of an argument beside its bytes, from the socket to the store.
	argumentMemory = 64
	// watchMemory is the same for a watched key.
	watchMemory = 4 * argumentMemory
)

// Limits has the bounds of one member. Any goroutine may use it.
type Limits struct {
	opts        *config.Options
	level       func() release.Level
	queuedBytes int
}

// New returns the bounds for some options. level returns the present feature level, and must not block.
// queuedBytes is the memory of a queued command beside its arguments.
func New(o *config.Options, level func() release.Level, queuedBytes int) *Limits {
	return &Limits{opts: o, level: level, queuedBytes: queuedBytes}
}

// At returns the bounds at a feature level. Pollers call it, so it must not block.
func (l *Limits) At(level release.Level) Sizes {
	if level < release.LargeCommands || l.opts.Shardmaster() {
		return Sizes{value: l.opts.ValueLimit(release.First), args: resp.DefaultMaxArgs, Queued: kv.MaxTransaction, Watched: kv.MaxWatched}
	}
	lists := int(max(l.opts.MaxMemoryBytes/listShare, minListMemory))
	return Sizes{
		value:   l.opts.ValueLimit(level),
		framing: payloadFraming,
		args:    min(lists/argumentMemory, resp.MostArgs),
		Queued:  lists / l.queuedBytes,
		Watched: lists / watchMemory,
	}
}

// Now returns the bounds at the present feature level.
func (l *Limits) Now() Sizes { return l.At(l.level()) }

// Reader returns the bounds for the reader of a connection.
func (s Sizes) Reader() resp.Limits {
	return resp.Limits{Bulk: int64(s.value), Command: int64(s.value) + CommandOverhead, Args: s.args, Framing: int64(s.framing)}
}

// Room returns the size limit of a transaction. Any member must accept its DISKV.EXEC
// as one command.
func (s Sizes) Room() int { return s.value + CommandOverhead/2 }

// upgradeHint belongs to a refusal that the next feature level would avoid.
const upgradeHint = "; feature level 0.2 allows more after diskvctl upgrade finish"

// hint returns upgradeHint if a bound of the next feature level is higher.
func (l *Limits) hint(bound func(Sizes) int) string {
	if bound(l.Now()) < bound(l.At(release.LargeCommands)) {
		return upgradeHint
	}
	return ""
}

// TooLarge returns the refusal of a command that the reader has skipped. Members recognize
// it by the flag at its end.
func (l *Limits) TooLarge(limit *resp.LimitError) string {
	if limit.What == resp.TooManyArgs {
		return fmt.Sprintf("ERR %v%s (--max-memory)", limit, l.hint(func(s Sizes) int { return s.args }))
	}
	return fmt.Sprintf("ERR %v%s (--max-value-bytes)", limit, l.hint(Sizes.Room))
}

// NoRoom returns the refusal of a transaction with too many bytes.
func (l *Limits) NoRoom() string {
	return fmt.Sprintf("ERR a transaction can have %d bytes at most: send fewer or smaller commands, or raise --max-value-bytes%s",
		l.Now().Room(), l.hint(Sizes.Room))
}

// QueueFull returns the refusal of a transaction with too many commands.
func (l *Limits) QueueFull() string {
	remedy := l.hint(func(s Sizes) int { return s.Queued })
	if remedy == "" {
		remedy = ": split it up, or raise --max-memory"
	}
	return fmt.Sprintf("ERR a transaction can have %d commands at most%s", l.Now().Queued, remedy)
}
