package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Txn executes commands together if the watched keys have not
// changed:
//
//	for {
//		txn, err := c.Watch(ctx, "balance")
//		balance, _, err := c.Get(ctx, "balance")
//		txn.Do(client.Update("SET", "balance", next(balance)))
//		replies, ok, err := txn.Exec(ctx)
//		if err != nil || ok {
//			return err
//		}
//	}
//
// A Txn is for one goroutine at a time and for one call of Exec.
type Txn struct {
	c        *Client
	name     string   // see [Since]
	keys     []string // watched keys
	db       int      // of the watched keys
	token    []byte   // the group and slot at which Watch read them
	since    *Since   // nil unless the transaction spans databases
	commands []Command
}

var (
	errTxnKeys      = errors.New("a transaction needs a key: watch one, or add a command that has one")
	errTxnDatabases = errors.New("the commands of a transaction must have one database, and that of watched keys is 0")
)

// Watch begins a transaction that executes only if none of the keys changes
// from now on. Read the data that it depends on after Watch. Without keys, the
// transaction always executes. In a sharded cluster all keys must be in one shard.
func (c *Client) Watch(ctx context.Context, keys ...string) (*Txn, error) {
	t := &Txn{c: c, keys: keys}
	if len(keys) == 0 {
		return t, nil
	}
	v, err := c.Do(ctx, Query(append([]string{"DISKV.WATCH"}, keys...)...))
	switch {
	case err != nil:
		return nil, err
	case v.Kind != resp.KindBulk:
		return nil, unexpected("DISKV.WATCH", v)
	}
	t.token = v.Str
	return t, nil
}

// Since describes a transaction for a program that has read the log of a group up to a slot.
type Since struct {
	Group shard.GroupID // 0 for a plain group
	Slot  uint64
	DB    int      // of the keys and the commands
	Keys  []string // to watch
	// Name is optional. It stands in the log with the transaction, and routes it like a key.
	Name string
	// OtherDBs has the keys to watch in further databases. Unless it is nil, the commands may have any database.
	OtherDBs map[int][]string
}

// token returns the reply of DISKV.WATCH for a database.
func (s *Since) token(db int) []byte {
	token := fmt.Appendf(nil, "%d-%d", s.Group, s.Slot)
	if db != 0 {
		token = fmt.Appendf(token, "-%d", db)
	}
	return token
}

// WatchSince is [Client.Watch] for an earlier moment. The transaction executes only if the group
// serves the keys, and none of them has changed after the slot.
func (c *Client) WatchSince(s Since) *Txn {
	t := &Txn{c: c, name: s.Name, keys: s.Keys, db: s.DB, token: s.token(s.DB)}
	if s.OtherDBs != nil {
		t.since = &s
	}
	return t
}

// Do adds a command.
func (t *Txn) Do(cmd Command) { t.commands = append(t.commands, cmd) }

// Exec executes the commands and returns their replies. A failed command has an
// error reply ([Value.Err]) in its place, and the others still take effect. If
// a watched key may have changed, executed is false and no command took effect.
// That can also happen when a watched key does not exist and another key of its
// shard was removed. Exec returns the same errors as [Client.Do], and the
// transaction as a whole executes exactly once.
func (t *Txn) Exec(ctx context.Context) (replies []Value, executed bool, err error) {
	cmd, selects, err := t.command()
	if err != nil {
		return nil, false, fmt.Errorf("transaction: not executed: %w", err)
	}
	v, err := t.c.execute(ctx, cmd)
	switch {
	case err != nil:
		return nil, false, err
	case v.IsNull():
		return nil, false, nil
	case v.Kind != resp.KindArray || len(v.Elems) != len(t.commands)+len(selects):
		return nil, false, unexpected("DISKV.EXEC", v)
	}
	for _, i := range slices.Backward(selects) {
		v.Elems = slices.Delete(v.Elems, i, i+1)
	}
	return v.Elems, true, nil
}

// command encodes the transaction as one command: DISKV.EXEC key numwatched
// [token key ...], and for each command numargs name [arg ...]. selects are the places of the
// SELECT commands that it has added.
func (t *Txn) command() (_ Command, selects []int, _ error) {
	whole := Command{Key: 1, DB: t.db, Args: [][]byte{[]byte("DISKV.EXEC"), nil, nil}}
	words := 2 * len(t.keys)
	for i := range t.commands {
		words += 1 + len(t.commands[i].Args)
	}
	whole.Args = slices.Grow(whole.Args, words)
	keys := slices.Clone(t.keys)
	if t.name != "" {
		keys = []string{t.name}
	}
	for _, key := range t.keys {
		whole.Args = append(whole.Args, t.token, []byte(key))
	}
	if t.since != nil {
		whole.Args = t.since.appendOthers(whole.Args)
	}
	whole.Args[2] = strconv.AppendInt(nil, int64(len(whole.Args[3:])/2), 10)
	selected := t.db
	for i, cmd := range t.commands {
		if err := cmd.check(); err != nil {
			return Command{}, nil, err
		}
		switch {
		case cmd.DB == selected:
		case t.since != nil:
			selects = append(selects, i+len(selects))
			whole.Args = append(whole.Args, []byte("2"), []byte("SELECT"), strconv.AppendInt(nil, int64(cmd.DB), 10))
		case i > 0 || len(t.keys) > 0:
			return Command{}, nil, errTxnDatabases
		default:
			whole.DB = cmd.DB
		}
		selected = cmd.DB
		if cmd.Key > 0 && len(keys) == 0 {
			keys = append(keys, string(cmd.key()))
		}
		whole.Write = whole.Write || cmd.Write
		whole.Args = append(append(whole.Args, strconv.AppendInt(nil, int64(len(cmd.Args)), 10)), cmd.Args...)
	}
	if len(keys) == 0 {
		return Command{}, nil, errTxnKeys
	}
	whole.Args[1] = []byte(keys[0])
	return whole, selects, nil
}

// appendOthers appends the token and the key for each watch in a further database.
func (s *Since) appendOthers(args [][]byte) [][]byte {
	for _, db := range slices.Sorted(maps.Keys(s.OtherDBs)) {
		for _, key := range s.OtherDBs[db] {
			args = append(args, s.token(db), []byte(key))
		}
	}
	return args
}
