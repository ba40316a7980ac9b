package monitor

import (
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"diskv/internal/sys/host"
	"diskv/server/node"
)

// period is a time range of the charts. Its numbers are seconds.
type period struct {
	name         string
	length, step int64
}

var periods = [...]period{{"5m", 300, 1}, {"1h", 3600, 10}, {"6h", 6 * 3600, 60}, {"24h", 24 * 3600, 300}}

func periodNamed(name string) (int, error) {
	i := slices.IndexFunc(periods[:], func(p period) bool { return p.name == name })
	if i < 0 {
		return 0, errors.New("the period must be 5m, 1h, 6h or 24h")
	}
	return i, nil
}

// end returns the newest time for which all members should have a point.
func (p period) end(now time.Time) int64 { return (now.Unix() - 1) / p.step * p.step }

// point summarises one step of a period. Zero in a column of durations means no data.
type point [columns]float64

// The columns of a point. New ones go to the end, which members of older releases ignore or leave zero.
const (
	columnTime = iota // end of the step, in s since the Unix epoch

	columnReads // a second
	columnWrites
	columnErrors
	columnConnections
	columnData       // bytes
	columnCommandP50 // us
	columnCommandP99
	columnCommitP50
	columnCommitP99
	columnSyncP50
	columnSyncP99
	columnLag    // highest of the step
	columnAbsent // members of the group that do not vote; highest of the step
	columnHits   // a second
	columnMisses
	columnEvictions
	columnCores    // processor time, in s a second
	columnResident // bytes
	columnKeys     // a cluster has the sum of its groups

	columns
)

// summed marks the columns in which a cluster has the sum of its members. In the others it has the
// value of its worst member.
var summed = [columns]bool{
	columnReads: true, columnWrites: true, columnErrors: true, columnConnections: true,
	columnHits: true, columnMisses: true, columnEvictions: true,
}

var columnNames = [columns]string{
	"time", "reads", "writes", "errors", "connections", "data",
	"command_p50", "command_p99", "commit_p50", "commit_p99", "sync_p50", "sync_p99", "lag", "absent",
	"hits", "misses", "evictions", "cores", "resident", "keys",
}

// trends keeps the points of one member for each period.
type trends struct {
	keyless bool // a shardmaster: its commands are the polls of the groups

	mu sync.Mutex
	of [len(periods)]trend
}

type trend struct {
	last        reading // at the start of the current step
	lag, absent float64 // highest values since then
	points      []point // oldest first
}

// gaugesOf returns a point with the columns that need no earlier reading.
func gaugesOf(s *node.Status, metrics *Metrics) (p point) {
	p[columnConnections] = float64(metrics.Clients.Load())
	p[columnKeys] = float64(s.Keys)
	p[columnData], p[columnResident] = float64(s.Memory), float64(host.Resident())
	for id := range s.Membership.Voters.All() {
		if lag, known := s.LagOf(int(id)); known {
			p[columnLag] = max(p[columnLag], float64(lag))
		}
		if !s.Disks[id].Votes && (s.Members != nil || !s.HasLeader) { // a follower hears only its leader
			p[columnAbsent]++
		}
	}
	return p
}

func (t *trends) begin(r *reading) {
	for i := range t.of {
		t.of[i].last = *r
	}
}

// take adds a point to each period whose step has ended.
func (t *trends) take(r *reading, gauges point) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, period := range periods {
		of := &t.of[i]
		of.lag, of.absent = max(of.lag, gauges[columnLag]), max(of.absent, gauges[columnAbsent])
		step := r.at.Unix() / period.step
		if step == of.last.at.Unix()/period.step {
			continue
		}
		p := gauges
		p[columnTime], p[columnLag], p[columnAbsent] = float64(step*period.step), of.lag, of.absent
		p[columnCores] = math.Round(1000*(r.processor-of.last.processor).Seconds()/r.at.Sub(of.last.at).Seconds()) / 1000
		if !t.keyless {
			p.measure(&of.last, r)
		}
		kept := slices.DeleteFunc(of.points, func(old point) bool {
			age := p[columnTime] - old[columnTime]
			return age <= 0 || age > float64(period.length) // the clock may have gone back
		})
		*of = trend{last: *r, points: append(kept, p)}
	}
}

// measure fills the rates and durations between two readings. A forwarded command counts at
// the member that has executed it.
func (p *point) measure(before, now *reading) {
	s, span := now.since(before), now.at.Sub(before.at).Seconds()
	rate := func(all float64, forwarded uint64) float64 {
		return math.Round(100*max(all-float64(forwarded)/span, 0)) / 100
	}
	p[columnReads] = rate(s.Reads, now.forwardedReads-before.forwardedReads)
	p[columnWrites] = rate(s.Writes, now.forwardedWrites-before.forwardedWrites)
	p[columnErrors] = rate(s.Errors, 0)
	growth := func(from, to int64) float64 { return rate(float64(to-from)/span, 0) }
	p[columnHits], p[columnMisses] = growth(before.hits, now.hits), growth(before.misses, now.misses)
	p[columnEvictions] = growth(before.evicted, now.evicted)
	for column, d := range map[int]*summary{columnCommandP50: s.Commands, columnCommitP50: s.Commit, columnSyncP50: s.Sync} {
		if d != nil {
			p[column], p[column+1] = math.Ceil(d.P50*1e6), math.Ceil(d.P99*1e6)
		}
	}
}

func (t *trends) points(period int) []point {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.of[period].points)
}

// load describes the recent work of a member.
type load struct {
	Rate  float64 `json:"rate"`  // reads and writes in the last second
	Cores float64 `json:"cores"` // processor time in the last second
	// Counts of the last five minutes. Only a leader counts evictions.
	Hits    float64 `json:"hits"`
	Misses  float64 `json:"misses"`
	Evicted float64 `json:"evicted"`
}

func (t *trends) load() (l load) {
	for _, p := range t.points(0) {
		l.Rate, l.Cores = p[columnReads]+p[columnWrites], p[columnCores]
		l.Hits += p[columnHits]
		l.Misses += p[columnMisses]
		l.Evicted += p[columnEvictions]
	}
	return l
}

// chart combines the points of several members.
type chart struct {
	period
	until  int64
	byTime map[int64]point
}

func newChart(p period, now time.Time) *chart { return &chart{p, p.end(now), make(map[int64]point)} }

// add adds the points of one more member.
func (c *chart) add(points []point) { c.merge(points, summed) }

// keep raises the chart to an earlier one. So it keeps the past of a member that has failed since.
func (c *chart) keep(earlier []point) { c.merge(earlier, [columns]bool{}) }

// merge adds the marked columns, and takes the maximum of the others.
func (c *chart) merge(points []point, adds [columns]bool) {
	for _, p := range points {
		at := int64(p[columnTime])
		if at > c.until || at < c.until-c.length {
			continue
		}
		for i, v := range c.byTime[at] {
			if adds[i] {
				p[i] += v
			} else {
				p[i] = max(p[i], v)
			}
		}
		c.byTime[at] = p
	}
}

func (c *chart) points() []point {
	out := make([]point, 0, len(c.byTime))
	for _, at := range slices.Sorted(maps.Keys(c.byTime)) {
		out = append(out, c.byTime[at])
	}
	return out
}
