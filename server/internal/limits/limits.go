// Package limits bounds the size of commands and transactions, and words their refusals.
//
// A command is in memory several times on its way to the store, and every member must be able to take it. So
// the bounds follow from --max-memory. Without them one client could end all members.
package limits

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/server/config"
)

// Limits bounds the commands and transactions of clients. It never changes.
type Limits struct {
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

// New returns the bounds for some options. queuedBytes is the memory of a queued command beside its arguments.
func New(o *config.Options, queuedBytes int) *Limits {
	if o.Shardmaster() {
		return Least(o)
	}
	lists := int(max(o.MaxMemoryBytes/listShare, minListMemory))
	return &Limits{
		value:   o.ValueLimit(release.Floor),
		framing: payloadFraming,
		args:    min(lists/argumentMemory, resp.MostArgs),
		Queued:  lists / queuedBytes,
		Watched: lists / watchMemory,
	}
}

// Least returns the bounds of a shardmaster, which hold at any member.
func Least(o *config.Options) *Limits {
	return &Limits{value: min(o.MaxValueBytes, config.MaxValueLimit), args: resp.DefaultMaxArgs, Queued: kv.MaxTransaction, Watched: kv.MaxWatched}
}

// Reader returns the bounds for the reader of a connection.
func (l *Limits) Reader() resp.Limits {
	return resp.Limits{Bulk: int64(l.value), Command: int64(l.value) + CommandOverhead, Args: l.args, Framing: int64(l.framing)}
}

// Room returns the size limit of a transaction. Any member must accept its DISKV.EXEC
// as one command.
func (l *Limits) Room() int { return l.value + CommandOverhead/2 }

// TooLarge returns the refusal of a command that the reader has skipped.
func (l *Limits) TooLarge(limit *resp.LimitError) string {
	if limit.What == resp.TooManyArgs {
		return fmt.Sprintf(verdict.TooManyArgumentsFormat, limit.Size, limit.Limit)
	}
	return fmt.Sprintf(verdict.CommandTooLargeFormat, limit)
}

// TransactionTooLarge returns the refusal of a transaction with too many bytes.
func (l *Limits) TransactionTooLarge() string {
	return fmt.Sprintf(verdict.TransactionTooLargeFormat, l.Room())
}

// QueueFull returns the refusal of a transaction with too many commands.
func (l *Limits) QueueFull() string {
	return fmt.Sprintf(verdict.TooManyQueuedFormat, l.Queued)
}
