package monitor

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/server/node"
)

// finding is a [health.Finding] for any visitor of the page.
type finding struct {
	Kind      string           `json:"kind"`
	Condition health.Condition `json:"condition"`
	Text      string           `json:"text"`
	Next      string           `json:"next"`
	Commands  []string         `json:"commands,omitempty"`

	ofOwnGroup bool
}

func shownFinding(f *health.Finding) finding {
	shown := finding{Kind: f.Name, Condition: f.Condition, Text: sentence(f.Text), Next: f.Next, Commands: f.Steps}
	if f.Detail != "" {
		shown.Next = "diskvctl status shows the details.\n" + f.Next
	}
	if f.Command != "" {
		shown.Commands = slices.Concat([]string{f.Command}, f.Steps)
	}
	return shown
}

// judge adds the findings, and gives each group the worst condition among them.
func (c *cluster) judge(config *reportConfig) {
	for _, f := range health.Judge(c.observed(config)) {
		worst := &c.Condition
		if f.Group != nil {
			worst = &c.group(f.Group.ID).Condition
		}
		*worst = max(*worst, f.Condition)
		c.faulty = c.faulty || f.Severity == health.Fault
		if f.Severity != health.Advice && f.Next != "" { // the headline and the tasks show what only takes time
			shown := shownFinding(f)
			shown.ofOwnGroup = f.Group != nil && c.group(f.Group.ID).own
			c.Findings = append(c.Findings, shown)
		}
	}
}

// observed describes the cluster to the judge. config is nil for a plain group.
func (c *cluster) observed(config *reportConfig) *health.Cluster {
	out := &health.Cluster{Observer: c.Self}
	for _, g := range c.Groups {
		seen := g.observed()
		out.Groups = append(out.Groups, seen)
		switch {
		case config == nil:
		case g.ID == shardmasters:
			out.Masters = seen
			out.Config = config.Number
			out.Empty = len(config.Groups) == 0
		case g.newest != nil && g.newest.Config != nil:
			i := slices.IndexFunc(config.Groups, func(listed reportGroup) bool { return listed.Group == g.ID })
			seen.Forfeited = i >= 0 && config.Groups[i].Forfeited
			seen.Unlisted = i < 0 && !g.Leaving
			seen.Behind = g.newest.Config.Number < config.Number && len(g.moves()) == 0 // a move is a task
		}
	}
	return out
}

func (g *group) observed() *health.Group {
	out := &health.Group{ID: g.ID, Name: g.Name, Serving: g.Serving, CanLose: g.CanLose, Leaving: g.Leaving}
	for _, m := range g.Members {
		seen := &health.Member{
			ID: m.Index, Name: m.Name, Address: m.Address, State: m.State, CertificateFault: m.CertificateFault,
			Joining: m.Joining, Leaving: m.Leaving, Drained: m.Drained, New: m.New,
		}
		if r := m.report; r != nil {
			seen.Facts = m.facts
			seen.Dir = r.Disk.Dir
			seen.Why = r.Why
		}
		for view := range g.viewsOf(m) {
			if at := time.Unix(view.DiskLostAt, 0); view.DiskLostAt > 0 && at.After(seen.LostAt) {
				seen.LostAt = at
			}
		}
		if m == g.leader {
			out.Leader = seen
		}
		out.Members = append(out.Members, seen)
	}
	return out
}

func (r *memberReport) facts() *health.Facts {
	if r.Info == nil {
		return r.earlierFacts()
	}
	return health.ReadInfo(r.Info)
}

// info returns the fields of this member's INFO that the judge reads.
func (m *Monitor) info() (map[string]string, error) {
	text, err := m.metrics.Info(health.Sections...)
	return health.Relevant(resp.InfoFields([]byte(text))), err
}

// ownFindings returns the faults and warnings that this member knows without asking another one.
func (m *Monitor) ownFindings(s *node.Status, info map[string]string) []*health.Finding {
	id := s.Identity.Index
	self := &health.Member{
		ID: int(id), Name: "this member", Address: m.router.Addr(), Dir: m.node.Options().Dir, State: health.Waiting,
		Joining: s.Membership.Joining.Has(id), Leaving: s.Membership.Leaving.Has(id), Facts: health.ReadInfo(info),
	}
	if s.HasLeader && s.Leader == id {
		self.State = health.Leader
	} else if s.Ready {
		self.State = health.Follower
	}
	return slices.DeleteFunc(health.JudgeAlone(self), func(f *health.Finding) bool { return f.Severity < health.Warning })
}

// findings exports each kind among some findings once.
func (e exporter) findings(all []*health.Finding) {
	severities := make(map[string]health.Severity)
	for _, f := range all {
		severities[f.Name] = f.Severity
	}
	for kind, severity := range severities {
		e.labels = prometheus.Labels{"kind": kind, "class": severity.String()}
		e.gauge("finding", "1 for each kind of fault or warning that diskvctl status would take from this member alone.", 1)
	}
}
