package monitor

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"
)

// charts has the points of one period.
type charts struct {
	all []point // of the whole cluster
	// members are those of the own group. The lines of all groups could not be told apart.
	members []memberChart
}

type memberChart struct {
	Member int     `json:"member"`
	Points []point `json:"points"`
}

// gatherCharts returns the points of all members that answer, and the earlier ones of the others.
func (m *Monitor) gatherCharts(period int) (charts, error) {
	p := periods[period]
	return m.charts[period].get(reportLifetime*time.Duration(min(p.step, 20)), func(earlier charts) (charts, error) {
		c, err := m.gather()
		if err != nil {
			return charts{}, err
		}
		var others []string
		for _, g := range c.Groups {
			for member := range g.answering {
				if member.Address != c.Self {
					others = append(others, member.Address)
				}
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), gatherTimeout)
		defer cancel()
		var mu sync.Mutex
		byAddress := map[string][]point{c.Self: m.trends.points(period)}
		m.router.Reports(ctx, others, p.name, func(address string, text []byte, err error) {
			var points []point
			if err == nil && json.Unmarshal(text, &points) == nil {
				mu.Lock()
				defer mu.Unlock()
				byAddress[address] = points
			}
		})
		return c.chart(p, time.Now(), byAddress, earlier), nil
	})
}

// chart combines the points of the members at some addresses with earlier charts.
func (c *cluster) chart(p period, now time.Time, byAddress map[string][]point, earlier charts) (next charts) {
	all, keys := newChart(p, now), newChart(p, now)
	for _, g := range c.Groups {
		highest := newChart(p, now)
		for _, m := range g.Members {
			all.add(byAddress[m.Address])
			highest.keep(byAddress[m.Address])
			if !g.own {
				continue
			}
			one := newChart(p, now)
			one.add(byAddress[m.Address])
			if i := slices.IndexFunc(earlier.members, func(e memberChart) bool { return e.Member == m.Index }); i >= 0 {
				one.keep(earlier.members[i].Points)
			}
			next.members = append(next.members, memberChart{m.Index, one.points()})
		}
		keys.merge(highest.points(), [columns]bool{columnKeys: true}) // the members of a group have the same keys
	}
	all.keep(keys.points())
	all.keep(earlier.all)
	next.all = all.points()
	return next
}
