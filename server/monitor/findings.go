package monitor

import (
	"slices"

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
		seen := g.seen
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

func (r *memberReport) facts() *health.Facts {
	f := health.ReadInfo(r.Info)
	f.Standing = *r.standing()
	return f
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
