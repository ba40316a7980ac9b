package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"diskv/internal/health"
	"diskv/paxos"
)

const (
	// reportLifetime bounds the work that any number of visitors cause.
	reportLifetime = 500 * time.Millisecond
	// gatherTimeout limits the wait for all members together.
	gatherTimeout = 5 * time.Second
	// stateTopic asks for a memberReport. The other topics are the names of periods.
	stateTopic = "state"
	// shardmasters is the number of their group.
	shardmasters = 0
)

// probes are the commands that members, proxies and diskvctl top send all the time. They would crowd out those of the application.
var probes = []string{"diskv.report", "diskv.routes", "diskv.relay", "diskv.top"}

// memberReport describes a member to another one. It holds private data; see [cluster.shownTo].
type memberReport struct {
	report
	load
	Usage    Usage        `json:"usage"`
	Programs []program    `json:"programs"`
	Slow     []reportSlow `json:"slow"`
	Events   []event      `json:"events"`
	// Info has the fields of INFO that the judge reads.
	Info map[string]string `json:"info,omitempty"`
	// Culprits has the private fields about the mass deletions in Info.
	Culprits Culprits `json:"culprits,omitempty"`
}

// Report returns the JSON for another member's question: the state, or the points of a period.
// Members of two releases ask each other, so a release only adds fields and columns, and readers
// ignore unknown ones. testdata/report.json shows a state.
func (m *Monitor) Report(topic string) ([]byte, error) {
	if topic != stateTopic {
		i, err := periodNamed(topic)
		if err != nil {
			return nil, err
		}
		return json.Marshal(m.trends.points(i))
	}
	own, err := m.ownReport()
	if err != nil {
		return nil, err
	}
	r := *own
	if r.Config != nil && r.Group != shardmasters { // the traffic would grow with the square of the groups
		r.Config = &reportConfig{Number: r.Config.Number, Settled: r.Config.Settled}
	}
	return json.Marshal(r)
}

func (m *Monitor) ownReport() (*memberReport, error) {
	return m.own.get(reportLifetime/2, func(*memberReport) (*memberReport, error) {
		state, err := m.report(math.MaxInt64)
		if err != nil {
			return nil, err
		}
		r := &memberReport{report: *state, load: m.trends.load(), Events: m.metrics.journal.recent(), Info: state.info, Culprits: state.culprits}
		r.Commands = firstRows(slices.DeleteFunc(r.Commands, func(c reportCommand) bool { return slices.Contains(probes, c.Name) }))
		if r.Group != shardmasters { // their clients are the groups
			r.addClients(m.clients)
			r.addSlow(m.metrics)
		}
		return r, nil
	})
}

func decodeReport(text []byte) (*memberReport, error) {
	r := new(memberReport)
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("malformed report: %w", err)
	}
	var ids paxos.Members
	for _, m := range r.Members {
		if m.Member < ids.Span() || m.Member >= paxos.MaxReplicas {
			return nil, errors.New("malformed report")
		}
		ids = ids.With(paxos.ReplicaID(m.Member))
	}
	if _, listed := r.view(r.Member); !listed {
		return nil, errors.New("malformed report")
	}
	return r, nil
}

// survey holds the answers of the members at one time.
type survey struct {
	own          *memberReport
	shardmasters []string          // they may be incomplete, or in any order
	answers      map[string]answer // by address
	earlier      journals          // of the previous survey
}

// answer has a report, or the reason for its absence.
type answer struct {
	report *memberReport
	err    error
}

// gather returns the state of the cluster. Members send reports only while somebody asks.
func (m *Monitor) gather() (*cluster, error) {
	return m.cluster.get(reportLifetime, func(old *cluster) (*cluster, error) {
		own, err := m.ownReport()
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), gatherTimeout)
		defer cancel()
		s := &survey{own: own, shardmasters: m.router.Shardmasters(), answers: make(map[string]answer)}
		if old != nil {
			s.earlier = old.journals
		}
		for addrs := s.unasked(); len(addrs) > 0; addrs = s.unasked() { // an answer may name further members
			m.router.Reports(ctx, addrs, stateTopic, s.take)
		}
		return s.cluster(), nil
	})
}

func (s *survey) take(addr string, text []byte, err error) {
	a := answer{err: err}
	if err == nil {
		a.report, a.err = decodeReport(text)
	}
	s.answers[addr] = a
}

// unasked returns the known addresses without an answer.
func (s *survey) unasked() (addrs []string) {
	for _, g := range s.groups() {
		for _, m := range g.members {
			if s.answerOf(g.Group, m.ID, m.Address) == (answer{}) {
				addrs = append(addrs, m.Address)
			}
		}
	}
	return addrs
}

// answerOf returns the answer of a member.
func (s *survey) answerOf(group uint64, member int, addr string) answer {
	if group == s.own.Group && member == s.own.Member {
		return answer{report: s.own}
	}
	a := s.answers[addr]
	if r := a.report; r != nil && (r.Group != group || r.Member != member) {
		return answer{err: fmt.Errorf("member %d of group %d has this address", r.Member, r.Group)}
	}
	return a
}

// config returns the newest known config, or nil in a plain group. It prefers that of a
// shardmaster, which also lists the leaving groups.
func (s *survey) config() *reportConfig {
	newest := s.own.Config
	if newest == nil {
		return nil
	}
	for _, addr := range slices.Sorted(maps.Keys(s.answers)) {
		if r := s.answers[addr].report; r != nil && r.Group == shardmasters && r.Config != nil &&
			(r.Config.Number > newest.Number || r.Config.Number == newest.Number && r.Ready) {
			newest = r.Config
		}
	}
	return newest
}

// roster lists the members of a group.
type roster struct {
	reportGroup
	changed bool // the members are not those with which the group formed
	members []health.Place
}

// groups returns all known groups by number.
func (s *survey) groups() (out []roster) {
	all := map[uint64]reportGroup{s.own.Group: {Group: s.own.Group, Addresses: s.own.addresses()}}
	if s.own.Group != shardmasters && len(s.shardmasters) > 0 {
		all[shardmasters] = reportGroup{Addresses: s.shardmasters}
	}
	if c := s.config(); c != nil {
		for _, g := range slices.Concat(s.sources(), c.Groups) {
			// Drained refers to the settled config, which may precede the leave.
			drained := g.Leaving && g.Drained != nil && *g.Drained && g.Settled != nil && *g.Settled >= c.Number
			all[g.Group] = g
			if (drained || g.Forfeited) && g.Group != s.own.Group {
				delete(all, g.Group)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if g := s.rosterOf(all[id]); len(g.members) > 0 {
			out = append(out, g)
		}
	}
	return out
}

// sources returns the groups from which leaders await shards. The config may lack them.
func (s *survey) sources() (out []reportGroup) {
	for _, a := range append(slices.Collect(maps.Values(s.answers)), answer{report: s.own}) {
		if r := a.report; r != nil && r.Role == "leader" && r.Shards != nil {
			for _, move := range r.Shards.Moves {
				if move.Way == "from" {
					out = append(out, reportGroup{Group: move.Group, Addresses: move.Peers, Leaving: true})
				}
			}
		}
	}
	return out
}

// rosterOf surveys one group with the answers so far.
func (s *survey) rosterOf(g reportGroup) roster {
	members := health.Survey{Group: g.Group, Listed: g.Addresses}
	if g.Group == s.own.Group {
		members.Own = s.own.standing()
		members.Cluster = s.own.Cluster
	}
	for _, addr := range slices.Sorted(maps.Keys(s.answers)) {
		if r := s.answers[addr].report; r != nil && (r.Config == nil) == (s.own.Config == nil) {
			members.Take(addr, r.standing())
		}
	}
	return roster{g, members.Changed(), members.Places()}
}

func (r *report) addresses() (addrs []string) {
	for _, m := range r.Members {
		addrs = append(addrs, m.Address)
	}
	return addrs
}

// cause returns the innermost reason of a failed request, such as "connection refused".
func cause(err error) string {
	text := fmt.Sprint(err)
	if i := strings.LastIndex(text, ": "); i >= 0 && !strings.HasPrefix(text, "ERR") {
		text = text[i+2:]
	}
	return shorten(text)
}
