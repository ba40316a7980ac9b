package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/shard"
)

func (a *app) shardCallOff() *cobra.Command {
	return &cobra.Command{
		Use: "call-off GROUP", Short: "Return the shards on their way to a group to their sources", Args: cli.Arguments(1, 1), ValidArgsFunction: a.groupNumbers(0),
		Long: `Call off the move of the shards that are on their way to a group, which has run out of
memory. The group drops its incomplete shards, and their old groups serve them again.

The config stays as it is, so each shard moves again as soon as it fits.`,
		Example: "  diskvctl shard call-off 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseGroup(args[0])
			if err != nil {
				return err
			}
			return a.withMasters(cmd.Context(), func(ctx context.Context) error { return a.callOff(ctx, id) })
		},
	}
}

// callOff repeats the order at the members of a group until its leader confirms it.
func (a *app) callOff(ctx context.Context, id shard.GroupID) error {
	groups, err := a.masters.Groups(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups, func(g client.GroupState) bool { return g.ID == id })
	if i < 0 {
		return fmt.Errorf("group %d is not known to the shardmasters: diskvctl status lists the groups", id)
	}
	var refusal error
	var effect bool
	state, done := a.poll(ctx, fmt.Sprint("group ", id), func() (pending string) {
		var frozen bool
		pending, frozen, refusal = a.orderCallOff(ctx, groups[i].Servers)
		effect = effect || frozen
		return pending
	})
	if refusal != nil {
		return refusal
	}
	if !done {
		return fmt.Errorf("group %d has not confirmed the call-off: %s; fix what diskvctl status reports, and run the command again", id, state)
	}
	out := map[string]any{"group": id, "called_off": effect}
	if !effect {
		return a.Line(out, "nothing to call off: no shard is frozen on its way to group %d", id)
	}
	return a.Line(out, "called off: the shards that group %d awaits stay in their old groups until they fit", id)
}

// orderCallOff sends the order once. pending is empty after a confirmation or a refusal. frozen is false if the order has
// certainly had no effect.
func (a *app) orderCallOff(ctx context.Context, members []string) (pending string, frozen bool, refusal error) {
	for _, m := range a.probe(ctx, members) {
		if m.timedOut() { // it would take all the time
			continue
		}
		v, err := a.client.Ask(ctx, m.address, "DISKV.CALLOFF")
		code, _, _ := strings.Cut(string(v.Str), " ")
		switch {
		case err == nil, code == "ERR", code == "NOPERM":
			return "", string(v.Str) == "OK", err
		case code == "TRYAGAIN":
			return err.Error(), true, nil
		}
	}
	return "no leader answers", false, nil
}
