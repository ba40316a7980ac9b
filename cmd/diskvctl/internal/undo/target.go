package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/history"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/groupopt"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
)

// target is the running group or cluster.
type target struct {
	client  *client.Client
	timeout time.Duration // of each request
}

// liveGroup is a running group, as one of its members has described it.
type liveGroup struct {
	id      shard.GroupID // 0: a plain group
	cluster string
	member  string // its address
	// The group had applied the slot applied, and had acknowledged none after chosen.
	applied, chosen uint64
	config, settled uint64
	facts           *health.Facts
	evicted         int64 // keys, by the counter of this member
}

// survey describes the groups that own shards.
type survey struct {
	groups []*liveGroup
	owners [shard.Count]*liveGroup // nil: unknown
	begun  time.Time               // by the local clock
}

func (s *survey) sharded() bool { return s.groups[0].id != 0 }

// group returns the group with an id, or nil.
func (s *survey) group(id shard.GroupID) *liveGroup {
	if i := slices.IndexFunc(s.groups, func(g *liveGroup) bool { return g.id == id }); i >= 0 {
		return s.groups[i]
	}
	return nil
}

// shardOf returns a shard of a group, or 0 if it has none.
func (s *survey) shardOf(id shard.GroupID) shard.ID {
	i := slices.IndexFunc(s.owners[:], func(g *liveGroup) bool { return g != nil && g.id == id })
	return shard.ID(max(i, 0))
}

// archiveAdvice returns the advice to read the archive of the groups, or "" if none has one.
func (s *survey) archiveAdvice() string {
	for _, g := range s.groups {
		if !g.facts.Archive.Enabled {
			continue
		}
		location := cmp.Or(groupopt.Unquote(g.facts.Options[groupopt.Archive]), "LOCATION")
		return "use the archive, which may reach further back: --from " + history.ShellWord(location)
	}
	return ""
}

// now returns the time of the slowest clock, in Unix ms. A deadline before it has passed in every group.
func (s *survey) now() int64 {
	now := s.groups[0].facts.Now
	for _, g := range s.groups {
		if g.facts.Now.Before(now) {
			now = g.facts.Now
		}
	}
	return now.UnixMilli()
}

// localTime converts a time of the groups, in Unix ms, to the local clock.
func (s *survey) localTime(ms int64) time.Time {
	return s.begun.Add(time.UnixMilli(ms).Sub(time.UnixMilli(s.now())))
}

func (t *target) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, t.timeout, fmt.Errorf("timed out after %v (--timeout)", t.timeout))
}

// pollInterval is the pause between two questions to a group or a location that is not ready.
const pollInterval = 100 * time.Millisecond

// pause waits for the pollInterval, or returns the reason for the end of ctx.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(pollInterval):
		return nil
	}
}

// survey asks all groups, and waits through an election.
func (t *target) survey(ctx context.Context) (*survey, error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	for {
		s, err := t.trySurvey(ctx)
		if err == nil || verdict.Forbids(err) {
			return s, err
		}
		if pause(ctx) != nil {
			return nil, fmt.Errorf("%w; see diskvctl status", err)
		}
	}
}

func (t *target) trySurvey(ctx context.Context) (*survey, error) {
	groups, err := t.client.Groups(ctx)
	if err != nil {
		return nil, err
	}
	if len(groups) == 0 {
		return nil, errors.New("no group owns a shard")
	}
	s := &survey{begun: time.Now()}
	for _, g := range groups {
		live, err := t.describe(ctx, g)
		if err != nil {
			return nil, err
		}
		s.groups = append(s.groups, live)
		for _, shards := range g.Shards {
			for id := int(shards.First); id <= int(shards.Last); id++ {
				s.owners[id] = live
			}
		}
	}
	return s, nil
}

// describe asks one member after the other, until one knows the present state.
func (t *target) describe(ctx context.Context, g client.Group) (live *liveGroup, err error) {
	for _, member := range append([]string{g.Leader}, g.Members...) {
		live, err = t.ask(ctx, member)
		if err == nil {
			break
		}
	}
	return live, err
}

// memberTimeout limits the wait for one member, because another one may answer.
const memberTimeout = 5 * time.Second

func (t *target) ask(ctx context.Context, member string) (*liveGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	_, err := t.client.Ask(ctx, member, "DISKV.SERVED") // after this read, the member has every acknowledged slot
	if err != nil {
		return nil, err
	}
	info, err := t.client.Ask(ctx, member, "INFO")
	if err != nil {
		return nil, err
	}
	fields := resp.InfoFields(info.Str)
	number := func(name string) uint64 {
		n, _ := strconv.ParseUint(fields[name], 10, 64) // a plain group lacks some
		return n
	}
	var id shard.GroupID
	if fields["service"] == "sharded" {
		id = shard.GroupID(number("group"))
	}
	return &liveGroup{
		id: id, cluster: fields["cluster_id"], member: member,
		applied: number("slot_applied"), chosen: number("slot_commit"),
		config: number("config"), settled: number("config_settled"),
		facts: health.ReadInfo(fields), evicted: int64(number("evicted_keys")),
	}, nil
}

// AppliedSlots returns a function that asks a member for its applied slot. The files of an idle member do not show that
// its last write is chosen.
func AppliedSlots(c *client.Client) func(context.Context, replica.Identity) paxos.Slot {
	var candidates []string
	return func(ctx context.Context, id replica.Identity) paxos.Slot {
		if len(candidates) == 0 {
			candidates = allMembers(ctx, c)
		}
		for ; len(candidates) > 0; candidates = candidates[1:] {
			if slot, ok := appliedAt(ctx, c, candidates[0], id); ok {
				return slot
			}
		}
		return 0
	}
}

func allMembers(ctx context.Context, c *client.Client) (members []string) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	groups, _ := c.Groups(ctx) // a survey reports the error
	for _, g := range groups {
		members = append(members, g.Members...)
	}
	return members
}

// appliedAt returns the applied slot at an address, if the member with an identity answers there.
func appliedAt(ctx context.Context, c *client.Client, addr string, id replica.Identity) (_ paxos.Slot, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	info, err := c.Ask(ctx, addr, "INFO", "diskv")
	fields := resp.InfoFields(info.Str)
	if err != nil || fields["cluster_id"] != id.Cluster.String() || fields["member"] != fmt.Sprint(id.Index) {
		return 0, false
	}
	slot, err := strconv.ParseUint(fields["slot_applied"], 10, 64)
	return paxos.Slot(slot), err == nil
}

// read sends a command without a key.
func (t *target) read(ctx context.Context, words ...string) (client.Value, error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	return t.client.Do(ctx, client.Command{Args: client.Query(words...).Args})
}

// setting returns the number in a setting, or 0 if CONFIG GET is forbidden.
func (t *target) setting(ctx context.Context, name string) (int, error) {
	settings, err := t.read(ctx, "CONFIG", "GET", name)
	if verdict.Forbids(err) {
		return 0, nil
	}
	limit, _ := strconv.Atoi(remote.Pairs(settings)[name])
	return limit, err
}

// transact executes commands together, unless a watched key may have changed.
func (t *target) transact(ctx context.Context, since client.Since, commands [][][]byte) (replies []client.Value, executed bool, err error) {
	return t.execute(ctx, since, commands, true)
}

// ofKeys is transact for reads.
func (t *target) ofKeys(ctx context.Context, since client.Since, commands [][][]byte) (replies []client.Value, executed bool, err error) {
	return t.execute(ctx, since, commands, false)
}

func (t *target) execute(ctx context.Context, since client.Since, commands [][][]byte, writes bool) (replies []client.Value, executed bool, err error) {
	txn := t.client.WatchSince(since)
	for _, args := range commands {
		txn.Do(client.Command{Args: args, Key: 1, Write: writes, DB: since.DB})
	}
	return t.exec(ctx, txn)
}

// writeBatch is transact for keys in any databases. It adds their receipts.
func (t *target) writeBatch(ctx context.Context, guard client.Since, b *batch) (replies []client.Value, executed bool, err error) {
	txn := t.client.WatchSince(guard)
	for _, part := range []batch{*b, receipts(b.entries)} {
		for i, args := range part.commands {
			txn.Do(client.Command{Args: args, Key: 1, Write: true, DB: int(part.dbs[i])})
		}
	}
	replies, executed, err = t.exec(ctx, txn)
	return replies[:min(len(replies), len(b.commands))], executed, err
}

func (t *target) exec(ctx context.Context, txn *client.Txn) (replies []client.Value, executed bool, err error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	replies, executed, err = txn.Exec(ctx)
	return replies, executed, explain(err)
}

// explain adds the next step to the error of a transaction.
func explain(err error) error {
	switch {
	case errors.Is(err, resp.ErrorReply(verdict.LongList)):
		err = errors.New("max-list-bytes refuses the draft of a list, which grows by pushes: raise it with CONFIG SET, or set it to 0 until the undo is done")
	case verdict.CodeOf(err) == "OOM":
		err = fmt.Errorf("the group is full; raise its --max-memory or maxmemory, or delete other keys: %w", err)
	case verdict.CodeOf(err) == "NOPERM":
		err = fmt.Errorf("the login may not write all that the undo needs; use another --user: %w", err)
	case verdict.LacksCommand(err):
		err = fmt.Errorf("the undo needs a command that the group lacks; if rename-command has removed it, restart the members without that line: %w", err)
	case errors.Is(err, client.ErrUnknownOutcome):
		err = errors.New(err.Error()) // a repeated undo makes it known
	}
	return err
}

// isRefusal reports whether the group has refused these commands, but may take others.
func isRefusal(err error) bool { return verdict.CodeOf(err) == "ERR" }

// firstError returns the first error among the replies of a transaction.
func firstError(replies []client.Value) error {
	for _, reply := range replies {
		if err := reply.Err(); err != nil {
			return err
		}
	}
	return nil
}
