package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/shard"
	"diskv/shard/master"
)

// change is a change of the config: it shows a preview, applies the change, and
// waits for the shards to move.
type change struct {
	*app
	words   []string // arguments of DISKV.SHARDS
	joining shard.GroupID
	leaving shard.GroupID
	// check tests conditions that the shardmasters do not know. It may be nil.
	check func(ctx context.Context, c *shard.Config) error
	apply applyFunc

	dryRun bool
	force  bool
	wait   time.Duration
}

// applyFunc sends a change to the shardmasters and returns the number of the newest config.
type applyFunc func(context.Context, *client.Shardmaster) (uint64, error)

// withFlags adds the flags of a change to its command.
func (ch *change) withFlags(c *cobra.Command) *cobra.Command {
	f := c.Flags()
	f.SortFlags = false
	f.BoolVar(&ch.dryRun, "dry-run", false, "show the moves without applying them")
	f.DurationVar(&ch.wait, "wait", 10*time.Minute, "how long to wait for the migration; 0 returns at once")
	f.BoolVar(&ch.force, "force", false, "skip the check that the affected groups are up, and have memory and disk space for the shards")
	return c
}

// move is a set of shards that move from one group to another.
type move struct {
	From   shard.GroupID `json:"from"`
	To     shard.GroupID `json:"to"`
	Shards int           `json:"shards"`
	Ranges []string      `json:"ranges"`
}

// movesBetween returns the shards that move between two configs.
func movesBetween(before, after *shard.Config) []move {
	out := []move{}
	for first, end := 0, 0; first < shard.Count; first = end {
		from, to := before.Owner[first], after.Owner[first]
		for end < shard.Count && before.Owner[end] == from && after.Owner[end] == to {
			end++
		}
		if from == to {
			continue
		}
		i := slices.IndexFunc(out, func(m move) bool { return m.From == from && m.To == to })
		if i < 0 {
			i, out = len(out), append(out, move{From: from, To: to})
		}
		out[i].Shards += end - first
		out[i].Ranges = append(out[i].Ranges, shard.Range{First: shard.ID(first), Last: shard.ID(end - 1)}.String())
	}
	slices.SortFunc(out, func(a, b move) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return out
}

// changeJSON is the JSON output of a change.
type changeJSON struct {
	Before  uint64 `json:"config_before"`
	Config  uint64 `json:"config"`
	DryRun  bool   `json:"dry_run,omitempty"`
	Moves   []move `json:"moves"`
	Settled bool   `json:"settled"`

	Large []largeShard `json:"large_shards,omitempty"`
	Short []shortage   `json:"short_of_memory,omitempty"`
	// ShortOfDisk has the receivers that lack disk space.
	ShortOfDisk []shortage `json:"short_of_disk,omitempty"`
	// Stuck describes the obstacle of an earlier change.
	Stuck string `json:"stuck_move,omitempty"`
	// Deletions are the mass deletions of a leaving group, which status shows only to those who know its address.
	Deletions []string `json:"mass_deletions,omitempty"`
	// Clients counts the connections for which a drained group still forwards.
	Clients int `json:"forwarded_clients,omitempty"`
}

func (ch *change) run(ctx context.Context) error {
	if ch.wait < 0 {
		return cli.Usage("--wait %v: must not be negative", ch.wait)
	}
	return ch.withMasters(ctx, func(request context.Context) error {
		before, err := ch.masters.Newest(request)
		if err != nil {
			return err
		}
		if _, member := before.Group(ch.leaving); ch.words[0] == "LEAVE" && !member {
			return ch.repeatLeave(ctx, before)
		}
		after, err := ch.preview(request, before)
		if err != nil {
			return err
		}
		if err := ch.checkMasters(ctx, before); err != nil {
			return err
		}
		out := changeJSON{Before: before.Num, Config: after.Num, DryRun: ch.dryRun, Moves: movesBetween(before, after)}
		refusal := ch.warn(ctx, &out, before, after)
		out.Stuck = ch.warnOfStuckMove(ctx, before)
		if refusal != nil {
			return refusal
		}
		if after.Num == before.Num {
			ch.apply = func(context.Context, *client.Shardmaster) (uint64, error) { return before.Num, nil }
		}
		if !ch.dryRun {
			if err := ch.commit(ctx, &out); err != nil {
				return err
			}
		}
		if out.Settled {
			out.Deletions = ch.leavingDeletions(ctx, before.Groups) // a drain may take long
			leaving, _ := before.Group(ch.leaving)
			out.Clients = ch.forwardedClients(ctx, leaving)
		}
		return ch.Result(out, func() { ch.print(out, after) })
	})
}

// checkMasters returns an error if a group has a later config than the shardmasters, as after their recovery from a survivor that
// had lagged. A second config with that number could give the same shards to two groups.
func (ch *change) checkMasters(ctx context.Context, before *shard.Config) error {
	if ch.force {
		return nil
	}
	var servers []string
	for _, g := range before.Groups {
		servers = append(servers, g.Servers...)
	}
	ctx, cancel := context.WithTimeout(ctx, ch.timeout+probeTimeout)
	defer cancel()
	for _, m := range ch.probe(ctx, servers) {
		adopted := m.number("config")
		if adopted <= before.Num {
			continue
		}
		newest, err := ch.masters.Newest(ctx)
		if err != nil || adopted <= newest.Num { // commit notices a concurrent change
			return err
		}
		return fmt.Errorf("nothing was changed, because %s has config %d, and the shardmasters have lost all after config %d: %s",
			m.address, adopted, newest.Num, health.RestoreCluster)
	}
	return nil
}

// warn names what the clients will feel of a change, and records that in out. It refuses shards that do not fit, except in a dry run.
func (ch *change) warn(ctx context.Context, out *changeJSON, before, after *shard.Config) error {
	if len(out.Moves) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ch.timeout+2*probeTimeout) // members that hang must not use up the time for the sizes
	defer cancel()
	groups := ch.probeHolders(ctx, before, after)
	if ch.words[0] == "FORFEIT" { // its shards begin empty
		return nil
	}
	sizes := ch.sizesOf(ctx, groups, out.Moves, before)
	ch.warnOfUncheckedMoves(groups, sizes, out.Moves)
	out.Large, out.Short = weigh(sizes, before, after)
	out.ShortOfDisk = weighDisks(sizes, before, after)
	out.Deletions = ch.leavingDeletions(ctx, before.Groups)
	oneMisfit := ch.warnOfPauses(out.Large)
	sumMisfit := ch.warnOfShortages(out.Short)
	diskMisfit := ch.warnOfDisks(out.ShortOfDisk)
	unknownSize := ch.warnOfUnknownSizes(sizes, before, after)
	if ch.dryRun || ch.force {
		return nil
	}
	return cmp.Or(oneMisfit, sumMisfit, diskMisfit, unknownSize)
}

// warnOfStuckMove names an earlier move that may hold this change up, and returns its state. That is no reason to refuse,
// because the change may be the remedy, such as the new addresses of a group.
func (ch *change) warnOfStuckMove(ctx context.Context, before *shard.Config) (state string) {
	if ch.words[0] == "FORFEIT" { // it ends the wait for its group
		return ""
	}
	state = ch.stuckMove(ctx, before.Num)
	if state != "" {
		ch.Warnf("an earlier change is stuck, and may hold this one up: %s", state)
	}
	return state
}

// leavingDeletions returns the announcements of the group that leaves.
func (ch *change) leavingDeletions(ctx context.Context, groups []shard.Group) (announced []string) {
	ctx, cancel := context.WithTimeout(ctx, ch.timeout)
	defer cancel()
	for _, g := range groups {
		if g.ID != ch.leaving {
			continue
		}
		status := statusOf(g.ID, "leaving", ch.probeListed(ctx, uint64(g.ID), g.Servers))
		for _, f := range health.Deletions(status.observed(nil)) {
			announced = append(announced, f.String())
		}
	}
	return announced
}

// commit applies the change if config out.Before is still the newest, and waits for the
// migration. It records the result in out.
func (ch *change) commit(ctx context.Context, out *changeJSON) (err error) {
	request, cancel := context.WithTimeout(ctx, ch.timeout)
	defer cancel()
	out.Config, err = ch.apply(request, ch.masters.If(out.Before))
	if errors.Is(err, client.ErrConfigChanged) {
		return fmt.Errorf("a concurrent change came first, so this one was not applied: check the config and retry (%w)", err)
	}
	if err != nil || ch.wait <= 0 {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, ch.wait)
	defer cancel()
	out.Settled = true
	return ch.awaitSettled(ctx, out.Config, ch.leaving)
}

// preview returns the config that the change would create, or an error if it
// cannot work.
func (ch *change) preview(ctx context.Context, before *shard.Config) (*shard.Config, error) {
	if ch.check != nil && !ch.force {
		if err := ch.check(ctx, before); err != nil {
			return nil, err
		}
	}
	after, err := master.Preview(before, client.Query(append([]string{master.Name}, ch.words...)...).Args)
	if err != nil || ch.force {
		return after, err
	}
	if err := ch.checkAffected(ctx, before, after); err != nil || ch.joining == 0 {
		return after, err
	}
	return after, ch.checkShare(ctx, ch.joining, before, after)
}

func (ch *change) print(out changeJSON, after *shard.Config) {
	if out.Config == out.Before {
		ch.Printf("nothing to do: config %d already matches\n", out.Config)
		return
	}
	ch.printMoves(out.Moves)
	switch {
	case ch.dryRun:
		ch.Printf("dry run: would create config %d with %s\n", out.Config, cli.Count(len(after.Groups), "group"))
	case out.Settled && ch.leaving != 0:
		ch.Printf("created config %d; %s\n", out.Config, ch.drained(out.Clients))
	case out.Settled:
		ch.Printf("created config %d; migration complete\n", out.Config)
	default:
		ch.Printf("created config %d\n", out.Config)
	}
	ch.printDeletions(out.Deletions)
}

func (ch *change) printDeletions(announced []string) {
	for _, text := range announced {
		ch.Printf("warning: after group %d has left, status shows this only with its --addr, and an undo from a member needs that group running: %s\n", ch.leaving, text)
	}
}

func (ch *change) printMoves(moves []move) {
	var rows [][]string
	for _, m := range moves {
		from := "none"
		if m.From != 0 {
			from = fmt.Sprint("group ", m.From)
		}
		rows = append(rows, []string{from, fmt.Sprint("group ", m.To), fmt.Sprint(m.Shards), abbreviate(m.Ranges)})
	}
	if len(rows) > 0 {
		ch.Table([]string{"FROM", "TO", "SHARDS", "RANGES"}, rows)
	} else {
		ch.Printf("no shards to move\n")
	}
}
