package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/importer"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// With Into, the former values get other names, and each command fails if its name is taken. So it needs no
// part of the log after the selection. A repeated run knows its own keys from the log, or else by their values.

var errNameTaken = errors.New("the name is taken; choose another prefix for --into")

// rename replaces the keys of the plan by their copies under a prefix.
func (p *plan) rename(prefix string, sharded bool) error {
	if sharded && strings.ContainsAny(prefix, "{}") {
		return cli.Usage("--into %s: a prefix with braces would replace the hash tags of the keys", prefix)
	}
	clear(p.shards[:])
	repeated := 0
	for db, entries := range &p.keys {
		copies := map[string]*entry{}
		for _, e := range entries {
			if !e.before.Exists() {
				continue
			}
			c := e.copy(prefix)
			copies[c.key] = c
			p.shards[c.shard] = true
			if e.removals > 1 && !e.revived {
				repeated++
			}
		}
		p.keys[db] = copies
	}
	if repeated > 0 {
		p.note(Note, "the selection deletes %s more than once, and a copy has only the first value: for a later one, select its --slot, and another prefix", cli.Count(repeated, "key"))
	}
	p.prefix = prefix
	p.definitions = definitions{}
	p.derivations = derivations{}
	p.sweeps = nil
	clear(p.returns.keys)
	clear(p.returns.counters)
	return nil
}

// copy returns the entry for the former value of a key under a prefix. A copy outlives a deadline that has passed, so that
// the operator can read it. But workers run on the copy of a queue, and a lock without a deadline would stop them for ever.
func (e *entry) copy(prefix string) *entry {
	key := prefix + e.key
	return &entry{
		key: key, db: e.db, run: e.run, shard: shard.Of([]byte(key)), before: e.before, first: e.first, unindexed: e.unindexed,
		prefix: len(prefix), revived: e.revived || e.queue == nil, copies: true, queue: e.queue,
		life: e.life, removedAgain: e.removedAgain, observations: observations{popped: e.popped},
	}
}

// dropTaken reports the entries whose names exist, and returns the others.
func (u *Undo) dropTaken(ctx context.Context, entries []*entry) ([]*entry, error) {
	q := batcher{sharded: u.view.sharded(), keys: batchKeys, command: func(e *entry) ([][]byte, error) { return resp.Words("TYPE ?", e.key), nil }}
	err := q.send(ctx, q.batches(entries, func(*entry) bool { return true }), func(b *batch) error {
		types, _, err := u.target.ofKeys(ctx, b.since(), b.commands)
		for i := 0; err == nil && i < len(types); i++ {
			if string(types[i].Str) != "none" {
				err = u.settleTaken(ctx, b.entries[i], string(types[i].Str))
			}
		}
		return err
	})
	return u.plan.dropSettled(entries), err
}

// settleTaken reports a name that exists: as done if it has the former value, and otherwise as a conflict.
func (u *Undo) settleTaken(ctx context.Context, e *entry, typeName string) error {
	e.settled = true
	same, err := u.hasFormerValue(ctx, e, typeName)
	switch {
	case err != nil:
		return fmt.Errorf("read %v: %w", e, err)
	case same:
		u.tally.add(&u.tally.report.Done)
	default:
		u.tally.find(e.finding(Conflict, "%v", errNameTaken))
	}
	return nil
}

// hasFormerValue compares a key with its former value. Of a large collection it compares the type and the length.
func (u *Undo) hasFormerValue(ctx context.Context, e *entry, typeName string) (bool, error) {
	if (typeName == kv.TypeString.String()) != (e.before.Type() == kv.TypeString) {
		return false, nil
	}
	ask := func(command string) (client.Value, error) {
		replies, _, err := u.target.ofKeys(ctx, client.Since{DB: int(e.db)}, [][][]byte{resp.Words("? ?", command, e.key)})
		if err != nil {
			return client.Value{}, err
		}
		return replies[0], nil
	}
	if e.isLarge(u.limits) && mergeable(e.before.Type()) {
		whole, err := pieces(e, u.limits, func([][]byte) error { return nil })
		if err != nil {
			return false, err
		}
		length, err := ask(importer.LengthCommand(whole.kind))
		return length.Err() == nil && length.Int == whole.length, err
	}
	want, err := e.payload()
	if err != nil {
		return false, err
	}
	command := "DUMP"
	if e.before.Type() == kv.TypeString {
		command = "GET"
	}
	got, err := ask(command)
	return bytes.Equal(got.Str, want), err
}
