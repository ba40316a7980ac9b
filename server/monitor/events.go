package monitor

import (
	"cmp"
	"slices"
	"strings"
)

// groupEvent is an event on the page.
type groupEvent struct {
	event
	Group string `json:"group"`
}

// journals has the events of members, by their addresses.
type journals map[string][]event

// addEvents merges the journals of all members. The first observation of an event has its best time. Some events
// have only one observer, so a member that is down keeps its journal from the earlier survey.
func (c *cluster) addEvents(earlier journals) {
	c.journals = make(journals)
	for _, g := range c.Groups {
		var all []event
		for _, m := range g.Members {
			events := earlier[m.Address]
			if m.report != nil {
				events = m.report.Events
			}
			c.journals[m.Address] = events
			all = append(all, events...)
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
