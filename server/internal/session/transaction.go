package session

import (
	"fmt"
	"strings"
	"unsafe"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/shard"
)

// ErrDiscarded precedes the reason for which EXEC is refused.
const ErrDiscarded = "EXECABORT Transaction discarded because of: "

// Transaction holds the queued commands and watched keys of a connection. Its memory
// has the same limit as one command.
type Transaction struct {
	Open     bool               // after MULTI, until EXEC or DISCARD
	Failed   bool               // a command could not be queued
	Selects  bool               // Queue has a SELECT
	DB       uint8              // is selected after Queue
	Queue    []*command.Command // in order
	Count    int                // commands for the store in Queue
	ArgBytes int                // of the arguments in Queue

	Watched []kv.Watched
	known   map[databaseKey]bool // the same keys

	Keyed   bool // in a sharded group: the transaction has keys, all of them in Shard
	Shard   shard.ID
	bytes   int   // approximate size of the DISKV.EXEC
	index   int   // bytes of known
	counted int64 // its part of [Queues]

	countedWatches int64 // the part of counted for Watched
}

type databaseKey struct {
	db  uint8
	key string
}

// bytesPerArgument is the overhead of an argument.
const bytesPerArgument = 32

// Memory returns the approximate memory of the transaction in bytes.
func (tx *Transaction) Memory() int {
	return tx.bytes + tx.index + len(tx.Queue)*int(unsafe.Sizeof(command.Command{}))
}

// takes adds the size of more arguments to the transaction. It returns false if they do
// not fit.
func (tx *Transaction) takes(args [][]byte, room int) bool {
	n := bytesPerArgument
	for _, a := range args {
		n += len(a) + bytesPerArgument
	}
	if tx.bytes+n > room {
		return false
	}
	tx.bytes += n
	return true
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

// Args returns the DISKV.EXEC command for the transaction.
func (tx *Transaction) Args() [][]byte {
	var key []byte
	if len(tx.Watched) > 0 {
		key = tx.Watched[0].Key
	}
	commands := make([][][]byte, 0, tx.Count)
	for _, q := range tx.Queue {
		if q.Handler != "" {
			continue
		}
		commands = append(commands, q.Args)
		if len(key) == 0 {
			key = q.Request.Key
		}
	}
	return kv.TransactionArgs(key, tx.Watched, commands)
}

// Share makes the queued commands parts of the result of Args. When those arguments move into their encoding, the queue then
// keeps no second copy.
func (tx *Transaction) Share(args [][]byte) {
	_, commands, ok := kv.ReadTransaction(args)
	if !ok {
		return
	}
	for _, q := range tx.Queue {
		if q.Handler != "" {
			continue
		}
		q.Args = commands[0]
		q.Request.Command.Args = commands[0]
		q.Request.Key = nil
		commands = commands[1:]
	}
}

// BeginTransaction makes the session queue its commands.
func (s *Session) BeginTransaction() {
	s.Tx.Open = true
	s.Tx.DB = s.State.DB
	s.State.queued = 1
}

// Queues reports whether a command belongs into the queue of an open transaction. A proxy may need a session for its EXEC.
func (s *Session) Queues(cmd *command.Command) bool {
	if !s.Tx.Open || s.Relay && cmd.Handler == "diskv.session" {
		return false
	}
	return cmd.Named == nil || cmd.Named.Flags&kv.Immediate == 0
}

// Enqueue adds a copy of a command to the open transaction, unless that is full. db is selected after the command.
func (s *Session) Enqueue(cmd *command.Command, db uint8) (refusal string) {
	tx, most := &s.Tx, s.realm.Limits.Now()
	if len(tx.Queue) >= most.Queued {
		return s.realm.Limits.QueueFull()
	}
	if !tx.takes(cmd.Args, most.Room()) {
		return s.realm.Limits.NoRoom()
	}
	if refusal := s.realm.Queues.grow(tx, tx.Memory()); refusal != "" {
		return refusal
	}
	if cmd.Handler == "" {
		tx.Count++
	}
	for _, arg := range cmd.Args {
		tx.ArgBytes += len(arg)
	}
	tx.DB = db
	tx.Selects = tx.Selects || cmd.Spec == command.Select
	tx.Queue = append(tx.Queue, new(*cmd))
	s.State.queued++
	s.State.queuedBytes = tx.Memory()
	s.Show()
	return ""
}

// Abort makes an open transaction fail because of a refused command. It returns the error
// for the client.
func (s *Session) Abort(cmd *command.Command) string {
	if cmd.Named == command.Exec {
		s.EndTransaction()
		if code, _, _ := strings.Cut(cmd.Refusal, " "); verdict.InvitesRetry(code) {
			return cmd.Refusal
		}
		return ErrDiscarded + strings.TrimPrefix(cmd.Refusal, "ERR ")
	}
	s.Tx.Failed = s.Tx.Open
	return cmd.Refusal
}

// EndTransaction ends the transaction and removes all watched keys.
func (s *Session) EndTransaction() {
	if s.Tx.counted != 0 {
		s.realm.Queues.release(&s.Tx)
	}
	s.Tx = Transaction{}
	s.State.queued = 0
	s.State.queuedBytes = 0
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
	if most := s.realm.Limits.Now().Watched; len(tx.Watched)+len(keys) > most {
		return nil, fmt.Sprintf("ERR a transaction can watch %d keys at most", most)
	}
	return keys, ""
}

// Watch makes the next EXEC depend on keys from Unwatched. token is their reply to DISKV.WATCH.
func (s *Session) Watch(keys [][]byte, token []byte) (refusal string) {
	tx, room := &s.Tx, s.realm.Limits.Now().Room()
	bytes, index := tx.bytes, tx.index
	if !tx.takes(keys, room) {
		return s.realm.Limits.NoRoom()
	}
	if !tx.takes(make([][]byte, 2*len(keys)), room) {
		return s.realm.Limits.NoRoom()
	}
	for _, key := range keys {
		tx.index += len(key) + 2*bytesPerArgument
	}
	if refusal := s.realm.Queues.watch(tx, tx.Memory()); refusal != "" {
		tx.bytes = bytes
		tx.index = index
		return refusal
	}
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
