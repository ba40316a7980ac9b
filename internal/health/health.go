// Package health judges a cluster. It takes facts, and returns findings with their next steps.
//
// Operators see health in four places: the status page, diskvctl status, diskvctl doctor and the alerts. With
// rules of its own, each would pass faults that another one knows, and diskvctl status is the gate of every
// upgrade step. So these observers only collect facts and show findings, and all rules and limits are here.
//
// An observer finds the members with a [Survey], and describes whom it can reach as a [Cluster]. [Group.Assess] decides their states. What a member says about itself always comes from its
// INFO, through [ReadInfo]. So a new rule needs a field there, a [Kind] and a few lines, and all four show it.
package health

import (
	"cmp"
	"slices"
	"strings"
)

// Severity says who has to react to a finding.
type Severity int

// The severities, the mildest first.
const (
	Note    Severity = iota // a change is under way, or waits for its next step
	Advice                  // a machine is set up badly; only doctor shows it
	Warning                 // needs an operator, but is no reason to stop an upgrade
	Fault                   // the cluster is unhealthy
)

func (s Severity) String() string { return [...]string{"note", "advice", "warning", "fault"}[s] }

// Condition is the effect of a finding on a group, and the headline of the status page.
type Condition int

// The conditions, the best first.
const (
	Healthy Condition = iota
	Unreplicated
	Maintenance // a member is drained
	Changing    // members join or leave
	Migrating
	Following // after REPLICAOF
	Degraded  // needs an operator, but survives a failure
	Deleted   // many keys are gone, and an undo has a deadline
	AtRisk    // the next failure stops a group
	Refusing  // a group refuses growing writes
	Unavailable
)

// MarshalText implements [encoding.TextMarshaler].
func (c Condition) MarshalText() ([]byte, error) {
	return []byte([...]string{"healthy", "unreplicated", "maintenance", "changing", "migrating", "following", "degraded", "mass-deletion", "at-risk", "refusing", "unavailable"}[c]), nil
}

// Finding is a fault or a change, with the next step of the operator.
type Finding struct {
	Kind
	Group   *Group    // nil: the whole cluster
	Members []*Member // the subject, if Text begins with members
	Remark  string    // Text without these members, for the row of each

	Text    string   // a clause in lower case
	Detail  string   // may name keys and the store of the archive, so the status page omits it
	Next    string   // whole sentences; empty if the operator only has to wait
	Command string   // follows Next
	Steps   []string // a longer procedure for the status page, with comments after #
}

// Problem returns the text with its detail.
func (f *Finding) Problem() string {
	if f.Detail == "" {
		return f.Text
	}
	return f.Text + ": " + f.Detail
}

// Remedy returns the next step in one line.
func (f *Finding) Remedy() string {
	return strings.TrimSpace(strings.ReplaceAll(f.Next, "\n", " ") + " " + f.Command)
}

// String returns the problem and the remedy in one line.
func (f *Finding) String() string {
	if f.Next == "" {
		return "wait: " + f.Problem()
	}
	return strings.TrimSuffix(f.Problem(), ".") + ". " + f.Remedy()
}

// Judge returns all findings, the most urgent first.
func Judge(c *Cluster) []*Finding {
	var all []*Finding
	for _, g := range c.Groups {
		j := judge{Group: g}
		j.crowds()
		j.ownFacts()
		if g.Serving {
			j.votes()
			j.changes()
			j.losses()
			j.sharedArchive()
			j.sharedOptions()
			j.oldPrimary()
		} else {
			j.outage()
		}
		j.placeInCluster(c)
		all = append(all, j.found...)
	}
	return byUrgency(append(all, c.findings()...))
}

// JudgeAlone returns the findings that need the facts of only one member. Its metrics have them.
func JudgeAlone(m *Member) []*Finding {
	j := judge{Group: &Group{Name: "the group", Serving: true, Members: []*Member{m}}}
	if m.State == Leader {
		j.Leader = m
	}
	j.crowds()
	j.ownFacts()
	return byUrgency(j.found)
}

func byUrgency(all []*Finding) []*Finding {
	slices.SortStableFunc(all, func(a, b *Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(b.Condition, a.Condition))
	})
	return all
}

// judge collects the findings of one group.
type judge struct {
	*Group
	found []*Finding
}

// ownFacts applies the rules that do not depend on who else answers.
func (j *judge) ownFacts() {
	newest := j.newest()
	if newest == nil {
		return
	}
	j.permits()
	for m := range j.answering {
		j.progress(m)
		j.laggards(m)
		j.files(m)
		j.values(m)
		j.agreement(m)
		j.disk(m)
		j.memoryOf(m, newest)
		j.clients(m)
		j.archive(m)
		j.droppedLibraries(m)
	}
	j.deletions()
	j.shards()
	j.lowDisks()
	j.certificates()
	j.passwordFiles()
	j.memory(newest)
	j.wayBack()
	j.replicas()
	j.source(newest)
}

// find adds a finding about the group. The caller may complete it.
//
//go:noinline
func (j *judge) find(kind Kind, text, next string) *Finding {
	f := &Finding{Kind: kind, Group: j.Group, Text: text, Next: next}
	j.found = append(j.found, f)
	return f
}

// findAt adds a finding about one member.
//
//go:noinline
func (j *judge) findAt(m *Member, kind Kind, does, next string) *Finding {
	return j.findAtAll([]*Member{m}, kind, does, does, next)
}

// findAtAll adds one finding about some members. does is for one member, and do for several.
func (j *judge) findAtAll(members []*Member, kind Kind, does, do, next string) *Finding {
	f := j.find(kind, j.subject(members, does, do), next)
	f.Members = members
	f.Remark = does
	return f
}
