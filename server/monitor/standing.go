package monitor

import (
	"time"

	"diskv/internal/health"
)

// standing returns the part of a report that a survey needs.
func (r *report) standing() *health.Standing {
	s := &health.Standing{Cluster: r.Cluster, Group: r.Group, ID: r.Member, Role: r.Role, Ready: r.Ready, Why: r.Why, Membership: r.Membership}
	if r.Leader != nil {
		s.Leader = *r.Leader
	}
	if own, _ := r.view(r.Member); !r.Ready && (own.Drained || own.Leaving) { // that only keeps clients away
		s.Ready = r.Leader != nil
	}
	for _, m := range r.Members {
		s.Places = append(s.Places, m.place(r.Role == "leader"))
	}
	return s
}

func (m *reportMember) place(byLeader bool) health.Place {
	p := health.Place{
		ID: m.Member, Address: m.Address, Priority: m.Priority, Joining: m.Joining, Leaving: m.Leaving, Drained: m.Drained,
		New: m.New, Lost: m.Role == "recovering", Connected: m.Connected != nil && *m.Connected, Problem: m.Problem,
	}
	if m.DiskLostAt > 0 {
		p.LostAt = time.Unix(m.DiskLostAt, 0)
	}
	if !byLeader {
		return p
	}
	if m.Silence != nil {
		p.Silence = time.Duration(*m.Silence * float64(time.Second))
	}
	p.Unheard = m.Role != "follower"
	if m.Joining || p.Lost { // it has no vote that could show
		p.Unheard = p.Silence > health.MaxSilence
	}
	return p
}
