package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/paxos"
	"diskv/shard"
)

// clusterStatus is the JSON output of status.
type clusterStatus struct {
	Config  *uint64       `json:"config,omitempty"` // the newest config; only in a sharded cluster
	Groups  []groupStatus `json:"groups"`
	Healthy bool          `json:"healthy"`
	Next    string        `json:"next"` // the recommended action

	Findings    []shownFinding    `json:"findings"`              // the most urgent first
	Differences []setupDifference `json:"differences,omitempty"` // between the groups
}

// groupStatus describes one group. Group 0 is the shardmasters.
type groupStatus struct {
	Group    shard.GroupID  `json:"group"`
	Standing string         `json:"standing"` // shardmasters, member, leaving or plain
	Shards   int            `json:"shards"`
	Settled  *uint64        `json:"settled,omitempty"` // only with shardmasters
	Drained  *bool          `json:"drained,omitempty"`
	Serves   bool           `json:"serves"`
	CanLose  int            `json:"can_lose"` // members that the group can lose and still serve
	Archive  *archiveStatus `json:"archive,omitempty"`
	Members  []memberStatus `json:"members"`

	BackupsEncrypted bool `json:"backups_encrypted"`

	Source    *sourceStatus    `json:"source,omitempty"`
	Migration *migrationStatus `json:"migration,omitempty"`
	Replicas  []replicaStatus  `json:"replicas,omitempty"`

	probed     []member      // the sources of Members
	seen       *health.Group // in the same order
	setupError string        // why its leader has not shown its users and settings
	ahead      bool          // of the shardmasters
}

// memberStatus describes one member.
type memberStatus struct {
	Member  int    `json:"member"`
	Address string `json:"address"`
	Role    string `json:"role"`
	Ready   bool   `json:"ready"`
	Epoch   uint64 `json:"epoch"`
	Slot    uint64 `json:"slot"` // applied
	Lag     uint64 `json:"lag"`  // slots between its applied slot and the group's highest commit index
	DiskLow bool   `json:"disk_low,omitempty"`
	Problem string `json:"problem,omitempty"`

	State    string `json:"state"` // voter, joining or leaving
	Priority int    `json:"priority"`
	Drained  bool   `json:"drained"`
	Progress string `json:"progress,omitempty"` // of a member that copies the data
	// Concerns are faults of its files, its options, its memory or its access to the archive.
	Concerns []string `json:"concerns,omitempty"`

	answers bool // the numbers are known
}

func (a *app) status() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the health of all groups and members", Args: cli.Arguments(0, 0),
		Long: `Show each group with the number of failures that it can still tolerate, and each member
with its role, recovery epoch, applied slot and lag. The last line recommends the next
step. Exit status 6: the cluster is unhealthy.`,
		PreRun: a.acceptAnyRelease,
		RunE: a.connected(func(ctx context.Context, _ []string) error {
			s, err := a.gather(ctx, a.addrs())
			if err != nil {
				return err
			}
			s.Differences = a.compareSetups(ctx, s.Groups)
			a.findLargestLists(ctx, s.Groups)
			s.assess()
			if err := a.Result(s, func() { a.printStatus(s) }); err != nil || s.Healthy {
				return err
			}
			return cli.ExitError{Status: exitUnhealthy}
		}),
	}
}

// gather collects the status of all groups, through any of these members.
func (a *app) gather(ctx context.Context, seeds []string) (*clusterStatus, error) {
	named := a.probe(ctx, seeds)
	for _, m := range named {
		if m.info["service"] == "plain" {
			m, _ = latest(slices.DeleteFunc(named, func(other member) bool { return other.info["service"] != "plain" }), m.number("group"))
			members := a.probeGroup(ctx, m)
			g := statusOf(shard.GroupID(m.number("group")), "plain", members)
			g.Shards = shard.Count
			return &clusterStatus{Groups: []groupStatus{g}}, nil
		}
	}
	addrs, err := findMasters(named)
	if err != nil {
		return nil, err
	}
	s := &clusterStatus{Groups: []groupStatus{statusOf(0, "shardmasters", a.probeListed(ctx, 0, addrs))}}
	if !s.Groups[0].Serves {
		return s, nil // only the shardmasters know the groups
	}
	masters, err := a.client.OpenShardmaster(ctx, addrs...)
	if err != nil {
		return nil, err
	}
	defer masters.Close()
	config, err := masters.Newest(ctx)
	if err != nil {
		return nil, err
	}
	groups, err := masters.Groups(ctx)
	if err != nil {
		return nil, err
	}
	s.Config = &config.Num
	for _, g := range groups {
		if g.Forfeited {
			continue
		}
		standing := "member"
		if g.Leaving {
			standing = "leaving"
		}
		members := a.probeListed(ctx, uint64(g.ID), g.Servers)
		gs, progress := statusOf(g.ID, standing, members), progressOf(g, members)
		gs.Shards, gs.Settled, gs.Drained = config.Held(g.ID), &progress.Settled, &progress.Drained
		if progress.Settled > config.Num { // perhaps by a concurrent change
			newest, err := masters.Newest(ctx)
			gs.ahead = err == nil && progress.Settled > newest.Num
		}
		s.Groups = append(s.Groups, gs)
	}
	for _, m := range named {
		a.addDrained(ctx, s, m)
	}
	return s, nil
}

// addDrained adds the group of a member that the shardmasters have forgotten, if it still knows a mass deletion.
func (a *app) addDrained(ctx context.Context, s *clusterStatus, m member) {
	id := shard.GroupID(m.number("group"))
	listed := slices.ContainsFunc(s.Groups, func(g groupStatus) bool { return g.Group == id })
	if listed || len(health.ReadInfo(m.info).Deletions) == 0 {
		return
	}
	g := statusOf(id, "leaving", a.probeGroup(ctx, m))
	g.Settled, g.Drained = s.Config, new(true)
	s.Groups = append(s.Groups, g)
}

// statusOf describes a group from the INFO of its members.
func statusOf(id shard.GroupID, standing string, members []member) groupStatus {
	seen := assess(members)
	g := groupStatus{Group: id, Standing: standing, Serves: seen.Serving, CanLose: seen.CanLose, Members: []memberStatus{}, probed: members, seen: seen}
	commit := uint64(0)
	for i := range members {
		commit = max(commit, members[i].number("slot_commit"))
	}
	for i := range members {
		ms := statusOfMember(&members[i], seen.Members[i])
		if ms.answers {
			ms.Lag = commit - min(commit, ms.Slot)
		}
		g.Members = append(g.Members, ms)
	}
	g.examineArchive()
	g.examineEncryption()
	g.examineReplication()
	return g
}

func statusOfMember(m *member, seen *health.Member) memberStatus {
	working := []health.State{health.Leader, health.Follower, health.Joining, health.Leaving}
	ms := memberStatus{
		Member: m.place.ID, Address: m.address, Role: m.role(), Ready: m.ready() && slices.Contains(working, seen.State) && seen.Why == "",
		Epoch: m.number("epoch"), Slot: m.number("slot_applied"), DiskLow: m.info["disk_low"] == "1", Problem: seen.Why,
		State: stateOfPlace(m.place), Priority: m.place.Priority, Drained: m.place.Drained, Progress: seen.Progress,
		answers: m.err == nil,
	}
	if ms.Role == "recovering" && seen.State == health.New {
		ms.Role = "new"
	}
	return ms
}

func (a *app) printStatus(s *clusterStatus) {
	if s.Config != nil {
		a.Printf("config %d\n\n", *s.Config)
	}
	for _, g := range s.Groups {
		a.Printf("%s\n", g.headline(s.Config))
		var rows [][]string
		first := make(map[string]int) // the first member with each problem
		for _, m := range g.Members {
			problem := m.Problem
			if as, seen := first[problem]; seen && problem != "" {
				problem = fmt.Sprintf("same as member %d", as)
			} else {
				first[problem] = m.Member
			}
			row := []string{"  " + strconv.Itoa(m.Member), m.Address, roleInWords(m.Role), "-", "-", "-", m.remarks(problem)}
			if m.answers {
				row[3], row[4], row[5] = fmt.Sprint(m.Epoch), fmt.Sprint(m.Slot), fmt.Sprint(m.Lag)
			}
			rows = append(rows, row)
		}
		a.Table([]string{"  MEMBER", "ADDRESS", "ROLE", "EPOCH", "SLOT", "LAG"}, rows)
		for _, line := range g.replicationLines() {
			a.Printf("  %s\n", line)
		}
		a.Printf("\n")
	}
	for i := range s.Differences {
		a.Printf("%s\n", s.Differences[i].String())
	}
	var older []string // deletions that must be undone after the one in the next step
	for i, f := range s.Findings {
		switch {
		case i == 0: // it is the next step
		case f.Kind == health.MassDeletion.Name && s.Findings[0].Kind == f.Kind:
			older = append(older, fmt.Sprintf("then: %s. %s\n", f.Text, f.Remedy))
		case f.Kind == health.MassDeletion.Name, f.Kind == health.ScopeDisagrees.Name:
			a.Printf("%s: %s. %s\n", f.Severity, f.Text, f.Remedy)
		case f.Severity != health.Note.String():
			a.Printf("%s: %s\n", f.Severity, f.Text)
		}
	}
	if s.Config != nil && slices.ContainsFunc(s.Findings, func(f shownFinding) bool { return f.Kind == health.MassDeletion.Name }) {
		a.Printf("note: if a group has left the cluster since the deletion, run diskvctl status at its --addr to see its part\n")
	}
	a.Printf("next: %s\n%s", s.Next, strings.Join(older, ""))
}

// roleInWords returns a role for a table. To an operator, both phases of an election are the same.
func roleInWords(role string) string {
	if role == paxos.PreCandidate.String() {
		return paxos.Candidate.String()
	}
	return role
}

// remarks returns the last column of a member's row.
func (m *memberStatus) remarks(problem string) string {
	var parts []string
	if m.Drained {
		parts = append(parts, "drained")
	}
	if m.Priority > 0 {
		parts = append(parts, fmt.Sprint("priority ", m.Priority))
	}
	return strings.Join(slices.DeleteFunc(slices.Concat(parts, []string{m.Progress, problem}, m.Concerns), func(part string) bool { return part == "" }), "; ")
}

// headline summarises a group in one line.
func (g *groupStatus) headline(config *uint64) string {
	var parts []string
	if g.Standing == "leaving" {
		parts = append(parts, "leaving")
	}
	if g.Standing != "shardmasters" && g.Standing != "plain" {
		parts = append(parts, cli.Count(g.Shards, "shard"))
	}
	if g.Settled != nil && config != nil && *g.Settled < *config {
		parts = append(parts, fmt.Sprintf("settled up to config %d", *g.Settled))
	}
	switch {
	case g.Serves:
		parts = append(parts, "up", fmt.Sprintf("can lose %d more", g.CanLose))
	case slices.ContainsFunc(g.seen.Members, func(m *health.Member) bool { return m.State == health.Hidden || m.State == health.Crowded }):
		parts = append(parts, "state unknown from this machine")
	default:
		parts = append(parts, "DOWN")
	}
	parts = append(parts, g.backupSummary()...)
	return g.name() + ": " + strings.Join(parts, ", ")
}
