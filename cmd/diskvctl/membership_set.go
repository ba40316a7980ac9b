package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/shard"
)

// leaderHearing is the time that a new leader gets to hear all members.
const leaderHearing = 3 * time.Second

// set implements member set.
func (g *chosenGroup) set(cmd *cobra.Command, args []string) error {
	wanted := cli.List(strings.Join(args, ","))
	if len(wanted) == 0 {
		return cli.Usage("give the addresses of all members")
	}
	for i, address := range wanted {
		if err := shard.CheckAddress(address); err != nil {
			return cli.UsageError{Err: err}
		}
		if slices.Index(wanted, address) < i {
			return cli.Usage("%s is given twice: give each member once", address)
		}
	}
	return g.open(cmd.Context(), func(ctx context.Context) error { return g.reach(ctx, wanted) })
}

// reach adds the missing members, and then removes the others.
func (g *chosenGroup) reach(ctx context.Context, wanted []string) error {
	if state, done := g.await(ctx, g.timeout, "waiting", func() string { return "" }); !done { // any other list may be out of date
		return fmt.Errorf("nothing was changed, because %s: see diskvctl status", state)
	}
	for _, address := range wanted {
		if slices.ContainsFunc(g.list.Members, func(m listedMember) bool { return m.Address == address && m.State != placeLeaving }) {
			continue
		}
		if _, err := g.order(ctx, "ADD", address); err != nil {
			return err
		}
	}
	for surplus := g.list.without(wanted); len(surplus) > 0; surplus = g.list.without(wanted) {
		if err := g.removeSurplus(ctx, &surplus[0], wanted); err != nil {
			return err
		}
	}
	pending := func() string { return g.list.unfit(wanted, false) }
	if g.list.joins(wanted) && g.wait > 0 {
		if state, done := g.await(ctx, g.wait, "waiting", pending); !done {
			return cli.ExitError{Status: exitUnsettled, Err: fmt.Errorf("the new members keep their places, but %s; see diskvctl member list", state)}
		}
	}
	return g.printList()
}

// removeSurplus removes a member, if those that stay can do without it.
func (g *chosenGroup) removeSurplus(ctx context.Context, m *listedMember, wanted []string) error {
	limit := leaderHearing
	if g.list.joins(wanted) {
		limit = max(limit, g.wait)
	}
	if m.State == placeVoter {
		if state, done := g.await(ctx, limit, "waiting", func() string { return g.list.unfit(wanted, true) }); !done {
			return fmt.Errorf("member %d at %s was not removed, because %s; fix that, and repeat the command", m.ID, m.Address, state)
		}
	}
	_, err := g.order(ctx, "REMOVE", strconv.Itoa(m.ID), m.Address)
	return err
}

// joins reports whether a member at one of the addresses does not count yet.
func (l *memberList) joins(addresses []string) bool {
	return slices.ContainsFunc(l.Members, func(m listedMember) bool { return m.State == placeJoining && slices.Contains(addresses, m.Address) })
}

// without returns the members at other addresses. Those that are not up to date come first, because
// the group loses the least with them, and the leader comes last.
func (l *memberList) without(addresses []string) []listedMember {
	rest := slices.DeleteFunc(slices.Clone(l.Members), func(m listedMember) bool { return slices.Contains(addresses, m.Address) })
	worth := func(m listedMember) int {
		switch {
		case l.leads(m.ID):
			return 2
		case m.Health == healthCurrent:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(rest, func(a, b listedMember) int { return worth(a) - worth(b) })
	return rest
}

// unfit describes the first member at the addresses that the group cannot count on, or returns "".
func (l *memberList) unfit(addresses []string, evenDrained bool) string {
	for _, address := range addresses {
		i := slices.IndexFunc(l.Members, func(m listedMember) bool { return m.Address == address })
		if i < 0 {
			return address + " is no member"
		}
		m := &l.Members[i]
		name := fmt.Sprintf("member %d at %s", m.ID, address)
		switch {
		case m.Health != healthCurrent:
			return fmt.Sprintf("%s is not up to date (%s)", name, l.progress(m))
		case m.State != placeVoter:
			return name + " does not count yet"
		case m.Drained && evenDrained:
			return name + " is drained"
		}
	}
	return ""
}
