package kv

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/undomark"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// MULTI and WATCH keep state in a connection, which a change of the leader would lose. So the server sends a whole
// transaction as one command, DISKV.EXEC. A watch is only a token that names a slot: each key knows the slot of its
// last change, so any member can decide alike whether it has changed since.

// The limits of a transaction at feature level 0.1, which any member can hold. They belong to the log format.
const (
	// MaxTransaction is the number of commands.
	MaxTransaction = 1 << 14
	// MaxWatched is the number of watched keys.
	MaxWatched = 1 << 14
)

var (
	errTransactionForm = "ERR DISKV.EXEC syntax: key numwatched [token key ...] and for each command: numargs name [arg ...]"
	errToken           = "ERR DISKV.EXEC needs a token from DISKV.WATCH for each watched key"
	errTooManyWatched  = fmt.Sprintf("ERR a transaction can watch %d keys at most", MaxWatched)
)

// token is a slot of a group's log. A change of a watched key after that slot
// aborts the transaction. Slots of different groups do not compare.
type token struct {
	group shard.GroupID
	slot  uint64
	db    uint8 // of the key
}

// String returns the token in the form for clients.
func (t token) String() string {
	text := strconv.FormatUint(uint64(t.group), 10) + "-" + strconv.FormatUint(t.slot, 10)
	if t.db != 0 {
		text += "-" + strconv.Itoa(int(t.db))
	}
	return text
}

func parseToken(b []byte) (token, bool) {
	const most = 2*20 + 4
	if len(b) > most {
		return token{}, false
	}
	group, rest, _ := strings.Cut(string(b), "-")
	slot, db, _ := strings.Cut(rest, "-")
	// A malformed number does not survive the comparison.
	g, _ := strconv.ParseUint(group, 10, 64)
	s, _ := strconv.ParseUint(slot, 10, 64)
	n, _ := strconv.ParseUint(db, 10, 8)
	t := token{group: shard.GroupID(g), slot: s, db: uint8(n)}
	return t, n < MaxDatabases && t.String() == string(b)
}

// watch implements DISKV.WATCH key ... and returns a token of the present
// state. It is only a query: a token from the middle of a slot would miss
// changes by the rest of the slot.
func watch(c *command.Call) {
	if c.Checking() {
		return
	}
	for _, key := range c.Args[1:] {
		if !c.Spend(c.Budget.Find(key)) {
			return
		}
		it, _ := c.DB.Get(c.ShardOf(key), key)
		c.Exists(it) // a key or field that has just expired leaves before the watch begins
	}
	c.Out = resp.AppendBulkString(c.Out, token{group: storeOf(c).shards.Group(), slot: c.Space.Slot, db: c.DB.Number}.String())
}

// Watched is a watched key of a transaction.
type Watched struct {
	// Token is the reply of DISKV.WATCH for the key. The transaction is
	// executed only if the key has not changed since.
	Token []byte
	Key   []byte
}

// DB returns the database of the key, which the token names.
func (w *Watched) DB() uint8 {
	t, _ := parseToken(w.Token)
	return t.db
}

// TransactionArgs returns the arguments of a transaction: DISKV.EXEC key
// numwatched [token key ...], and for each command numargs name [arg ...].
// Clients route by the key; an empty key counts as none. The result aliases the
// given arguments.
func TransactionArgs(key []byte, watched []Watched, commands [][][]byte) [][]byte {
	n := 3 + 2*len(watched)
	for _, command := range commands {
		n += 1 + len(command)
	}
	args := make([][]byte, 0, n)
	args = append(args, []byte("DISKV.EXEC"), key, strconv.AppendInt(nil, int64(len(watched)), 10))
	for _, w := range watched {
		args = append(args, w.Token, w.Key)
	}
	for _, command := range commands {
		args = append(append(args, strconv.AppendInt(nil, int64(len(command)), 10)), command...)
	}
	return args
}

// ReadTransaction is the inverse of [TransactionArgs]: it returns the watched
// keys and the commands. They alias the arguments. ok is false if the arguments
// are no transaction, or one that is refused in every state.
func ReadTransaction(args [][]byte) (watched []Watched, commands [][][]byte, ok bool) {
	var a admission
	refusal := a.admit(args, nil)
	if refusal != "" || a.transaction == nil {
		return nil, nil, false
	}
	for _, w := range a.transaction.watched {
		watched = append(watched, Watched{Token: []byte(w.since.String()), Key: w.key})
	}
	for _, command := range a.transaction.commands {
		commands = append(commands, command.args)
	}
	return watched, commands, true
}

// transaction is a well-formed DISKV.EXEC.
type transaction struct {
	watched  []watchedKey
	commands []admitted
}

type watchedKey struct {
	since token
	key   []byte
}

// admitted is a command of a transaction.
type admitted struct {
	admission
	args [][]byte
}

// admitTransaction parses the arguments of DISKV.EXEC and adds the result to a.
// As with admit, the execution relies on its checks.
func admitTransaction(a *admission, args [][]byte, pace *pacer) (refusal string) {
	t := &transaction{}
	a.transaction = t
	if key := args[1]; len(key) > 0 {
		refusal = a.route(key)
		if refusal != "" {
			return refusal
		}
	}
	n, ok := resp.ParseInt(args[2])
	rest := args[3:]
	switch {
	case ok && n > max(MaxWatched, int64(len(rest)/2)):
		return errTooManyWatched
	case !ok || n < 0 || 2*n > int64(len(rest)):
		return errTransactionForm
	}
	for ; n > 0; n-- {
		since, ok := parseToken(rest[0])
		if !ok {
			return errToken
		}
		refusal = a.take(rest[1])
		if refusal != "" {
			return refusal
		}
		t.watched = append(t.watched, watchedKey{since: since, key: rest[1]})
		rest = rest[2:]
	}
	t.commands = make([]admitted, 0, countCommands(rest, pace))
	for len(rest) > 0 {
		n, ok := resp.ParseInt(rest[0])
		rest = rest[1:]
		if !ok || n <= 0 || n > int64(len(rest)) {
			return errTransactionForm
		}
		words := rest[:n:n]
		rest = rest[n:]
		if spec, ok := Find(words); ok && !spec.InTransactions() {
			return fmt.Sprintf("ERR %s is not allowed in transactions", strings.ToUpper(spec.Name))
		}
		pace.step()
		t.commands = append(t.commands, admitted{args: words})
		part := &t.commands[len(t.commands)-1].admission
		part.atFirst = a.atFirst
		part.shortKeys = a.shortKeys
		if refusal := part.admit(words, pace); refusal != "" {
			return refusal
		}
		a.include(part)
	}
	a.long = a.long || len(t.commands) > MaxTransaction || len(t.watched) > MaxWatched
	return ""
}

// countCommands returns the number of well-formed commands at the start of a transaction's words.
func countCommands(words [][]byte, pace *pacer) (count int) {
	for ; len(words) > 0; count++ {
		n, ok := resp.ParseInt(words[0])
		if !ok || n <= 0 || n >= int64(len(words)) {
			break
		}
		words = words[1+n:]
		pace.step()
	}
	return count
}

// transact executes a transaction. If a watched key may have changed, it
// executes nothing and replies with null.
func (s *Store) transact(c *command.Call, t *transaction) {
	s.scripting.compiled.BeginTransaction()
	defer s.scripting.compiled.EndTransaction()
	if !s.unchanged(c, t.watched) {
		c.Out = resp.AppendNull(c.Out)
		return
	}
	whole := s.has(release.WholeRestores) && undomark.Restores(c.Args)
	if c.Logged {
		s.reapMany(reapPerCommand * (len(t.commands) - 1))
	}
	c.Out = resp.AppendArray(c.Out, len(t.commands))
	s.counting.begin()
	now := s.counting.now()
	reported := 0 // the reads among so many commands
	if s.observers.wantsReads() {
		reported = t.lastWrite()
	}
	for i := range t.commands {
		if !c.Spend(c.Prices().Command) {
			break
		}
		if i%prefetchedCommands == 0 {
			prefetchFirstKeys(c, t.commands[i:min(i+prefetchedCommands, len(t.commands))])
		}
		c.Args, c.Shard, c.Crossed = t.commands[i].args, t.commands[i].shard, t.commands[i].crossed
		if d := c.Deny(t.commands[i].spec, c.Args); d.Reason != acl.Allowed {
			c.Fail(d.InTransaction())
			if whole {
				c.Budget.Abandon(d.Reply())
			}
			continue
		}
		if i < reported {
			reportReads(c, &t.commands[i])
		}
		start := len(c.Out)
		c.Trial = s.trial.endsBeforeChange(t.commands[i].spec)
		now = s.counting.run(c, t.commands[i].spec, now)
		if whole && failedAt(c.Out, start) && !c.Budget.Overdrawn() {
			c.Budget.Abandon("ERR no key is restored, because one command has failed: " + errorText(c.Out[start:]))
		}
		if c.FromSource && failedAt(c.Out, start) && !c.Budget.Overdrawn() {
			c.Budget.Abandon(errorText(c.Out[start:])) // a source sends only commands that have succeeded
		}
	}
}

// prefetchedCommands is the number of a transaction's commands in one prefetch.
const prefetchedCommands = 64

// prefetchFirstKeys prefetches the first arguments of commands, unless they are few.
func prefetchFirstKeys(c *command.Call, commands []admitted) {
	if len(commands) < prefetchedCommands/4 || c.DB.Keys <= cachedKeys {
		return
	}
	keys := make([][]byte, 0, len(commands))
	for i := range commands {
		if args := commands[i].args; len(args) > 1 {
			keys = append(keys, args[1])
		}
	}
	c.Env.Prefetch(c.DB, keys, 1)
}

// tombstoneWork is the price of reading a tombstone. It belongs to the log format.
const tombstoneWork = 16

// unchanged reports whether no watched key has changed. For an absent key it may return false
// without a change: after a flush of a large database, or if the tombstones do not reach back to its watch.
func (s *Store) unchanged(c *command.Call, watched []watchedKey) bool {
	var suspects map[keyspace.Fingerprint]uint64
	for i := range watched {
		w := &watched[i]
		if !c.Spend(work.Key) || w.since.group != s.shards.Group() || w.since.slot > s.space.Slot {
			return false
		}
		db, id := &s.space.DBs[w.since.db], c.ShardOf(w.key)
		switch it, ok := db.Get(id, w.key); {
		case ok:
			if !c.Alive(it.Due()) || db.LastChange(it) > w.since.slot { // it may have expired shortly before the watch
				return false
			}
		case db.Removed[id] <= w.since.slot:
		case !s.has(release.Tombstones):
			return false
		default:
			if suspects == nil {
				suspects = make(map[keyspace.Fingerprint]uint64)
			}
			for _, f := range db.Fingerprints(id, w.key) {
				if since, known := suspects[f]; !known || w.since.slot < since {
					suspects[f] = w.since.slot
				}
			}
		}
	}
	if suspects == nil {
		return true
	}
	proven, read := s.space.Tombstones.Clear(suspects)
	return c.Spend(tombstoneWork*read) && proven
}

// transactionKeys returns all keys of DISKV.EXEC, or none if the arguments are
// malformed.
func transactionKeys(args [][]byte) [][]byte {
	watched, commands, ok := ReadTransaction(args)
	if !ok {
		return nil
	}
	var keys [][]byte
	add := func(key []byte) {
		for _, k := range keys[max(0, len(keys)-16):] { // consecutive commands often name the same key
			if bytes.Equal(k, key) {
				return
			}
		}
		keys = append(keys, key)
	}
	if len(args[1]) > 0 {
		add(args[1])
	}
	for _, w := range watched {
		add(w.Key)
	}
	for _, command := range commands {
		spec, _ := Find(command)
		for _, key := range spec.Keys(command) {
			add(key)
		}
	}
	return keys
}

var transactionSpec = commands.byName["diskv.exec"]

// The table cannot name transactionKeys, which searches the table.
func init() { command.MarkTransaction(transactionSpec, transactionKeys) }
