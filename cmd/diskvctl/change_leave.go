package main

import (
	"context"
	"fmt"
	"slices"

	"diskv/client"
	"diskv/shard"
)

// repeatLeave answers the leave of a group that the newest config lacks. An operator repeats the command after a timeout, to learn
// whether the group may be stopped. So it waits for a drain that is under way. The shardmasters forget a drained group, which
// then looks like a mistyped number. That stays an error, or a script would go on to stop a group that has not left.
func (ch *change) repeatLeave(ctx context.Context, newest *shard.Config) error {
	request, cancel := context.WithTimeout(ctx, ch.timeout)
	defer cancel()
	groups, err := ch.masters.Groups(request)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups, func(g client.GroupState) bool { return g.ID == ch.leaving })
	if i < 0 && newest.Num > 1 {
		return fmt.Errorf("%w: if it has left, it is drained, and its processes can be stopped", checkGroup(newest, ch.leaving))
	}
	if i < 0 || groups[i].Forfeited {
		return checkGroup(newest, ch.leaving)
	}
	out := changeJSON{Before: newest.Num, Config: newest.Num, DryRun: ch.dryRun, Moves: []move{}}
	if ch.dryRun || ch.wait == 0 {
		return ch.Line(out, "group %d has left, but is not drained yet: keep it running", ch.leaving)
	}
	waiting, stop := context.WithTimeout(ctx, ch.wait)
	defer stop()
	if err := ch.awaitSettled(waiting, newest.Num, ch.leaving); err != nil {
		return err
	}
	out.Settled = true
	out.Deletions = ch.leavingDeletions(ctx, []shard.Group{{ID: ch.leaving, Servers: groups[i].Servers}})
	return ch.Result(out, func() {
		ch.Printf("group %d is drained: its processes can be stopped\n", ch.leaving)
		ch.printDeletions(out.Deletions)
	})
}
