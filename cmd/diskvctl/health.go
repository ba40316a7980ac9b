package main

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/health"
)

// name returns the name of the group for messages.
func (g *groupStatus) name() string {
	if g.Standing == "shardmasters" {
		return "shardmasters"
	}
	return fmt.Sprint("group ", g.Group)
}

// counts reports whether the member is one of the voters.
func (m *memberStatus) counts() bool { return m.State != placeJoining && m.State != placeLeaving }

// shownFinding is a [health.Finding] in the JSON output of status.
type shownFinding struct {
	Kind     string `json:"kind"`
	Severity string `json:"severity"` // fault, warning or note
	Text     string `json:"text"`
	Remedy   string `json:"remedy,omitempty"`
}

// assess takes the verdict, the next step and the concerns of each member from the judge.
func (s *clusterStatus) assess() {
	findings := slices.DeleteFunc(health.Judge(s.observed()), func(f *health.Finding) bool { return f.Severity == health.Advice })
	s.Healthy = len(findings) == 0 || findings[0].Severity < health.Fault
	if s.Healthy { // a warning about the past must not hide the step that is due now
		slices.SortStableFunc(findings, func(a, b *health.Finding) int { return cmp.Compare(b.Condition, a.Condition) })
	}
	s.Next = "nothing to do"
	if len(findings) > 0 {
		s.Next = findings[0].String()
	}
	s.Findings = []shownFinding{}
	for _, f := range findings {
		s.Findings = append(s.Findings, shownFinding{f.Name, f.Severity.String(), f.Problem(), f.Remedy()})
	}
	for _, g := range s.Groups {
		for i := range g.Members {
			g.Members[i].Concerns = remarksOn(g.Members[i].Address, findings)
		}
	}
}

func remarksOn(address string, findings []*health.Finding) (remarks []string) {
	for _, f := range findings {
		if slices.ContainsFunc(f.Members, func(m *health.Member) bool { return m.Address == address }) {
			remarks = append(remarks, f.Remark)
		}
	}
	return remarks
}

// observed describes the cluster to the judge.
func (s *clusterStatus) observed() *health.Cluster {
	c := &health.Cluster{Observer: "this machine"}
	for i := range s.Groups {
		c.Groups = append(c.Groups, s.Groups[i].observed(s.Config))
	}
	if s.Config != nil {
		c.Masters = c.Groups[0]
		c.Config = *s.Config
		c.Empty = len(s.Groups) == 1
	}
	for _, d := range s.Differences {
		c.Differences = append(c.Differences, health.Difference{Kind: d.Kind, Name: d.Name})
	}
	return c
}

func (g *groupStatus) observed(config *uint64) *health.Group {
	out := g.seen
	out.ID, out.Name = uint64(g.Group), g.name()
	out.SetupError = g.setupError
	out.Leaving = g.Standing == "leaving"
	out.Behind = g.Settled != nil && config != nil && *g.Settled < *config
	out.Ahead = g.ahead
	for _, m := range out.Members {
		m.Name = fmt.Sprintf("member %d of %s at %s", m.ID, g.name(), m.Address)
	}
	return out
}
