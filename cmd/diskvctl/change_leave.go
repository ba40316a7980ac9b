package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"

	"diskv/client"
	"diskv/cmd/internal/cli"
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
		return fmt.Errorf("%w: if it has left, it is drained, and its processes can be stopped once no client uses them", checkGroup(newest, ch.leaving))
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
	leaving := shard.Group{ID: ch.leaving, Servers: groups[i].Servers}
	out.Deletions, out.Clients = ch.leavingDeletions(ctx, []shard.Group{leaving}), ch.forwardedClients(ctx, leaving)
	return ch.Result(out, func() {
		ch.Printf("%s\n", ch.drained(out.Clients))
		ch.printDeletions(out.Deletions)
	})
}

// observers matches the lines of CLIENT LIST whose last command is one of this tool, or of monitoring.
var observers = regexp.MustCompile(` cmd=(info |client\|list |diskv\.)`)

// forwardedClients counts the connections of applications at a group that forwards. They get no MOVED, so they may know no other group.
func (ch *change) forwardedClients(ctx context.Context, g shard.Group) (n int) {
	ctx, cancel := context.WithTimeout(ctx, ch.timeout)
	defer cancel()
	for _, m := range ch.probeListed(ctx, uint64(g.ID), g.Servers) {
		if m.info["option_forward"] == "yes" {
			list, _ := ch.client.Ask(ctx, m.address, "CLIENT", "LIST") // a member that is down has no clients
			n += bytes.Count(list.Str, []byte("\n")) - len(observers.FindAll(list.Str, -1))
		}
	}
	return n
}

// drained tells the next step for the group that has left.
func (ch *change) drained(clients int) string {
	if clients == 0 {
		return fmt.Sprintf("group %d is drained: its processes can be stopped", ch.leaving)
	}
	return fmt.Sprintf("group %d is drained, but still forwards for %s: restart those clients with the addresses of another group, also in cluster mode, "+
		"before you stop it; CLIENT LIST at its members shows them", ch.leaving, cli.Count(clients, "connection"))
}
