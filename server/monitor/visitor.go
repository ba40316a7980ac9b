package monitor

import (
	"cmp"
	"slices"

	"diskv/internal/state/top"
)

// rights name the private data that a visitor may see. They hold only for the group of the
// serving member, because each group has its own users.
type rights struct {
	Arguments bool `json:"arguments"` // and the clients of slow commands
	Clients   bool `json:"clients"`
	Keys      bool `json:"keys"` // names of the largest ones
}

// shownCluster is the content of /cluster.json. Like /charts.json, it serves only the page, and may change in any release.
type shownCluster struct {
	*cluster
	Rights   rights         `json:"rights"`
	Slow     []shownCommand `json:"slow"`
	Programs []program      `json:"programs"`
	Largest  *shownKeys     `json:"largest"`           // of the serving member; null on a shardmaster
	Top      *top.Report    `json:"top"`               // likewise
	Indexes  []shownIndex   `json:"indexes,omitempty"` // of the serving member
	Selected string         `json:"selected"`          // address of the member with the Details
	Details  *report        `json:"details"`           // null: no answer
}

type shownCommand struct {
	reportSlow
	Member string `json:"member"`
}

// shownTo returns the cluster for one visitor. Arguments and identities of clients reach
// HTTP only through this function.
func (c *cluster) shownTo(rights rights, selected string) *shownCluster {
	judged := *c
	judged.Findings = c.findingsFor(rights)
	out := &shownCluster{cluster: &judged, Rights: rights, Selected: cmp.Or(selected, c.Self)}
	programs := make(map[Origin]Usage)
	for _, g := range c.Groups {
		for m := range g.answering {
			if m.Address == out.Selected {
				out.Details = &m.report.report
			}
			for _, s := range m.report.Slow {
				if !rights.Arguments || !g.own {
					s.Arguments, s.Client = "", ""
				}
				out.Slow = append(out.Slow, shownCommand{s, m.Name})
			}
			if rights.Clients && g.own {
				for _, p := range m.report.Programs {
					programs[p.Origin] = programs[p.Origin].plus(p.Usage)
				}
			}
		}
	}
	slices.SortStableFunc(out.Slow, func(a, b shownCommand) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(b.Seconds, a.Seconds))
	})
	out.Slow, out.Programs = firstRows(out.Slow), largest(programs)
	return out
}
