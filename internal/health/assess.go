package health

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Viewpoint says where an observer stands. They differ only about a member that gives no answer.
type Viewpoint bool

const (
	// Outside is that of diskvctl. It is the gate of each upgrade step, so it counts no member that it cannot reach.
	Outside Viewpoint = false
	// Inside is that of a member. The way from there may fail alone, so it takes the word of the leader.
	Inside Viewpoint = true
)

// Assess finds the leader, the state of each member, and whether the group serves. Each member must have its place, and either its facts
// or the cause of their absence.
func (g *Group) Assess(from Viewpoint) {
	g.Leader = g.findLeader(from)
	var voting []*Facts
	onlyVoting := 0
	for _, m := range g.Members {
		g.complete(m)
		m.State = g.stateOf(m, from)
		m.Votes = g.votes(m)
		g.explainState(m)
		if m.Votes {
			voting = append(voting, m.Facts)
		} else if m.counts() && g.hears(m) && VotesWithoutState(m.ID, m.Facts, g.leaderFacts()) {
			onlyVoting++
		}
	}
	g.Serving = g.Leader != nil && len(voting) > 0 && len(voting)+onlyVoting >= g.Majority()
	g.CanLose = 0
	if g.Serving {
		g.CanLose = CanLose(voting, g.Majority())
	}
}

// Majority returns the number of voters that the group needs.
func (g *Group) Majority() int { return len(g.those((*Member).counts))/2 + 1 }

// findLeader returns the leader with the most followers, or nil. A deposed one may still claim the role.
func (g *Group) findLeader(from Viewpoint) (leader *Member) {
	most := 0
	for _, m := range g.Members {
		support := len(g.having(func(f *Facts) bool { return f.HasLeader && f.Standing.Leader == m.ID }))
		switch {
		case m.Facts == nil && from == Outside && !m.crowded(), m.Facts != nil && m.Facts.Standing.Role != roleLeader:
			continue
		case m.Facts != nil:
			support = max(support, 1)
		}
		if support > most {
			leader, most = m, support
		}
	}
	return leader
}

// leaderFacts returns what the leader says, or nil.
func (g *Group) leaderFacts() *Facts {
	if g.Leader == nil {
		return nil
	}
	return g.Leader.Facts
}

// complete adds what the others know of a member. It cannot know of its own lost disk.
func (g *Group) complete(m *Member) {
	m.New = g.leaderFacts().place(m.ID).New
	for witness := range g.answering {
		if at := witness.Facts.place(m.ID).LostAt; at.After(m.LostAt) {
			m.LostAt = at
		}
	}
}

// hears reports whether the leader hears a member. Without the leader's answer, the others must tell.
func (g *Group) hears(m *Member) bool {
	switch {
	case g.Leader == nil:
		return false
	case m == g.Leader:
		return true
	case g.Leader.Facts != nil:
		return !g.Leader.Facts.place(m.ID).Unheard
	case m.Facts == nil:
		return m.crowded() && g.reaches(m)
	}
	return m.Facts.HasLeader && m.Facts.Standing.Leader == g.Leader.ID
}

// reaches reports whether a ready member has a connection to this one.
func (g *Group) reaches(m *Member) bool {
	return len(g.having(func(f *Facts) bool { return f.Standing.Ready && f.place(m.ID).Connected })) > 0
}

// stateOf is the only place that decides the state of a member.
func (g *Group) stateOf(m *Member, from Viewpoint) State {
	stall := Stall(m.ID, m.Facts, g.leaderFacts())
	switch {
	case m.crowded():
		return Crowded
	case m.Facts == nil && from == Outside && !m.loads():
		return g.absence(m)
	case stall == Hung && m.counts():
		return Hung
	case m == g.Leader && m.ready():
		return Leader
	case m == g.Leader:
		return CutOff
	case m.Leaving:
		return Leaving
	case m.Joining:
		return g.stateOfJoining(m)
	}
	if state := g.emptiness(m); state != "" {
		return state
	}
	switch heard := g.hears(m); {
	case heard && m.Facts.LacksValue():
		return Behind
	case heard && m.ready() && stall != "":
		return stall
	case heard && m.ready():
		return Follower
	case m.Facts == nil:
		return Down
	case g.Leader == nil:
		return Waiting
	}
	return CutOff
}

// absence returns the state of a member that gives diskvctl no answer. It is hidden if a ready member is connected to it, which is the view
// through a tunnel. Beside a reachable majority, a silent member has more likely just failed.
func (g *Group) absence(m *Member) State {
	ready := g.those(func(o *Member) bool { return o.counts() && o.Facts != nil && o.Facts.Standing.Ready })
	unreached := m.Refusal == "" && m.CertificateFault == "" && len(ready) < g.Majority()
	if (unreached || m.Foreign) && g.reaches(m) {
		return Hidden
	}
	return Down
}

func (g *Group) stateOfJoining(m *Member) State {
	switch {
	case m.Facts == nil && !m.loads():
		return Down
	case g.leaderFacts() != nil && !g.hears(m):
		return CutOff
	}
	return Joining
}

// emptiness returns the state of a voter without the data of its group, or nothing.
func (g *Group) emptiness(m *Member) State {
	if m.Facts == nil && !m.loads() {
		return ""
	}
	role := roleRecovering // it refuses every login meanwhile
	if m.Facts != nil {
		role = m.Facts.Standing.Role
	}
	formed := g.newest()
	knownAsLost := formed != nil && formed.Standing.Role != roleForming && formed.place(m.ID).Lost
	switch {
	case m.New:
		return New
	case role == roleRecovering, role == roleForming && knownAsLost:
		return Lost
	case role == roleForming:
		return Forming
	}
	return ""
}

// votes reports whether a member counts toward a majority now.
func (g *Group) votes(m *Member) bool {
	switch m.State {
	case Leader:
		return m.counts() && !m.Facts.LacksValue()
	case Follower, Waiting:
		return true
	case Crowded:
		return m.counts() && g.hears(m) && Stall(m.ID, nil, g.leaderFacts()) == ""
	default:
		return false
	}
}

// explainState fills in why a member is not ready, or else the progress of its copy.
func (g *Group) explainState(m *Member) {
	seen := g.leaderFacts().place(m.ID)
	switch {
	case m.Facts == nil:
	case m.State == Hung, m.State == Behind && m.ready():
		m.Why = "" // its finding is the better description
	case !m.ready():
		m.Why = m.Facts.Standing.Why
	case seen.Unheard && m != g.Leader && seen.Silence > 0:
		m.Why = fmt.Sprintf("the leader, member %d, has not heard from it for %v", g.Leader.ID, seen.Silence.Round(time.Second))
		if problem := m.Facts.place(g.Leader.ID).Problem; problem != "" {
			m.Why += ": " + problem
		}
	}
	copies := slices.Contains([]State{Joining, New, Lost}, m.State) || m.State == Behind && m.ready()
	if copies && seen.Progress != "" {
		m.Progress = seen.Progress
		m.Why = ""
	}
}

// ready reports whether a member does not say otherwise.
func (m *Member) ready() bool { return m.Facts == nil || m.Facts.Standing.Ready }

// loads reports whether a member refuses the observer's login, because it has yet to copy the users of its group.
func (m *Member) loads() bool {
	return strings.Contains(m.Refusal, "LOADING this member lost its disk") || m.Joining && strings.Contains(m.Refusal, "LOADING")
}

// NoConnections is the refusal of a member that has no connection left.
const NoConnections = "max number of clients reached"

func (m *Member) crowded() bool { return strings.Contains(m.Refusal, NoConnections) }

// FreeConnections is the next step for such a member.
const FreeConnections = "Shrink the pools of the program that has them. ss -tn on that machine shows its hosts, and in a group with a cluster secret, " +
	"CLIENT LIST and CLIENT KILL at another member reach its connections. " +
	"Or restart the member with a higher --max-clients, or with more --max-memory if its log asks for that."

// crowds explains the members that refuse new connections. Their group may serve all the same.
func (j *judge) crowds() {
	if crowded := j.those(func(m *Member) bool { return m.State == Crowded || m.Facts != nil && m.Facts.Clients.Full }); len(crowded) > 0 {
		const because = " new connections, because clients have taken all"
		j.findAtAll(crowded, connectionsFull.worseIf(j.CanLose == 0 && len(j.Members) > 1, AtRisk), "refuses"+because, "refuse"+because, FreeConnections)
	}
}
