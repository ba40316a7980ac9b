package session

import (
	"fmt"
	"io"
	"iter"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/command"
	"diskv/server/internal/mempool"
)

// A client may leave a transaction open for ever, or need the reply on another connection before it sends EXEC. So nobody may wait for
// the memory of an open transaction, and none may wait while it is open. A queue that gets no further memory moves to the spool instead.
// EXEC waits for its memory like any large command, and then reads the queue back.

// Queue has the commands of an open transaction. It keeps only their arguments, because a resolved command has ten times the size of a short one.
type Queue struct {
	commands [][][]byte // in memory; they follow those in the spool
	handlers []queuedHandler
	bytes    int   // the memory of commands
	counted  int64 // its part of the pool

	spool   io.ReadWriteCloser // nil: not needed yet
	spooled int                // commands
}

// queuedHandler describes a queued command outside the log.
type queuedHandler struct {
	place            int
	handler, failure string
}

// Queued is a command of a queue.
type Queued struct {
	Args             [][]byte
	Handler, Failure string // as in [command.Command]
}

const (
	// smallTransaction is the memory in bytes up to which a queue, or a set of watched keys, counts as a part of its connection.
	smallTransaction = 16 << 10
	// spoolPart is the size from which the encoded commands go to the spool.
	spoolPart = 64 << 10
)

// Len returns the number of commands.
func (q *Queue) Len() int { return q.spooled + len(q.commands) }

// InMemory reports whether no command is in the spool.
func (q *Queue) InMemory() bool { return q.spooled == 0 }

// All yields the commands of a queue that is in memory, with their places.
func (q *Queue) All() iter.Seq2[int, Queued] {
	return func(yield func(int, Queued) bool) {
		handlers := q.handlers
		for place, args := range q.commands {
			next := Queued{Args: args}
			if len(handlers) > 0 && handlers[0].place == place {
				next.Handler = handlers[0].handler
				next.Failure = handlers[0].failure
				handlers = handlers[1:]
			}
			if !yield(place, next) {
				return
			}
		}
	}
}

// Replace gives the command at a place other arguments.
func (q *Queue) Replace(place int, args [][]byte) { q.commands[place] = args }

// forStore returns the commands of a queue in memory that have no handler.
func (q *Queue) forStore() [][][]byte {
	if len(q.handlers) == 0 {
		return q.commands
	}
	commands := make([][][]byte, 0, len(q.commands)-len(q.handlers))
	for _, c := range q.All() {
		if c.Handler == "" {
			commands = append(commands, c.Args)
		}
	}
	return commands
}

// add appends a command that takes some bytes.
func (q *Queue) add(cmd *command.Command, bytes int) {
	if cmd.Handler != "" {
		q.handlers = append(q.handlers, queuedHandler{q.Len(), cmd.Handler, cmd.Failure})
	}
	q.commands = append(q.commands, cmd.Args)
	q.bytes += bytes
}

// fit takes memory for the queue, or else moves it to the spool. Without either, it passes the limit as long as any memory is free.
func (q *Queue) fit(memory *mempool.Pool, c Conn) (refusal string) {
	lacking := int64(q.bytes) - q.counted
	if q.bytes <= smallTransaction || lacking <= 0 {
		return ""
	}
	if added := memory.TryAdd(mempool.Transactions, lacking+smallTransaction); added {
		q.counted += lacking + smallTransaction
		return ""
	}
	if q.spool == nil {
		q.spool = c.OpenSpool()
	}
	if err := q.spill(); err == nil {
		q.uncount(memory)
		return ""
	}
	if memory.Used(mempool.Transactions)-q.counted > memory.Most(mempool.Transactions) {
		return verdict.TransactionsFull
	}
	memory.Add(mempool.Transactions, lacking+smallTransaction)
	q.counted += lacking + smallTransaction
	return ""
}

// spill moves the commands from memory to the spool. After an error, the rest stays.
func (q *Queue) spill() error {
	var part []byte
	for len(q.commands) > 0 {
		n := 0
		for part = part[:0]; n < len(q.commands) && len(part) < spoolPart; n++ {
			part = resp.AppendCommand(part, q.commands[n]...)
		}
		if _, err := q.spool.Write(part); err != nil {
			return err
		}
		q.spooled += n
		clear(q.commands[:n])
		q.commands = q.commands[n:]
	}
	q.commands = nil
	q.bytes = 0
	return nil
}

// load moves the commands from the spool back into memory. The caller has paid for them.
func (q *Queue) load(limits func() resp.Limits) error {
	if q.InMemory() {
		return nil
	}
	reader := resp.NewCommandReader(q.spool, resp.Options{Buffer: spoolPart, Raised: limits})
	loaded := make([][][]byte, 0, q.Len())
	for range q.spooled {
		args, err := reader.ReadCommand()
		if err != nil {
			return fmt.Errorf("read the transaction from the disk: %w", err)
		}
		loaded = append(loaded, args)
	}
	loaded = append(loaded, q.commands...)
	q.commands = loaded
	q.spooled = 0
	return nil
}

func (q *Queue) uncount(memory *mempool.Pool) {
	if q.counted != 0 {
		memory.Add(mempool.Transactions, -q.counted)
		q.counted = 0
	}
}

// release frees the queue's part of the pool and of the spool.
func (q *Queue) release(memory *mempool.Pool) {
	q.uncount(memory)
	if q.spool != nil {
		_ = q.spool.Close()
	}
}
