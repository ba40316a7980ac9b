package undo

import (
	"context"
	"fmt"
	"math"
	"slices"

	"diskv/cmd/diskvctl/internal/importer"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/internal/redis/ingest"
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

// evictionHeadroom is the divisor of the memory limit for the part that a group with eviction keeps free.
const evictionHeadroom = 32

// need is the memory that an undo adds to one group.
type need struct {
	importer.Report
	draft int64 // the largest overlap of a draft with the value that it replaces
	late  int64 // the growth of the keys that clients consume and of their units, which return last
}

// checkMemory refuses data that does not fit into its group, or would evict other keys.
func (u *Undo) checkMemory() error {
	live, p := u.view.survey, u.plan
	needsCopy := func(e *entry) bool { return e.merges || e.isLarge(u.limits) }
	needs := map[*liveGroup]*need{nil: {}}
	for _, g := range live.groups {
		needs[g] = new(need)
	}
	for _, e := range u.pending {
		n := needs[live.owners[e.shard]]
		bytes, sparable := e.growth()
		n.Memory += bytes + max(e.unindexed, 0)
		n.Sparable += sparable
		if e.merges || e.isLarge(u.limits) {
			n.Memory -= memoryOf(p.drafts[draftKey{e.db, draftOf(e)}])
		}
		if e.isLarge(u.limits) {
			n.draft = max(n.draft, min(memoryOf(e.now), memoryOf(e.before)))
		}
		if e.unit != nil && e.deletes() && slices.ContainsFunc(e.unit.members[:min(len(e.unit.members), batchKeys)], needsCopy) {
			n.draft = max(n.draft, memoryOf(e.now)) // a moved value exists twice, until the last stage
		}
	}
	for run := range runs(u.pending) {
		if !slices.ContainsFunc(run, (*entry).isConsumed) {
			continue
		}
		for _, e := range run {
			bytes, _ := e.growth()
			needs[live.owners[e.shard]].late += bytes
		}
	}
	for _, d := range p.definitions.pending {
		needs[live.groups[0]].Memory += d.memory // only a plain group has indexes
	}
	for _, g := range live.groups {
		if err := needs[g].check(g, u.Force); err != nil {
			return err
		}
	}
	return nil
}

func memoryOf(v kv.Value) int64 {
	if !v.Exists() {
		return 0
	}
	bytes, _ := v.Memory()
	return bytes
}

func (n *need) check(g *liveGroup, force bool) error {
	n.Memory += n.draft - min(n.late, 0)
	n.Sparable = min(max(n.Sparable, 0), n.Memory)
	limits := &g.facts.Memory
	if n.Memory <= 0 || limits.Limit == 0 {
		return nil
	}
	name := "the group"
	if g.id != 0 {
		name = fmt.Sprint("group ", g.id)
	}
	const remedy = "raise --max-memory or maxmemory, or select fewer keys with --prefix or --db"
	memory := importer.Memory{Groups: []*health.Facts{g.facts}}
	free := memory.Free(&n.Report)
	if unevicted := max(free-limits.Limit/evictionHeadroom, 0); limits.Evicts && !force && n.Memory > unevicted {
		return fmt.Errorf("the former values need %s, and %s would evict other keys after %s: allow that with --force, or %s", cli.Size(n.Memory), name, cli.Size(unevicted), remedy)
	}
	if limits.Evicts && force {
		free = limits.Limit
	}
	if n.Memory > free {
		return fmt.Errorf("the former values need %s, and %s has only %s of free memory: %s", cli.Size(n.Memory), name, cli.Size(free), remedy)
	}
	if lacking := memory.LackingDisk(&n.Report); lacking > 0 {
		return fmt.Errorf("%s lacks %s of disk space for the former values: free some, or enlarge its disks", name, cli.Size(lacking))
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
	if verdict.CodeOf(err) == "NOPERM" {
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
		if err == nil {
			err = try(e, commands)
		}
		if err != nil {
			return err
		}
	}
	q := batcher{sharded: sharded, keys: batchKeys, command: func(e *entry) ([][]byte, error) { return e.commandWith([]byte{}), nil }}
	small := func(e *entry) bool { return !e.merges && !e.isLarge(limits) }
	return q.send(ctx, q.batches(pending, small), func(b *batch) error { return try(b.entries[0], b.commands) })
}
