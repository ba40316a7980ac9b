package monitor

import (
	"fmt"
	"iter"
	"slices"

	"diskv/internal/health"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
	"diskv/paxos"
)

// cluster is the state of all groups. It follows from the reports alone, so all members show the
// same. Its exported fields hold no keys, arguments or identities of clients.
type cluster struct {
	Self      string           `json:"self"`   // address of the member that has gathered the reports
	Config    *uint64          `json:"config"` // null: a plain group
	Condition health.Condition `json:"condition"`
	Summary   string           `json:"summary"`
	CanLose   int              `json:"can_lose"` // of the weakest group
	Findings  []finding        `json:"findings"` // the most urgent first
	Tasks     []task           `json:"tasks"`
	Events    []groupEvent     `json:"events"` // the newest first
	Groups    []*group         `json:"groups"`

	faulty   bool     // a finding has the severity of a fault
	journals journals // for the next survey
}

type group struct {
	ID             uint64           `json:"group"`
	Name           string           `json:"name"` // inside a sentence
	Condition      health.Condition `json:"condition"`
	Serving        bool             `json:"serving"`
	Voting         int              `json:"voting"`
	Voters         int              `json:"voters"` // members that count, whether they vote now or not
	Needed         int              `json:"needed"`
	CanLose        int              `json:"can_lose"`
	Leaving        bool             `json:"leaving"`
	Shards         int              `json:"shards"`
	Keys           int              `json:"keys"`
	UsedBytes      int64            `json:"used_bytes"`
	LimitBytes     int64            `json:"limit_bytes"`
	Archive        *reportArchive   `json:"archive"`
	ArchiveCommand string           `json:"archive_command"` // turns the archive on; empty without a leader
	Encrypted      bool             `json:"backups_encrypted"`
	Source         *reportSource    `json:"source"`
	Migration      *reportMigration `json:"migration"`
	Replicas       []reportReplica  `json:"replicas"`
	Members        []*member        `json:"members"`

	own    bool          // the gathering member belongs to it
	leader *member       // nil: none
	newest *memberReport // of the leader, or else with the highest slot; nil: nobody answers
}

type member struct {
	Index   int          `json:"member"`
	Name    string       `json:"name"` // inside a sentence
	Address string       `json:"address"`
	State   health.State `json:"state"`
	Votes   bool         `json:"votes"`
	Silence *float64     `json:"silent_seconds"`  // of a member that is down; null: unknown
	Cause   string       `json:"cause,omitempty"` // of a missing report; the following fields are then zero

	Version   string  `json:"version"`
	Uptime    float64 `json:"uptime_seconds"`
	Lag       *uint64 `json:"lag"`
	FreeBytes int64   `json:"free_bytes"`
	LowDisk   bool    `json:"low_disk"`
	New       bool    `json:"new"` // its machine has yet to vote for the first time
	placement
	reportProcess
	load
	Usage

	CertificateFault string `json:"certificate_fault,omitempty"` // of a member that runs, but gives no answer

	report *memberReport // nil: no answer
	facts  *health.Facts // of that report
}

// cluster evaluates the answers.
func (s *survey) cluster() *cluster {
	c := &cluster{Findings: []finding{}, Tasks: []task{}, Events: []groupEvent{}, Self: s.own.Address}
	config := s.config()
	if config != nil {
		c.Config = &config.Number
	}
	for _, listed := range s.groups() {
		g := s.group(listed)
		if self := g.member(s.own.Member); g.own && self != nil {
			c.Self = self.Address
		}
		c.Groups = append(c.Groups, g)
	}
	for _, g := range c.Groups {
		g.Condition = g.usualCondition()
		c.addCopy(g)
		c.addRecoveries(g)
	}
	if config != nil {
		c.addMigrations()
	}
	c.judge(config)
	c.addEvents(s.earlier)
	c.conclude()
	return c
}

func (s *survey) group(listed roster) *group {
	g := &group{ID: listed.Group, Shards: listed.Shards, Leaving: listed.Leaving, own: listed.Group == s.own.Group}
	var memberName string
	switch {
	case s.own.Config == nil:
		g.Name, memberName = "the group", "member %d"
	case g.ID == shardmasters:
		g.Name, memberName = "the shardmaster group", "shardmaster %d"
	default:
		g.Name = fmt.Sprintf("group %d", g.ID)
		memberName = "member %d of " + g.Name
	}
	for _, place := range listed.members {
		a := s.answerOf(g.ID, place.Member, place.Address)
		m := &member{Index: place.Member, Name: fmt.Sprintf(memberName, place.Member), Address: place.Address, placement: place.placement}
		switch r := a.report; {
		case r == nil:
			m.Cause = cause(a.err)
			m.CertificateFault = shorten(health.CertificateFault(a.err))
		case !listed.changed && len(r.Members) != len(listed.members):
			m.Cause = "the process there has other --peers"
		default:
			m.report = r
			m.facts = r.facts()
			m.Version = r.Version
			m.Uptime = r.Uptime
			m.Usage = r.Usage
			m.load, m.reportProcess = r.load, r.Process
			m.FreeBytes, m.LowDisk = r.Disk.FreeBytes, m.facts.LacksSpace()
		}
		g.Members = append(g.Members, m)
	}
	g.findLeader()
	var voting []*health.Facts
	for _, m := range g.Members {
		g.classify(m)
		if m.counts() {
			g.Voters++
		}
		if m.Votes {
			g.Voting++
			voting = append(voting, m.facts)
		}
	}
	g.Needed = paxos.Quorum(g.Voters)
	g.Serving = g.leader != nil && g.Voting > 0 && g.Voting+len(g.those(g.onlyVotes)) >= g.Needed
	if g.Serving {
		g.CanLose = health.CanLose(voting, g.Needed)
	}
	if g.leader != nil {
		g.ArchiveCommand = "diskvctl --addr " + input.ShellWord(g.leader.Address) + " option set archive LOCATION"
	}
	if g.newest != nil {
		g.Archive = g.archive()
		g.Encrypted = groupopt.Unquote(g.newest.facts().Options[groupopt.BackupKey]) != ""
		g.Source = g.newest.Source
		g.Migration = g.newest.Migration
	}
	for m := range g.answering {
		g.Replicas = append(g.Replicas, m.report.Replicas...)
	}
	if r := g.newest; r != nil && r.Shards != nil {
		g.Shards = r.Shards.Served
		g.Keys = r.Keys
		g.UsedBytes = r.Memory.UsedBytes
		g.LimitBytes = r.Memory.LimitBytes
	}
	return g
}

// answering yields the members with a report.
func (g *group) answering(yield func(*member) bool) {
	for _, m := range g.Members {
		if m.report != nil && !yield(m) {
			return
		}
	}
}

// member returns the member with an id, or nil.
func (g *group) member(id int) *member {
	if i := slices.IndexFunc(g.Members, func(m *member) bool { return m.Index == id }); i >= 0 {
		return g.Members[i]
	}
	return nil
}

// viewsOf yields what the reports of the group say of a member.
func (g *group) viewsOf(m *member) iter.Seq[reportMember] {
	return func(yield func(reportMember) bool) {
		for other := range g.answering {
			if seen, listed := other.report.view(m.Index); listed && !yield(seen) {
				return
			}
		}
	}
}

// those returns the members that pass a test.
func (g *group) those(passes func(*member) bool) []*member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *member) bool { return !passes(m) })
}

// findLeader takes the leader with the most followers. A deposed one may still claim the role.
func (g *group) findLeader() {
	followers := make(map[*member]int)
	for m := range g.answering {
		if g.newest == nil || m.report.Slots.Applied > g.newest.Slots.Applied {
			g.newest = m.report
		}
		if m.report.Leader == nil {
			continue
		}
		if named := g.member(*m.report.Leader); named != nil && (named.report == nil || named.report.Role == "leader") {
			followers[named]++
			if followers[named] > followers[g.leader] {
				g.leader = named
			}
		}
	}
	if g.leader != nil && g.leader.report != nil {
		g.newest = g.leader.report
	}
}

// classify finds the state of a member. The leader decides whether it votes, because the way
// from the gathering member may fail alone.
func (g *group) classify(m *member) {
	r := m.report
	follows := g.leader != nil && r != nil && r.Leader != nil && *r.Leader == g.leader.Index
	if g.leader != nil && g.leader.report != nil {
		seen, _ := g.leader.report.view(m.Index)
		follows, m.Lag, m.New = seen.Role == "follower", seen.Lag, seen.New
	}
	stall := health.Stall(m.Index, m.facts, g.leaderFacts())
	switch {
	case stall == health.Hung && m.counts():
		m.State = stall
	case m == g.leader:
		m.State, m.Votes = health.Leader, m.counts() && !m.facts.LacksValue()
	case m.Leaving:
		m.State = health.Leaving
	case m.Joining && r == nil:
		m.State, m.Silence = health.Down, g.silenceOf(m)
	case m.Joining:
		m.State = health.Joining
	case r != nil && m.New:
		m.State = health.New
	case r != nil && (r.Role == "recovering" || r.Role == "forming" && g.knowsAsLost(m)):
		m.State = health.Lost
	case r != nil && r.Role == "forming":
		m.State = health.Forming
	case follows && stall != "":
		m.State = stall
	case follows && m.facts.LacksValue():
		m.State = health.Behind
	case follows:
		m.State, m.Votes = health.Follower, true
	case r == nil:
		m.State, m.Silence = health.Down, g.silenceOf(m)
	case g.leader == nil:
		m.State, m.Votes = health.Waiting, true
	default:
		m.State = health.CutOff
	}
}

// onlyVotes reports whether a member keeps the majority, although it could not stand in for another one.
func (g *group) onlyVotes(m *member) bool {
	return m.State == health.Behind && m.counts() && health.VotesWithoutState(m.Index, m.facts, g.leaderFacts())
}

// leaderFacts returns what the leader says, or nil.
func (g *group) leaderFacts() *health.Facts {
	if g.leader == nil {
		return nil
	}
	return g.leader.facts
}

// knowsAsLost reports whether the formed group has told an empty member apart from a founder.
func (g *group) knowsAsLost(m *member) bool {
	seen, _ := g.newest.view(m.Index)
	return g.newest.Role != "forming" && seen.Role == "recovering"
}

// silenceOf returns the time since any member has heard this one.
func (g *group) silenceOf(m *member) (least *float64) {
	for seen := range g.viewsOf(m) {
		if s := seen.Silence; s != nil && (least == nil || *s < *least) {
			least = s
		}
	}
	return least
}

func (c *cluster) group(id uint64) *group {
	if i := slices.IndexFunc(c.Groups, func(g *group) bool { return g.ID == id }); i >= 0 {
		return c.Groups[i]
	}
	return &group{ID: id, Name: fmt.Sprintf("group %d", id)}
}

// archive returns the newest account of the archive. A loss of files counts also if a former leader has found it.
func (g *group) archive() *reportArchive {
	if g.newest.Archive == nil {
		return nil
	}
	a := *g.newest.Archive
	for m := range g.answering {
		a.Erased = a.Erased || m.report.Archive != nil && m.report.Archive.Erased
	}
	return &a
}
