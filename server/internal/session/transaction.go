package session

import (
	"bytes"
	"fmt"
	"strings"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/mempool"
	"diskv/shard"
)

// Transaction holds the queued commands and watched keys of a connection. Its memory
// has the same limit as one command.
type Transaction struct {
	Open     bool  // after MULTI, until EXEC or DISCARD
	Failed   bool  // a command could not be queued
	Selects  bool  // Queue has a SELECT
	DB       uint8 // is selected after Queue
	Queue    Queue
	Count    int // commands for the store in Queue
	ArgBytes int // of the arguments in Queue
	Has      Contents
	key      []byte // the first one of these commands

	conditions [][]byte // the DISKV.IF for the arguments of EXEC; nil: none

	Watched []kv.Watched
	known   map[databaseKey]bool // the same keys

	Keyed      bool // in a sharded group: the transaction has keys, all of them in Shard
	Shard      shard.ID
	bytes      int   // approximate size of the DISKV.EXEC
	watchBytes int   // the memory of Watched and known
	counted    int64 // its part of the pool
}

// Contents tells which kinds of commands a queue has, so that EXEC rarely needs a look at each one.
type Contents struct {
	Write, Growth, Script, ScriptFlush, Subscription bool
}

type databaseKey struct {
	db  uint8
	key string
}

// bytesPerArgument is the overhead of an argument.
const bytesPerArgument = 32

// Memory returns the approximate memory of the transaction in bytes, without its part in the spool.
func (tx *Transaction) Memory() int { return tx.Queue.bytes + tx.watchBytes }

// Size returns the approximate size of the DISKV.EXEC.
func (tx *Transaction) Size() int { return tx.bytes }

// sizeOf returns the size of some arguments in a transaction.
func sizeOf(args [][]byte) int {
	n := bytesPerArgument
	for _, a := range args {
		n += len(a) + bytesPerArgument
	}
	return n
}

// InShard adds a shard to the transaction. It returns false if the transaction is bound
// to another shard.
func (tx *Transaction) InShard(id shard.ID, sharded bool) bool {
	if tx.Keyed && tx.Shard != id {
		return false
	}
	tx.Keyed, tx.Shard = sharded, id
	return true
}

// Args returns the DISKV.EXEC command for a transaction that is in memory.
func (tx *Transaction) Args() [][]byte {
	key := tx.key
	if len(tx.Watched) > 0 && len(tx.Watched[0].Key) > 0 {
		key = tx.Watched[0].Key
	}
	commands := tx.Queue.forStore()
	if tx.conditions != nil {
		commands = append([][][]byte{tx.conditions}, commands...)
	}
	return kv.TransactionArgs(key, tx.Watched, commands)
}

// MayAbort reports whether the state can prevent the transaction, by a watched key or a condition.
func (tx *Transaction) MayAbort() bool { return len(tx.Watched) > 0 || tx.conditions != nil }

// Require gives the open transaction the arguments of its EXEC, unless it is full.
func (s *Session) Require(conditions [][]byte) (refusal string) {
	tx := &s.Tx
	if len(conditions) == 0 {
		return ""
	}
	if tx.bytes+sizeOf(conditions) > s.realm.Limits.Room() {
		return s.realm.Limits.TransactionTooLarge()
	}
	tx.conditions = append(command.Args(command.Conditions.Name), conditions...)
	return ""
}

// Share makes the queued commands parts of the result of Args. When those arguments move into their encoding, the queue then
// keeps no second copy.
func (tx *Transaction) Share(args [][]byte) {
	_, commands, ok := kv.ReadTransaction(args)
	if !ok {
		return
	}
	tx.key = nil
	if tx.conditions != nil {
		tx.conditions, commands = commands[0], commands[1:]
	}
	for place, q := range tx.Queue.All() {
		if q.Handler == "" {
			tx.Queue.Replace(place, commands[0])
			commands = commands[1:]
		}
	}
}

// BeginTransaction makes the session queue its commands.
func (s *Session) BeginTransaction() {
	s.Tx.Open = true
	s.Tx.DB = s.State.DB
	s.queued.Store(1)
}

// Queues reports whether a command belongs into the queue of an open transaction. A proxy may need a session for its EXEC.
func (s *Session) Queues(cmd *command.Command) bool {
	if !s.Tx.Open || s.Relay && cmd.Handler == "diskv.session" {
		return false
	}
	return cmd.Named == nil || cmd.Named.Flags&kv.Immediate == 0
}

// Enqueue adds a command to the open transaction, unless that is full. db is selected after the command.
func (s *Session) Enqueue(cmd *command.Command, db uint8) (refusal string) {
	tx, most := &s.Tx, s.realm.Limits
	if tx.Queue.Len() >= most.Queued {
		return s.realm.Limits.QueueFull()
	}
	size := sizeOf(cmd.Args)
	if tx.bytes+size > most.Room() {
		return s.realm.Limits.TransactionTooLarge()
	}
	tx.bytes += size
	tx.Queue.add(cmd, size)
	if refusal := tx.Queue.fit(s.realm.Memory, s.conn); refusal != "" {
		tx.Queue.release(s.realm.Memory) // EXEC will abort
		tx.Queue = Queue{}
		return refusal
	}
	if cmd.Handler == "" {
		tx.Count++
		if len(tx.key) == 0 {
			tx.key = bytes.Clone(cmd.Request.Key) // it would keep its value in memory
		}
	}
	for _, arg := range cmd.Args {
		tx.ArgBytes += len(arg)
	}
	tx.DB = db
	tx.Selects = tx.Selects || cmd.Spec == command.Select
	s.queued.Add(1)
	s.queuedBytes.Store(int64(tx.Queue.bytes))
	return ""
}

// LoadQueue brings all commands of the transaction into memory. The connection has paid for them.
func (s *Session) LoadQueue() error {
	return s.Tx.Queue.load(s.realm.Limits.Reader)
}

// Abort makes an open transaction fail because of a refused command. It returns the error
// for the client.
func (s *Session) Abort(cmd *command.Command) string {
	if cmd.Named == command.Exec {
		s.EndTransaction()
		if code, _, _ := strings.Cut(cmd.Refusal, " "); verdict.InvitesRetry(code) {
			return cmd.Refusal
		}
		return verdict.Discarded + strings.TrimPrefix(cmd.Refusal, "ERR ")
	}
	s.Tx.Failed = s.Tx.Open
	return cmd.Refusal
}

// EndTransaction ends the transaction and removes all watched keys.
func (s *Session) EndTransaction() {
	if s.Tx.Size() > smallTransaction || s.Tx.counted != 0 {
		s.Tx.Queue.release(s.realm.Memory)
		s.realm.Memory.Add(mempool.Watches, -s.Tx.counted)
	}
	s.Tx = Transaction{}
	s.queued.Store(0)
	s.queuedBytes.Store(0)
	if s.State.watched != nil {
		s.watchBytes.Store(0)
	}
	s.State.watched = nil
}

// Unwatched returns those keys of a WATCH that need a token. A key that is already watched keeps its older one.
func (s *Session) Unwatched(named [][]byte) (keys [][]byte, refusal string) {
	tx, fresh := &s.Tx, make(map[string]bool)
	for _, key := range named {
		if tx.Keyed && shard.Of(key) != tx.Shard {
			return nil, command.ErrCrossSlot
		}
		if !fresh[string(key)] && !tx.known[databaseKey{s.State.DB, string(key)}] {
			fresh[string(key)] = true
			keys = append(keys, key)
		}
	}
	if most := s.realm.Limits.Watched; len(tx.Watched)+len(keys) > most {
		return nil, fmt.Sprintf(verdict.TooManyWatchedFormat, most)
	}
	return keys, ""
}

// Watch makes the next EXEC depend on keys from Unwatched. token is their reply to DISKV.WATCH.
func (s *Session) Watch(keys [][]byte, token []byte) (refusal string) {
	tx := &s.Tx
	size := sizeOf(keys) + (2*len(keys)+1)*bytesPerArgument // with the tokens
	if tx.bytes+size > s.realm.Limits.Room() {
		return s.realm.Limits.TransactionTooLarge()
	}
	memory := tx.watchBytes + size + sizeOf(keys) + len(keys)*bytesPerArgument // with known
	if memory > smallTransaction {
		if added := s.realm.Memory.TryAdd(mempool.Watches, int64(memory)-tx.counted); !added {
			return verdict.WatchesFull
		}
		tx.counted = int64(memory)
	}
	tx.bytes += size
	tx.watchBytes = memory
	s.watchBytes.Store(int64(memory))
	tx.InShard(shard.Of(keys[0]), s.realm.Router.View().Sharded())
	if tx.known == nil {
		tx.known = make(map[databaseKey]bool, len(keys))
	}
	for _, key := range keys {
		tx.known[databaseKey{s.State.DB, string(key)}] = true
		tx.Watched = append(tx.Watched, kv.Watched{Token: token, Key: key})
	}
	s.State.watched = new(tx.Watched)
	return ""
}

// Watching reports whether a read belongs to a transaction, or to the reads before one.
// A lagging member must not answer such a read. Its value could be older than the token
// of WATCH from another member, and EXEC would not notice.
func (s *Session) Watching(req *command.Request) bool {
	return len(s.Tx.Watched) > 0 || req.Spec.Group == "transactions"
}
