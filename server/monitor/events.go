package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// groupEvent is an event on the page.
type groupEvent struct {
	event
	Group string `json:"group"`
}

// addEvents merges the journals of all members. The first observation of an event has its best time.
func (c *cluster) addEvents() {
	for _, g := range c.Groups {
		var all []event
		for m := range g.answering {
			all = append(all, m.report.Events...)
		}
		slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.Time, b.Time) })
		previous := make(map[string]string) // text by topic
		for _, e := range all {
			if previous[e.Topic] != e.Text {
				c.Events = append(c.Events, groupEvent{e, strings.TrimPrefix(g.Name, "the ")})
			}
			previous[e.Topic] = e.Text
		}
	}
	slices.SortStableFunc(c.Events, func(a, b groupEvent) int { return cmp.Compare(a.Time, b.Time) })
	slices.Reverse(c.Events)
	c.Events = c.Events[:min(len(c.Events), eventsKept)]
}

// examineLosses reminds of a disk that was lost within the last day. The group is whole again, so
// the headline stays.
func (c *cluster) examineLosses(g *group) {
	for _, m := range g.Members {
		var at int64
		for seen := range g.viewsOf(m) {
			at = max(at, seen.DiskLostAt)
		}
		if at > 0 && m.Votes {
			c.find(g, healthy, fmt.Sprintf("%s lost its disk on %s, and has recovered", m.Name, date(at)),
				"Find the cause in its log, and check the disk or the volume at "+m.Address+".")
		}
	}
}
