package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/verdict"
	"diskv/shard"
)

// chosenGroup is the group on which diskvctl member and diskvctl leader work.
type chosenGroup struct {
	*app
	choice string // --group
	wait   time.Duration
	force  bool

	members []string // addresses at which to ask it; the first one is asked first
	list    memberList
}

// withFlags adds the flag that chooses the group to a parent command.
func (g *chosenGroup) withFlags(cmd *cobra.Command) *cobra.Command {
	cmd.PersistentFlags().StringVar(&g.choice, "group", "", "`number` of a group in a sharded cluster, or shardmasters (default: the group at --addr)")
	return cmd
}

// flag returns the words that choose the same group in a further command.
func (g *chosenGroup) flag() string {
	if g.choice == "" {
		return ""
	}
	return " --group " + g.choice
}

// waiting adds the flag that limits the wait to a command.
func (g *chosenGroup) waiting(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().DurationVar(&g.wait, "wait", 10*time.Minute, "how long to wait for the end of the change; 0 does not wait for a member to catch up")
	return cmd
}

// forcing adds the flag that gives up one of two members to a command.
func (g *chosenGroup) forcing(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&g.force, "force", false, "give up the dead one of two members; its machine must stay off")
	return cmd
}

// open finds the group and its members, and calls f. The context of f has no time limit.
func (g *chosenGroup) open(ctx context.Context, f func(context.Context) error) error {
	if g.wait < 0 {
		return cli.Usage("--wait %v: must not be negative", g.wait)
	}
	if _, err := parseGroup(g.choice); err != nil && !slices.Contains([]string{"", "0", "shardmasters"}, g.choice) {
		return cli.Usage("--group %q: must be the number of a group, or shardmasters", g.choice)
	}
	number, _ := parseGroup(g.choice) // 0 for the shardmasters
	return g.withClient(ctx, func(request context.Context) (err error) {
		g.members, err = g.find(request, number)
		if err != nil {
			return err
		}
		if err := g.refresh(ctx); err != nil {
			return fmt.Errorf("%w; see diskvctl status", err)
		}
		if g.choice != "" && uint64(number) != g.list.Group {
			return fmt.Errorf("%s belongs to %s now: give a member as --addr", g.members[0], g.list.name())
		}
		return f(ctx)
	})
}

// find returns addresses of the group. Without --group, an id means nothing unless those of --addr
// belong to one group.
func (g *chosenGroup) find(ctx context.Context, number shard.GroupID) (addrs []string, failure error) {
	given, group := g.probeGiven(ctx), uint64(number)
	for _, m := range given {
		switch {
		case m.err != nil:
			failure = errors.Join(failure, m.err)
		case m.number("group") == group || g.choice == "" && addrs == nil:
			addrs, group = append(addrs, m.address), m.number("group")
		case g.choice == "":
			return nil, cli.Usage("--addr names members of the groups %d and %s: choose one with --group", group, m.info["group"])
		}
	}
	switch {
	case addrs != nil:
		return addrs, nil
	case g.choice == "":
		return nil, failure
	}
	masters, err := findMasters(given)
	if err != nil || number == 0 {
		return masters, err
	}
	return g.findAtMasters(ctx, masters, number)
}

func (g *chosenGroup) findAtMasters(ctx context.Context, addrs []string, number shard.GroupID) ([]string, error) {
	masters, err := g.client.OpenShardmaster(ctx, addrs...)
	if err != nil {
		return nil, fmt.Errorf("shardmasters: %w", err)
	}
	defer masters.Close()
	groups, err := masters.Groups(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(groups, func(s client.GroupState) bool { return s.ID == number })
	if i < 0 {
		return nil, cli.ExitError{Status: exitNotFound, Err: fmt.Errorf("the shardmasters know no group %d: see diskvctl status", number)}
	}
	return groups[i].Servers, nil
}

// ask sends DISKV.MEMBERS to one member after the other, until one answers. It prefers a reply that
// useful accepts. Every subcommand may be repeated.
func (g *chosenGroup) ask(ctx context.Context, useful func(client.Value) bool, words ...string) (v client.Value, err error) {
	answered := false
	for range g.members {
		addr := g.members[0]
		request, cancel := g.limited(ctx)
		reply, failure := g.client.Ask(request, addr, append([]string{"DISKV.MEMBERS"}, words...)...)
		cancel()
		if failure == nil && useful(reply) || endsOrder(failure) {
			return reply, plainError(failure)
		}
		g.members = append(g.members[1:], addr) // it may be cut off from the leader
		switch {
		case verdict.CodeOf(failure) == verdict.TryAgain:
			return reply, failure
		case failure == nil:
			v, err, answered = reply, nil, true
		case !answered:
			err = cmp.Or(err, failure)
		}
	}
	return v, err
}

// endsOrder reports whether an error is a refusal that a repetition would meet again.
func endsOrder(err error) bool {
	code := verdict.CodeOf(err)
	return errors.As(err, new(refusedError)) || code != "" && !verdict.InvitesRetry(code)
}

// plainError returns a refusal without the address of the messenger and the code ERR.
func plainError(err error) error {
	if reply, ok := errors.AsType[client.ErrorReply](err); ok && reply.Code() == "ERR" {
		return refusedError(strings.TrimPrefix(reply.Error(), "ERR "))
	}
	return err
}

// refusedError is the reason why the group refuses a change.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// refresh renews the list, if possible with that of the leader.
func (g *chosenGroup) refresh(ctx context.Context) error {
	v, err := g.ask(ctx, func(v client.Value) bool { return readMemberList(v).Leader != nil }, "LIST")
	if err != nil {
		return err
	}
	g.list = readMemberList(v)
	for _, m := range g.list.Members {
		if m.State == placeVoter && m.Address != "" && !slices.Contains(g.members, m.Address) {
			g.members = append(g.members, m.Address)
		}
	}
	return nil
}

// order repeats a subcommand until the group has carried it out or refuses it, and returns the id in
// its reply. It renews the list.
func (g *chosenGroup) order(ctx context.Context, words ...string) (id int, err error) {
	waiting, cancel := context.WithTimeout(ctx, max(g.wait, g.timeout))
	defer cancel()
	state, done := g.poll(waiting, "waiting", func() string {
		var v client.Value
		v, err = g.ask(waiting, func(client.Value) bool { return true }, words...)
		id = int(v.Int)
		switch code := verdict.CodeOf(err); {
		case code == verdict.TryAgain:
			return strings.TrimPrefix(string(v.Str), code+" ")
		case err == nil, endsOrder(err):
			return ""
		}
		return err.Error()
	})
	if !done {
		return 0, cli.ExitError{Status: exitUnknown, Err: fmt.Errorf("the change has not ended, and may still take effect: %s; repeat the command, or see diskvctl member list", state)}
	}
	if err == nil {
		g.awaitLeader(ctx)
		g.awaitHearing(ctx)
	}
	return id, err
}

// awaitHearing gives a new leader a moment to hear all voters, which count as behind until then.
func (g *chosenGroup) awaitHearing(ctx context.Context) {
	behind := func(m listedMember) bool { return m.State == placeVoter && m.Health == healthBehind }
	for end := time.Now().Add(time.Second); slices.ContainsFunc(g.list.Members, behind) && time.Now().Before(end) && ctx.Err() == nil; {
		time.Sleep(pollInterval / 5)
		g.awaitLeader(ctx)
	}
}

// awaitLeader reports whether the list comes from a leader, after a wait of --timeout at most.
func (g *chosenGroup) awaitLeader(ctx context.Context) bool {
	_, done := g.await(ctx, g.timeout, "waiting", func() string { return "" })
	return done
}

// await renews the list until it comes from a leader and pending returns "", or until the time is up.
func (g *chosenGroup) await(ctx context.Context, limit time.Duration, prefix string, pending func() string) (last string, done bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return g.poll(ctx, prefix, func() string {
		var err error
		for begun := time.Now(); ; { // each change of the voters has a short election
			err = g.refresh(ctx)
			if err == nil && g.list.Leader != nil {
				return pending()
			}
			if ctx.Err() != nil || time.Since(begun) > time.Second {
				return cmp.Or(err, errors.New("the group has no leader")).Error()
			}
			time.Sleep(pollInterval / 5)
		}
	})
}
