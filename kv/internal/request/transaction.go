package request

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// MULTI and WATCH keep state in a connection, which a change of the leader would lose. So the server sends a whole
// transaction as one command, DISKV.EXEC. A watch is only a token that names a slot: each key knows the slot of its
// last change, so any member can decide alike whether it has changed since.
//
// The conditions of EXEC travel as a first command, DISKV.IF. So their keys are routed, permitted and loaded like any others.
// Only the reply differs: it has no element for that command.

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
)

// ErrTooManyWatched refuses a transaction with more watched keys than the group takes.
var ErrTooManyWatched = fmt.Sprintf(verdict.TooManyWatchedFormat, MaxWatched)

// Token is a slot of a group's log. A change of a watched key after that slot
// aborts the transaction. Slots of different groups do not compare.
type Token struct {
	Group shard.GroupID
	Slot  uint64
	DB    uint8 // of the key
}

// String returns the token in the form for clients.
func (t Token) String() string {
	text := strconv.FormatUint(uint64(t.Group), 10) + "-" + strconv.FormatUint(t.Slot, 10)
	if t.DB != 0 {
		text += "-" + strconv.Itoa(int(t.DB))
	}
	return text
}

func parseToken(b []byte) (Token, bool) {
	const most = 2*20 + 4
	if len(b) > most {
		return Token{}, false
	}
	group, rest, _ := strings.Cut(string(b), "-")
	slot, db, _ := strings.Cut(rest, "-")
	// A malformed number does not survive the comparison.
	g, _ := strconv.ParseUint(group, 10, 64)
	s, _ := strconv.ParseUint(slot, 10, 64)
	n, _ := strconv.ParseUint(db, 10, 8)
	t := Token{Group: shard.GroupID(g), Slot: s, DB: uint8(n)}
	return t, n < keyspace.MaxDatabases && t.String() == string(b)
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
	return t.DB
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
	const name = "DISKV.EXEC"
	own := append(make([]byte, 0, len(name)+2*(1+len(commands))), name...) // the memory of all new words
	number := func(n int) []byte {
		start := len(own)
		own = strconv.AppendInt(own, int64(n), 10)
		return slices.Clip(own[start:])
	}
	args := append(make([][]byte, 0, n), slices.Clip(own), key)
	args = append(args, number(len(watched)))
	for _, w := range watched {
		args = append(args, w.Token, w.Key)
	}
	for _, command := range commands {
		args = append(append(args, number(len(command))), command...)
	}
	return args
}

// ReadTransaction is the inverse of [TransactionArgs]: it returns the watched
// keys and the commands. They alias the arguments. ok is false if the arguments
// are no transaction, or one that is refused in every state.
func ReadTransaction(table *Table, args [][]byte) (watched []Watched, commands [][][]byte, ok bool) {
	var a Admission
	refusal := a.Admit(table, args, nil)
	if refusal != "" || a.Transaction == nil {
		return nil, nil, false
	}
	for _, w := range a.Transaction.Watched {
		watched = append(watched, Watched{Token: []byte(w.Since.String()), Key: w.Key})
	}
	for _, command := range a.Transaction.Commands {
		commands = append(commands, command.Args)
	}
	return watched, commands, true
}

// Transaction is a well-formed DISKV.EXEC.
type Transaction struct {
	Watched  []WatchedKey
	Commands []Part
}

// WatchedKey is [Watched] with its parsed token.
type WatchedKey struct {
	Since Token
	Key   []byte
}

// Part is a command of a transaction.
type Part struct {
	Admission
	Args [][]byte
}

// takeTransaction parses the arguments of DISKV.EXEC and adds the result to a.
// As with Admit, the execution relies on its checks.
func (a *Admission) takeTransaction(table *Table, args [][]byte, pace *Pacer) (refusal string) {
	t := &Transaction{}
	a.Transaction = t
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
		return ErrTooManyWatched
	case !ok || n < 0 || 2*n > int64(len(rest)):
		return errTransactionForm
	}
	for ; n > 0; n-- {
		since, ok := parseToken(rest[0])
		if !ok {
			return errToken
		}
		refusal = a.Take(rest[1])
		if refusal != "" {
			return refusal
		}
		t.Watched = append(t.Watched, WatchedKey{Since: since, Key: rest[1]})
		rest = rest[2:]
	}
	t.Commands = make([]Part, 0, countCommands(rest, pace))
	for len(rest) > 0 {
		n, ok := resp.ParseInt(rest[0])
		rest = rest[1:]
		if !ok || n <= 0 || n > int64(len(rest)) {
			return errTransactionForm
		}
		words := rest[:n:n]
		rest = rest[n:]
		if spec, ok := table.Find(words); ok && !t.accepts(spec) {
			return fmt.Sprintf("ERR %s is not allowed in transactions", strings.ToUpper(spec.Name))
		}
		pace.Step()
		t.Commands = append(t.Commands, Part{Args: words})
		part := &t.Commands[len(t.Commands)-1].Admission
		part.AtFirst = a.AtFirst
		part.ShortKeys = a.ShortKeys
		if refusal := part.Admit(table, words, pace); refusal != "" {
			return refusal
		}
		a.Include(part)
	}
	a.long = a.long || len(t.Commands) > MaxTransaction || len(t.Watched) > MaxWatched
	return ""
}

// accepts reports whether a command may be the next one.
func (t *Transaction) accepts(s *command.Spec) bool {
	return s.InTransactions() || len(t.Commands) == 0 && s.Flags&command.HasConditions != 0
}

// Conditions returns the command with the conditions of EXEC, or nil.
func (t *Transaction) Conditions() *Part {
	if len(t.Commands) == 0 || t.Commands[0].Spec.Flags&command.HasConditions == 0 {
		return nil
	}
	return &t.Commands[0]
}

// Body returns the commands that have an element in the reply.
func (t *Transaction) Body() []Part {
	if t.Conditions() != nil {
		return t.Commands[1:]
	}
	return t.Commands
}

// countCommands returns the number of well-formed commands at the start of a transaction's words.
func countCommands(words [][]byte, pace *Pacer) (count int) {
	for ; len(words) > 0; count++ {
		n, ok := resp.ParseInt(words[0])
		if !ok || n <= 0 || n >= int64(len(words)) {
			break
		}
		words = words[1+n:]
		pace.Step()
	}
	return count
}

// TransactionKeys returns all keys of DISKV.EXEC, or none if the arguments are
// malformed.
func TransactionKeys(table *Table, args [][]byte) [][]byte {
	watched, commands, ok := ReadTransaction(table, args)
	if !ok {
		return nil
	}
	var keys [][]byte
	add := func(key []byte) {
		recent := keys[max(0, len(keys)-16):] // consecutive commands often name the same key
		if !slices.ContainsFunc(recent, func(k []byte) bool { return bytes.Equal(k, key) }) {
			keys = append(keys, key)
		}
	}
	if len(args[1]) > 0 {
		add(args[1])
	}
	for _, w := range watched {
		add(w.Key)
	}
	for _, command := range commands {
		spec, _ := table.Find(command)
		for _, key := range spec.Keys(command) {
			add(key)
		}
	}
	return keys
}

// LastWrite returns the index in the body of the last command that may write, or -1.
func (t *Transaction) LastWrite() int {
	for i, c := range slices.Backward(t.Body()) {
		if c.Write {
			return i
		}
	}
	return -1
}

// FinalReads returns the keys that the commands after the last write read. It is nil without a write.
func (t *Transaction) FinalReads() (keys [][]byte) {
	for _, c := range slices.Backward(t.Commands) {
		if c.Write {
			return keys
		}
		if command.Cacheable(c.Spec) {
			keys = append(keys, c.Spec.Keys(c.Args)...)
		}
	}
	return nil
}

// Reshape converts the reply of the transaction to the shapes of RESP3.
func (t *Transaction) Reshape(reply []byte) []byte {
	body := t.Body()
	end := len(body)
	for end > 0 && command.Shape(body[end-1].Spec, body[end-1].Args) == 0 {
		end--
	}
	if end == 0 || resp.Kind(reply[0]) != resp.KindArray {
		return reply
	}
	head := bytes.IndexByte(reply, '\n') + 1
	out, rest := append(make([]byte, 0, len(reply)), reply[:head]...), reply[head:]
	for _, c := range body[:end] {
		out, rest = resp.Reshape(out, rest, command.Shape(c.Spec, c.Args))
	}
	return append(out, rest...)
}

// SoleWrite returns the only write of a transaction, or else itself, the entry of DISKV.EXEC. A member that forwards a flush to all
// groups wraps it in a transaction, which the client has never sent.
func (t *Transaction) SoleWrite(itself *command.Spec) *command.Spec {
	writes := slices.DeleteFunc(slices.Clone(t.Commands), func(c Part) bool { return c.Spec.Flags&command.Write == 0 })
	if len(writes) != 1 {
		return itself
	}
	return writes[0].Spec
}
