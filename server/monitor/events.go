package monitor

import (
	"cmp"
	"slices"
	"strings"

	"diskv/internal/anysort"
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
		anysort.Stable(all, func(a, b event) int { return cmp.Compare(a.Time, b.Time) })
		previous := make(map[string]string) // text by topic
		for _, e := range all {
			if previous[e.Topic] != e.Text {
				c.Events = append(c.Events, groupEvent{e, strings.TrimPrefix(g.Name, "the ")})
			}
			previous[e.Topic] = e.Text
		}
	}
	anysort.Stable(c.Events, func(a, b groupEvent) int { return cmp.Compare(a.Time, b.Time) })
	slices.Reverse(c.Events)
	c.Events = c.Events[:min(len(c.Events), eventsKept)]
}
