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

	probed     []member // the sources of Members
	setupError string   // why its leader has not shown its users and settings
	ahead      bool     // of the shardmasters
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

	stall   health.State // why it does not count although it runs; empty: none
	isNew   bool         // its machine has yet to vote for the first time
	answers bool         // the numbers are known
	hidden  bool         // diskvctl cannot reach it, but its group can
}

func (a *app) status() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the health of all groups and members", Args: cli.Arguments(0, 0),
		Long: `Show each group with the number of failures that it can still tolerate, and each member
with its role, recovery epoch, applied slot and lag. The last line recommends the next
step. Exit status 6: the cluster is unhealthy.`,
		RunE: a.connected(func(ctx context.Context, _ []string) error {
			s, err := a.gather(ctx, a.addrs())
			if err != nil {
				return err
			}
			s.Differences = a.compareSetups(ctx, s.Groups)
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
	g := groupStatus{Group: id, Standing: standing, Members: []memberStatus{}, probed: members}
	commit := uint64(0)
	for i := range members {
		commit = max(commit, members[i].number("slot_commit"))
	}
	var leader *health.Facts
	if i := slices.IndexFunc(members, func(m member) bool { return m.role() == "leader" }); i >= 0 {
		leader = health.ReadInfo(members[i].info)
	}
	var ready []*health.Facts
	leads, onlyVoting := false, 0
	for i, m := range members {
		ms := memberStatus{
			Member: m.place.id, Address: m.address, Role: m.role(), Ready: m.ready(), Epoch: m.number("epoch"),
			Slot: m.number("slot_applied"), DiskLow: m.info["disk_low"] == "1", answers: m.err == nil,
			State: m.place.state, Priority: m.place.priority, Drained: m.place.drained,
		}
		ms.Lag = commit - min(commit, ms.Slot)
		leads = leads || ms.Role == "leader"
		switch {
		case m.err != nil:
			ms.Problem = m.failure()
			ms.Lag = 0
			ms.hidden = hidden(members, i)
		case !ms.Ready:
			ms.Problem = m.info["not_ready_because"]
		default:
			ms.Problem = unheard(members, i)
			ms.Ready = ms.Problem == ""
		}
		if stall := health.Stall(ms.Member, health.ReadInfo(m.info), leader); stall == health.Hung || stall != "" && ms.Ready {
			ms.stall = stall
			ms.Ready = false
			ms.Problem = "" // its finding is the better description
		}
		if ms.Ready && ms.State == placeVoter {
			ready = append(ready, health.ReadInfo(m.info))
		} else if ms.State == placeVoter && health.VotesWithoutState(ms.Member, health.ReadInfo(m.info), leader) && unheard(members, i) == "" {
			onlyVoting++
		}
		ms.isNew = slices.ContainsFunc(members, func(l member) bool { return l.role() == "leader" && m.placeAt(&l).isNew })
		if ms.Role == "recovering" && ms.isNew {
			ms.Role = "new"
		}
		if slices.Contains([]string{"joining", "new", "recovering"}, ms.Role) || ms.stall == health.Behind {
			ms.Progress = catchUpOf(members, ms.Member)
		}
		if ms.Progress != "" {
			ms.Problem = "" // its progress is the better description
		}
		g.Members = append(g.Members, ms)
	}
	needed := paxos.Quorum(len(voters(members)))
	g.Serves = leads && len(ready) > 0 && len(ready)+onlyVoting >= needed
	g.CanLose = health.CanLose(ready, needed)
	g.examineArchive()
	g.examineEncryption()
	g.examineReplication()
	return g
}

// unheard explains why a follower does not count: the leader does not hear it,
// so it has no part in choosing entries. It returns "" if the leader hears it.
func unheard(members []member, i int) string {
	for at, l := range members {
		if at == i || l.role() != "leader" || !l.ready() {
			continue
		}
		silence := l.silence(members[i].place.id)
		if silence <= maxSilence {
			continue
		}
		text := fmt.Sprintf("the leader, member %d, has not heard from it for %v", l.place.id, silence.Round(time.Second))
		if problem := members[i].info[fmt.Sprintf("peer%d_problem", l.place.id)]; problem != "" {
			text += ": " + problem
		}
		return text
	}
	return ""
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
		case f.Kind == health.MassDeletion.Name, f.Kind == health.MapHidden.Name:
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
	case slices.ContainsFunc(g.Members, func(m memberStatus) bool { return m.hidden }):
		parts = append(parts, "state unknown from this machine")
	default:
		parts = append(parts, "DOWN")
	}
	parts = append(parts, g.backupSummary()...)
	return g.name() + ": " + strings.Join(parts, ", ")
}
