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
	"diskv/internal/sys/input"
	"diskv/paxos"
	"diskv/shard"
)

func (a *app) member() *cobra.Command {
	g := &chosenGroup{app: a}
	return g.withFlags(cli.Parent(&cobra.Command{
		Use: "member", Short: "Show or change the members of a group",
		Long: `Show or change the members of a group while it serves. A change that would cost the group
its majority is refused. Every command may be repeated.`,
	}, &cobra.Command{
		Use: "list", Short: "List the members, and how far each has caught up", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.open(cmd.Context(), func(context.Context) error { return g.printList() })
		},
	}, g.waiting(&cobra.Command{
		Use: "add ADDRESS", Short: "Add a member", Args: cli.Arguments(1, 1), RunE: g.changing(g.add),
		Long: `Reserve a place for a new member, and wait until it has caught up and counts. If diskvd does
not wait there yet with --await-place, print the command that starts it.

After any change of members, give every member --await-place and the current addresses in --peers.
It needs them to find its group after a lost disk.

diskvd --join adds itself without this command, and such a member needs current addresses in --join.`,
		Example: "  diskvctl member add 10.0.0.4:7379",
	}), g.forcing(g.waiting(&cobra.Command{
		Use: "remove ID [ADDRESS]", Short: "Remove a member", Args: cli.Arguments(1, 2), RunE: g.changing(g.remove),
		Long: `Remove a member. If it leads, it hands over first. Its process ends, and its directory cannot
be used again. Under --await-place the process waits for a new place instead.
With ADDRESS, a member that has the id at another address stays.

A group of two stops when one member dies. --force then lets the other one go on alone. The
machine of the removed member must stay off: if it only was cut off, and the same is done
there, both take writes.`,
	})), g.waiting(&cobra.Command{
		Use: "replace ID ADDRESS", Short: "Give the place of a member to a new machine", Args: cli.Arguments(2, 2), RunE: g.changing(g.replace),
		Long: `Give the place of a member to a machine with an empty directory, and wait until it has caught
up. If diskvd does not wait there yet with --await-place, print the command that starts it.

To replace a machine that still runs, add the new one first. ID is then removed as soon as
the member at ADDRESS counts.

diskvd --join ADDRESSES --replace ID takes the place of a dead member without this command.
Remove --replace once the member counts. If the old member still responds, that diskvd exits
with status 3, and must not be restarted: it would oust the old machine at its next reboot.`,
		Example: "  diskvctl member replace 2 10.0.0.4:7379",
	}), g.waiting(&cobra.Command{
		Use: "set ADDRESS...", Short: "Add and remove members until the group has exactly these", Args: cli.Arguments(1, paxos.MaxReplicas), RunE: g.set,
		Long: `Reserve a place for each address that has none, and remove all other members. It removes
nobody unless every named member is up to date and not drained.`,
		Example: "  diskvctl member set 10.0.0.1:7379 10.0.0.2:7379 10.0.0.3:7379",
	}), g.waiting(&cobra.Command{
		Use: "move ID ADDRESS", Short: "Change the address of a member that keeps its disk", Args: cli.Arguments(2, 2), RunE: g.changing(g.move),
		Long: `Change the address of a member that keeps its disk. Until it answers there, it counts as down.
So the group must have a majority without it, or the member must answer at ADDRESS already.

If a majority has new addresses, start the moved members with all current addresses in --peers,
in the order of the ids. Then run this command for each of them at the leader.`,
	}), g.waiting(&cobra.Command{
		Use: "priority ID N", Short: "Set the priority of a member as the leader", Args: cli.Arguments(2, 2), RunE: g.changing(g.prioritize),
		Long: "Set the priority of a member, from 0 (the default) to 255. A leader hands over to a member with\na higher one that has caught up.",
	}), g.waiting(&cobra.Command{
		Use: "drain ID", Short: "Move leadership and clients away from a member", Args: cli.Arguments(1, 1), RunE: g.changing(g.drain),
		Long: `Prepare a member for maintenance. It hands over its leadership and fails /readyz, and Sentinel
and CLUSTER no longer offer it. It still votes and serves its connected clients.`,
	}), g.waiting(&cobra.Command{
		Use: "undrain ID", Short: "End the drain of a member", Args: cli.Arguments(1, 1), RunE: g.changing(g.undrain),
	})))
}

func (a *app) leader() *cobra.Command {
	g := &chosenGroup{app: a}
	return g.withFlags(cli.Parent(&cobra.Command{Use: "leader", Short: "Move the leadership of a group"}, g.waiting(&cobra.Command{
		Use: "move [ID]", Short: "Make another member the leader", Args: cli.Arguments(0, 1), RunE: g.changing(g.moveLeader),
		Long: "Make a member the leader, or without an ID the best other one. Commands wait meanwhile.",
	})))
}

// memberArguments are the arguments of a change, by their placeholders. id is -1 if there is none.
type memberArguments struct {
	id, priority int
	address      string
}

func readMemberArguments(use string, args []string) (memberArguments, error) {
	out := memberArguments{id: -1}
	for i, arg := range args {
		n, err := strconv.Atoi(strings.TrimSpace(arg))
		switch strings.Trim(strings.Fields(use)[1+i], "[]") {
		case "ID":
			if err != nil || n < 0 || n >= paxos.MaxReplicas {
				return out, cli.Usage("ID %q: must be a number from 0 to %d; diskvctl member list shows the ids", arg, paxos.MaxReplicas-1)
			}
			out.id = n
		case "N":
			if err != nil || n < 0 || n > 255 {
				return out, cli.Usage("priority %q: must be a number from 0 to 255", arg)
			}
			out.priority = n
		default:
			if err := shard.CheckAddress(arg); err != nil {
				return out, cli.UsageError{Err: err}
			}
			out.address = arg
		}
	}
	return out, nil
}

// changing returns the action of a change.
func (g *chosenGroup) changing(change func(context.Context, memberArguments) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		parsed, err := readMemberArguments(cmd.Use, args)
		if err != nil {
			return err
		}
		return g.open(cmd.Context(), func(ctx context.Context) error {
			if g.list.Leader == nil && !g.force {
				if !g.awaitLeader(ctx) {
					return fmt.Errorf("%s has no leader that answers, so nothing has changed: %s", g.list.name(), g.list.leaderlessAdvice(cmd.Name(), parsed.id, g.flag()))
				}
			}
			absent := g.list.require(parsed.id)
			succeeded := slices.ContainsFunc(g.list.Members, func(m listedMember) bool { return m.Address == parsed.address })
			switch {
			case absent == nil || parsed.id < 0:
				return change(ctx, parsed)
			case cmd.Name() == "remove" || cmd.Name() == "replace" && succeeded:
				return g.report(parsed.id, "nothing to do: %s has no member %d", g.list.name(), parsed.id)
			}
			return absent
		})
	}
}

// memberChange is the JSON output of a change: the list after it, and the member that it concerns.
type memberChange struct {
	Member int    `json:"member"`
	Start  string `json:"start,omitempty"` // the command for a new machine
	memberList
}

func (g *chosenGroup) report(id int, format string, args ...any) error {
	return g.Line(memberChange{Member: id, memberList: g.list}, format, args...)
}

func (g *chosenGroup) add(ctx context.Context, a memberArguments) error {
	id, err := g.order(ctx, "ADD", a.address)
	if err != nil {
		return err
	}
	return g.welcome(ctx, id)
}

func (g *chosenGroup) replace(ctx context.Context, a memberArguments) error {
	old, _ := g.list.member(a.id)
	i := slices.IndexFunc(g.list.Members, func(m listedMember) bool { return m.Address == a.address && m.ID != a.id })
	if i < 0 {
		id, err := g.order(ctx, "REPLACE", strconv.Itoa(a.id), a.address)
		if err != nil {
			return err
		}
		return g.welcome(ctx, id) // the machine may have got a place of its own meanwhile
	}
	successor := g.list.Members[i].ID
	if err := g.awaitVoter(ctx, successor, max(g.wait, g.timeout)); err != nil {
		return err
	}
	return g.removeMember(ctx, &old)
}

// welcome tells the operator how to start a new member that does not run yet, and waits until it counts.
func (g *chosenGroup) welcome(ctx context.Context, id int) error {
	out := memberChange{Member: id}
	m, _ := g.list.member(id)
	if m.Health != healthCurrent {
		out.Start = g.startCommand(ctx, &m)
	}
	running := m.Health == healthCurrent
	if !running {
		running = g.awaitArrival(ctx, id)
	}
	if !running {
		to := g.Out
		if g.JSON {
			to = g.Err
		}
		_, _ = fmt.Fprintf(cli.TextOnly(to), "%s is member %d. Unless it runs already, start it on its machine, with an empty directory, and the files and further options of the others:\n\n    %s\n\n", m.Address, id, out.Start)
	}
	if g.wait > 0 {
		if err := g.awaitVoter(ctx, id, g.wait); err != nil {
			return err
		}
	}
	out.memberList = g.list
	if g.list.awaited(id) != "" {
		return g.Line(out, "member %d counts when it has caught up: see diskvctl member list", id)
	}
	return g.Line(out, "member %d counts: %s", id, g.list.summary())
}

// arrivalTime is enough for a diskvd with --await-place to get in touch, because it asks for its place every two seconds.
const arrivalTime = 4 * time.Second

// awaitArrival waits a moment for a new member that runs already, and reports whether the leader has heard from it.
func (g *chosenGroup) awaitArrival(ctx context.Context, id int) bool {
	end := time.Now().Add(min(g.wait, arrivalTime))
	for time.Now().Before(end) && ctx.Err() == nil {
		time.Sleep(pollInterval)
		g.awaitLeader(ctx)
		if m, _ := g.list.member(id); m.Health == healthCurrent || m.Health == healthBehind {
			return true
		}
	}
	return false
}

// awaitVoter waits until a member has caught up and counts.
func (g *chosenGroup) awaitVoter(ctx context.Context, id int, limit time.Duration) error {
	if state, done := g.await(ctx, limit, fmt.Sprint("member ", id), func() string { return g.list.awaited(id) }); !done {
		return cli.ExitError{Status: exitUnsettled, Err: fmt.Errorf("member %d keeps its place, but does not count yet: %s; see diskvctl member list", id, state)}
	}
	g.awaitHearing(ctx)
	return g.list.require(id)
}

// inherited are the settings in which a new member must match the others, with the flags of the same name.
var inherited = []string{"dir", "cluster-secret-file", "password-file", "tls-cert-file", "tls-key-file", "tls-ca-file", "archive"}

// startCommand returns the command line of a new member. Its paths are those of a running member, as
// far as the user may read them.
func (g *chosenGroup) startCommand(ctx context.Context, m *listedMember) string {
	ctx, cancel := g.limited(ctx)
	defer cancel()
	var others []string
	sameHost := false
	for _, other := range g.list.Members {
		if other.State == placeVoter && other.ID != m.ID {
			others = append(others, other.Address)
			sameHost = sameHost || hostOf(other.Address) == hostOf(m.Address)
		}
	}
	words := []string{"diskvd", "--join", strings.Join(others, ","), "--listen", m.Address}
	v, _ := g.client.Ask(ctx, g.members[0], append([]string{"CONFIG", "GET", "tls-auth-clients", "protected-mode", "archive-retention"}, inherited...)...)
	settings := fieldsOf(v)
	for _, name := range inherited {
		switch value := string(settings[name].Str); {
		case name == "dir" && (value == "" || sameHost):
			words = append(words, "--dir", fmt.Sprint("diskv-member-", m.ID))
		case value != "":
			words = append(words, "--"+name, value)
		}
	}
	if len(settings["archive"].Str) > 0 { // the next leader would apply its own
		words = append(words, "--archive-retention", string(settings["archive-retention"].Str))
	}
	if string(settings["tls-auth-clients"].Str) == "yes" {
		words = append(words, "--tls-auth-clients")
	}
	if string(settings["protected-mode"].Str) == "no" {
		words = append(words, "--protected-mode=false")
	}
	for i, word := range words {
		words[i] = input.ShellWord(word)
	}
	return strings.Join(words, " ")
}

// hostOf returns an address without its port, or "unix".
func hostOf(address string) string { return address[:max(strings.LastIndexByte(address, ':'), 0)] }

func (g *chosenGroup) remove(ctx context.Context, a memberArguments) error {
	m, _ := g.list.member(a.id)
	if a.address != "" && a.address != m.Address {
		return g.report(a.id, "nothing to do: member %d is at %s, not at %s", a.id, m.Address, a.address)
	}
	return g.removeMember(ctx, &m)
}

// removeMember names the address too, because a new member may take the id before a repetition.
func (g *chosenGroup) removeMember(ctx context.Context, m *listedMember) error {
	before := g.list.Changes
	words := []string{"REMOVE", strconv.Itoa(m.ID), m.Address}
	if g.force {
		words = append(words, "FORCE")
	}
	if _, err := g.order(ctx, words...); err != nil {
		return err
	}
	if now, has := g.list.member(m.ID); has && g.list.Changes == before && g.list.Leader != nil {
		return fmt.Errorf("the leader knows member %d at %s, not at %s, so nothing was removed: repeat the command", m.ID, now.Address, m.Address)
	}
	return g.report(m.ID, "member %d at %s is removed, and its machine may be switched off: %s", m.ID, m.Address, g.list.summary())
}

func (g *chosenGroup) move(ctx context.Context, a memberArguments) error {
	if _, err := g.order(ctx, "MOVE", strconv.Itoa(a.id), a.address); err != nil {
		return err
	}
	return g.report(a.id, "the group looks for member %d at %s: unless it answers there, restart it with its directory and --listen %s", a.id, a.address, input.ShellWord(a.address))
}

func (g *chosenGroup) prioritize(ctx context.Context, a memberArguments) error {
	if _, err := g.order(ctx, "PRIORITY", strconv.Itoa(a.id), strconv.Itoa(a.priority)); err != nil {
		return err
	}
	g.placeLeader(ctx)
	return g.report(a.id, "member %d has priority %d", a.id, a.priority)
}

// placeLeader moves the leadership to a member of a higher priority. A new leader would wait with that.
func (g *chosenGroup) placeLeader(ctx context.Context) {
	if g.list.Leader == nil {
		return
	}
	best, _ := g.list.member(*g.list.Leader)
	for _, m := range g.list.Members {
		if m.State == placeVoter && m.Health == healthCurrent && !m.Drained && m.Priority > best.Priority {
			best = m
		}
	}
	if !g.list.leads(best.ID) {
		g.wait = 0
		_, _ = g.order(ctx, "LEADER", "TO", strconv.Itoa(best.ID)) // after a failure the leader tries again by itself
	}
}

func (g *chosenGroup) drain(ctx context.Context, a memberArguments) error {
	if _, err := g.order(ctx, "DRAIN", strconv.Itoa(a.id), "YES"); err != nil {
		return err
	}
	leader, err := g.order(ctx, "LEADER", "FROM", strconv.Itoa(a.id))
	if err != nil {
		return fmt.Errorf("member %d is drained, but may still lead: %w", a.id, err)
	}
	if state, done := g.await(ctx, g.timeout, "waiting", func() string { return g.list.indispensable(a.id) }); !done {
		return fmt.Errorf("member %d is drained, but must not be stopped: %s; see diskvctl member list", a.id, state)
	}
	return g.report(a.id, "member %d is drained and may be stopped; member %d leads. Afterwards run: diskvctl member undrain %d%s", a.id, leader, a.id, g.flag())
}

func (g *chosenGroup) undrain(ctx context.Context, a memberArguments) error {
	if _, err := g.order(ctx, "DRAIN", strconv.Itoa(a.id), "NO"); err != nil {
		return err
	}
	g.placeLeader(ctx)
	return g.report(a.id, "member %d takes clients again, and may lead", a.id)
}

func (g *chosenGroup) moveLeader(ctx context.Context, a memberArguments) error {
	way := "TO"
	if a.id < 0 {
		way, a.id = "FROM", *g.list.Leader
	}
	leader, err := g.order(ctx, "LEADER", way, strconv.Itoa(a.id))
	if err != nil {
		return err
	}
	m, _ := g.list.member(leader)
	return g.report(leader, "member %d at %s leads %s", leader, m.Address, g.list.name())
}
