package main

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/shard"
)

func (a *app) shard() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "shard", Short: "Show or change the assignment of shards to groups",
		Long: `Show or change the assignment of the 16384 shards (hash slots) to groups. --addr may name
shardmasters or members of any group. A change is refused if an affected group is down.`,
	}, a.shardJoin(), a.shardLeave(), a.shardMove(), a.shardBalance(), a.shardCallOff(), a.shardForfeit(), a.shardQuery())
}

// parseGroup parses a group number.
func parseGroup(s string) (shard.GroupID, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 1 {
		return 0, cli.Usage("group %q: must be a positive integer", s)
	}
	return shard.GroupID(n), nil
}

// parseRange parses a shard number or a range, first-last.
func parseRange(s string) (shard.Range, error) {
	from, to, isRange := strings.Cut(s, "-")
	if !isRange {
		to = from
	}
	first, err1 := strconv.ParseUint(from, 10, 16)
	last, err2 := strconv.ParseUint(to, 10, 16)
	if err1 != nil || err2 != nil || first > last || last >= shard.Count {
		return shard.Range{}, cli.Usage("shards %q: must be a number or a range such as 0-99, up to %d", s, shard.Count-1)
	}
	return shard.Range{First: shard.ID(first), Last: shard.ID(last)}, nil
}

func (a *app) shardJoin() *cobra.Command {
	ch := &change{app: a}
	return ch.withFlags(&cobra.Command{
		Use: "join GROUP ADDRESS...", Short: "Add a group to the cluster", Args: cli.Arguments(2, 1+shard.MaxServers),
		Long: `Add a group to the cluster and move its share of the shards to it. List all its members
in the order of their ids, separated by spaces or commas. If the group has already
joined, the command updates its addresses.`,
		Example: "  diskvctl shard join 2 10.0.0.4:7379 10.0.0.5:7379 10.0.0.6:7379",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseGroup(args[0])
			if err != nil {
				return err
			}
			servers := cli.List(strings.Join(args[1:], ","))
			if err := shard.CheckServers(servers); err != nil {
				return cli.UsageError{Err: err}
			}
			ch.joining = id
			ch.words = append([]string{"JOIN", args[0]}, servers...)
			ch.apply = func(ctx context.Context, m *client.Shardmaster) (uint64, error) { return m.Join(ctx, id, servers) }
			ch.check = func(ctx context.Context, c *shard.Config) error {
				members := a.probe(ctx, servers)
				if err := checkJoin(id, members, a.masterAddrs); err != nil {
					return err
				}
				known, err := ch.masters.Groups(ctx)
				if err != nil {
					return err
				}
				if err := checkNumberFree(id, members, known); err != nil {
					return err
				}
				if _, joined := c.Group(id); joined { // a fault of the archive must not keep it from new addresses
					return nil
				}
				return a.checkArchives(ctx, members)
			}
			return ch.run(cmd.Context())
		},
	})
}

func (a *app) shardLeave() *cobra.Command {
	ch := &change{app: a}
	return ch.withFlags(&cobra.Command{
		Use: "leave GROUP", Short: "Drain a group and remove it from the cluster", Args: cli.Arguments(1, 1), ValidArgsFunction: a.groupNumbers(0),
		Long: `Remove a group from the cluster and move its shards to the other groups. Keep its
processes running until the command reports that it is drained.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseGroup(args[0])
			if err != nil {
				return err
			}
			ch.words, ch.leaving = []string{"LEAVE", args[0]}, id
			ch.apply = func(ctx context.Context, m *client.Shardmaster) (uint64, error) { return m.Leave(ctx, id) }
			return ch.run(cmd.Context())
		},
	})
}

func (a *app) shardMove() *cobra.Command {
	ch := &change{app: a}
	return ch.withFlags(&cobra.Command{
		Use: "move SHARD[-LAST] GROUP", Short: "Move shards to a group", Args: cli.Arguments(2, 2), ValidArgsFunction: a.groupNumbers(1),
		Long: `Move a shard or a range of shards to a group. They stay there until the next
join, leave or balance.`,
		Example: "  diskvctl shard move 0-99 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			shards, err := parseRange(args[0])
			if err != nil {
				return err
			}
			id, err := parseGroup(args[1])
			if err != nil {
				return err
			}
			ch.words = []string{"MOVE", shards.String(), args[1]}
			ch.apply = func(ctx context.Context, m *client.Shardmaster) (uint64, error) { return m.Move(ctx, shards, id) }
			ch.check = func(_ context.Context, c *shard.Config) error { return checkGroup(c, id) }
			return ch.run(cmd.Context())
		},
	})
}

func (a *app) shardBalance() *cobra.Command {
	ch := &change{app: a, words: []string{"BALANCE"}}
	return ch.withFlags(&cobra.Command{
		Use: "balance", Short: "Distribute the shards evenly among the groups", Args: cli.Arguments(0, 0),
		Long: "Distribute the shards evenly, with the fewest moves. This may undo earlier move commands.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ch.apply = func(ctx context.Context, m *client.Shardmaster) (uint64, error) { return m.Balance(ctx) }
			return ch.run(cmd.Context())
		},
	})
}
