package undo

import (
	"context"
	"fmt"
	"math"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
)

// An undo that stops halfway leaves a state that never existed. So these checks come before its first write.

// checkSizes refuses a string that has become too large for the group.
func checkSizes(pending []*entry, limits ingest.Options) error {
	for _, e := range pending {
		if limits.MaxValue > 0 && !e.merges && !e.deletes() && e.before.Type() == kv.TypeString && e.before.Bytes() > limits.MaxValue {
			return fmt.Errorf("%v had %d bytes, and the group now takes only %d: raise --max-value-bytes", e, e.before.Bytes(), limits.MaxValue)
		}
	}
	return nil
}

// evictedSince returns the number of keys that the groups have evicted since a survey, or 0 if they do not tell.
func evictedSince(ctx context.Context, t *target, before *survey) (keys int64) {
	after, err := t.survey(ctx)
	if err != nil {
		return 0
	}
	for _, g := range after.groups {
		if earlier := before.group(g.id); earlier != nil && earlier.member == g.member {
			keys += max(g.evicted-earlier.evicted, 0)
		}
	}
	return keys
}

// unrestricted reports whether the login may do everything, as far as it may ask.
func unrestricted(ctx context.Context, t *target) (bool, error) {
	name, err := t.read(ctx, "ACL", "WHOAMI")
	var rules map[string]string
	if err == nil {
		reply, failure := t.read(ctx, "ACL", "GETUSER", string(name.Str))
		rules, err = remote.Pairs(reply), failure
	}
	if verdict.Forbids(err) {
		return false, nil
	}
	return rules["commands"] == "+@all" && rules["keys"] == "~*" && rules["databases"] == "alldbs", err
}

// checkPermissions refuses a login that may not send every command of the undo. The group judges that itself: it gets the
// transactions without their values, and with a guard that always fails.
func checkPermissions(ctx context.Context, t *target, sharded bool, pending []*entry, defined []*definition, limits ingest.Options) error {
	if all, err := unrestricted(ctx, t); all || err != nil {
		return err
	}
	try := func(e *entry, commands [][][]byte) error {
		since := (&batch{entries: []*entry{e}}).since()
		since.Keys, since.Slot = []string{e.key}, math.MaxInt64
		_, _, err := t.transact(ctx, since, commands)
		if verdict.CodeOf(err) == "OOM" {
			return nil // the undo frees memory first
		}
		return err
	}
	for _, d := range defined {
		if len(pending) == 0 {
			break // the guard needs a key that the login may use
		}
		since, commands := d.transaction()
		guard := *pending[0]
		guard.db = uint8(since.DB)
		if err := try(&guard, commands); err != nil {
			return err
		}
	}
	for _, e := range pending {
		if !e.merges && !e.isLarge(limits) {
			continue
		}
		commands, err := draftCommands(e, limits)
		if e.merges && e.mergesInSteps() {
			commands = append(commands, resp.Words("GET ?", claimOf(e)))
		}
		if err == nil {
			err = try(e, append(commands, receipts([]*entry{e}).commands...))
		}
		if err != nil {
			return err
		}
	}
	q := batcher{sharded: sharded, keys: batchKeys, command: func(e *entry) ([][]byte, error) { return e.commandWith([]byte{}), nil }}
	small := func(e *entry) bool { return !e.merges && !e.isLarge(limits) }
	return q.send(ctx, q.batches(pending, small), func(b *batch) error {
		return try(b.entries[0], append(b.commands, receipts(b.entries).commands...))
	})
}
