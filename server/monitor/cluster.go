package monitor

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"diskv/internal/health"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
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

	seen   *health.Group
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
	seen   *health.Member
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
	g.seen = &health.Group{ID: g.ID, Name: g.Name, Leaving: g.Leaving}
	for _, place := range listed.members {
		m := s.member(listed, place)
		m.Name = fmt.Sprintf(memberName, place.ID)
		m.seen.Name = m.Name
		g.Members = append(g.Members, m)
		g.seen.Members = append(g.seen.Members, m.seen)
	}
	g.assess()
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

// member describes the member in a place.
func (s *survey) member(listed roster, place health.Place) *member {
	m := &member{Index: place.ID, Address: place.Address, seen: place.Member()}
	m.placement = placement{Joining: place.Joining, Leaving: place.Leaving, Drained: place.Drained, Priority: place.Priority}
	a := s.answerOf(listed.Group, place.ID, place.Address)
	switch r := a.report; {
	case r == nil:
		m.Cause = cause(a.err)
		m.CertificateFault = shorten(health.CertificateFault(a.err))
		m.seen.CertificateFault = m.CertificateFault
		if strings.Contains(fmt.Sprint(a.err), health.NoConnections) {
			m.seen.Refusal = health.NoConnections
		}
	case !listed.changed && len(r.Members) != len(listed.members):
		m.Cause = "the process there has other --peers"
	default:
		m.report = r
		m.seen.Facts = r.facts()
		m.seen.Dir = r.Disk.Dir
		m.Version = r.Version
		m.Uptime = r.Uptime
		m.Usage = r.Usage
		m.load, m.reportProcess = r.load, r.Process
		m.FreeBytes, m.LowDisk = r.Disk.FreeBytes, m.seen.Facts.LacksSpace()
	}
	return m
}

// assess takes the states of the group and its members from package health.
func (g *group) assess() {
	g.seen.Assess(health.Inside)
	g.Serving, g.CanLose, g.Needed = g.seen.Serving, g.seen.CanLose, g.seen.Majority()
	for _, m := range g.Members {
		m.State, m.Votes, m.New = m.seen.State, m.seen.Votes, m.seen.New
		if m.State == health.Down {
			m.Silence = g.silenceOf(m)
		}
		if m.counts() {
			g.Voters++
		}
		if m.Votes {
			g.Voting++
		}
		if m.seen == g.seen.Leader {
			g.leader = m
		}
		if m.report != nil && (g.newest == nil || m.report.Slots.Applied > g.newest.Slots.Applied) {
			g.newest = m.report
		}
	}
	if g.leader == nil || g.leader.report == nil {
		return
	}
	g.newest = g.leader.report
	for _, m := range g.Members {
		seen, _ := g.newest.view(m.Index)
		m.Lag = seen.Lag
	}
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
