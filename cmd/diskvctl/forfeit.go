package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
)

// forfeit gives up a group that is permanently lost.
type forfeit struct {
	change
	id  shard.GroupID
	yes bool
}

func (a *app) shardForfeit() *cobra.Command {
	f := &forfeit{change: change{app: a}}
	f.apply = func(ctx context.Context, m *client.Shardmaster) (uint64, error) { return m.Forfeit(ctx, f.id) }
	c := &cobra.Command{
		Use: "forfeit GROUP", Short: "Remove a permanently lost group and discard its data", Args: cli.Arguments(1, 1), RunE: f.run,
		Long: `Remove a group whose disks are permanently lost. ALL DATA HELD ONLY BY THIS GROUP IS LOST.
The other groups take over its shards, which start empty. Shards that had not yet
migrated to it keep their data.

If the group comes back, it serves nothing. To remove a running group, use leave.`,
	}
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the moves without applying them")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&f.force, "force", false, "forfeit the group even if one of its members responds or times out")
	c.Flags().DurationVar(&f.wait, "wait", 10*time.Minute, "how long to wait until the other groups serve its shards; 0 returns at once")
	return c
}

func (f *forfeit) run(cmd *cobra.Command, args []string) (err error) {
	f.id, err = parseGroup(args[0])
	if err != nil {
		return err
	}
	return f.withMasters(cmd.Context(), func(request context.Context) error {
		config, err := f.masters.Newest(request)
		if err != nil {
			return err
		}
		if err := f.checkLost(request); err != nil {
			return err
		}
		after, err := master.Preview(config, client.Query(master.Name, "FORFEIT", fmt.Sprint(f.id)).Args)
		if err != nil {
			return err
		}
		if err := f.checkMemory(cmd.Context(), config, after); err != nil {
			return err
		}
		if f.dryRun {
			return f.showPlan(config, after)
		}
		if err := f.confirm(config); err != nil {
			return err
		}
		out := changeJSON{Before: config.Num, Moves: []move{}}
		if err := f.commit(cmd.Context(), &out); err != nil {
			return err
		}
		return f.Line(out, "group %d forfeited in config %d", f.id, out.Config)
	})
}

// showPlan prints the moves of a dry run.
func (f *forfeit) showPlan(before, after *shard.Config) error {
	out := changeJSON{Before: before.Num, Config: after.Num, DryRun: true, Moves: movesBetween(before, after)}
	return f.Result(out, func() {
		f.printMoves(out.Moves)
		f.Printf("dry run: would discard all data held only by group %d; shards that had arrived there would start empty\n", f.id)
	})
}

// checkLost returns an error unless the group is known and unreachable.
func (f *forfeit) checkLost(ctx context.Context) error {
	groups, err := f.masters.Groups(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups, func(g client.GroupState) bool { return g.ID == f.id })
	if i < 0 {
		return fmt.Errorf("group %d is not known to the shardmasters: nothing to forfeit", f.id)
	}
	for _, m := range f.probe(ctx, groups[i].Servers) {
		if err := f.checkGone(&m); err != nil && !f.force {
			return err
		}
	}
	return nil
}

// checkMemory warns of each group that lacks memory for the shards that have not reached the lost one, and then refuses. They move
// to their next owner without the usual check. Even their present holder has them twice until that move ends.
func (f *forfeit) checkMemory(ctx context.Context, before, after *shard.Config) (refusal error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout+2*probeTimeout)
	defer cancel()
	groups := slices.DeleteFunc(f.probeHolders(ctx, before, after), func(g probedGroup) bool { return g.id == f.id })
	sizes := parallel(len(groups), func(i int) *groupSizes { return f.measure(ctx, groups[i]) })
	saved := map[shard.GroupID]kv.ShardSize{}
	for id := range shard.ID(shard.Count) {
		if before.Owner[id] != f.id {
			continue
		}
		sum := saved[after.Owner[id]]
		for _, source := range sizes {
			if source != nil {
				sum.Whole += source.shards[id].Whole + source.frozen[id].Whole
				sum.Resident += source.shards[id].Resident + source.frozen[id].Resident
			}
		}
		saved[after.Owner[id]] = sum
	}
	for i, g := range groups {
		if sizes[i] == nil || saved[g.id].Whole == 0 {
			continue
		}
		lacking := missingMemory(saved[g.id], sizes[i].intake.Spare)
		if lacking == 0 {
			continue
		}
		f.Warnf("%s of data has not reached group %d, and will be copied into group %d, even if that still has it. It would then refuse writes or evict keys: "+
			"raise its maxmemory or --max-memory by %s for that time", bytesize.Format(saved[g.id].Whole), f.id, g.id, bytesize.AtLeast(lacking))
		if !f.force && !f.dryRun {
			refusal = fmt.Errorf("nothing was changed, because group %d lacks memory for those shards (--force overrides)", g.id)
		}
	}
	return refusal
}

// confirm explains the data loss, and asks the operator to type the group number.
func (f *forfeit) confirm(config *shard.Config) error {
	if f.yes {
		return nil
	}
	return f.Confirm(f.Err, fmt.Sprintf("Group %d owns %s. All data held only by this group will be lost permanently.\n"+
		"If you can restore one of its disks, do that instead. To continue, type the group number: ",
		f.id, cli.Count(config.Held(f.id), "shard")), fmt.Sprint(f.id))
}

// checkGone returns an error unless a probe has shown that no member of the group runs at its address.
func (f *forfeit) checkGone(m *member) error {
	switch {
	case m.err == nil && m.number("group") == uint64(f.id):
		return fmt.Errorf("member %s of group %d still responds: use diskvctl shard leave %d, or restore a majority (--force overrides)", m.address, f.id, f.id)
	case m.err != nil && m.mayRun():
		return fmt.Errorf("member %s of group %d may still run (%s): make sure that its data is gone for good, and add --force", m.address, f.id, m.err.Error())
	}
	return nil
}
