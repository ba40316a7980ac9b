package migrate

import (
	"context"
	"fmt"
	"strings"

	"diskv/internal/state/switchover"
)

// Status is the result of every command, also as JSON.
type Status struct {
	Phase     string   `json:"phase"`
	Writes    string   `json:"writes"` // who takes them
	Source    string   `json:"source,omitempty"`
	Sentinels []string `json:"sentinels,omitempty"`
	// Link describes the link of the side that follows, and Problem says why it does not work.
	Link    string `json:"link,omitempty"`
	Problem string `json:"problem,omitempty"`
	// Guarded means that the group refuses the writes that the old primary could not load.
	Guarded bool `json:"keep_way_back,omitempty"`
	// Proxied counts the connections to the source that come through proxies, and Direct lists the others.
	Proxied int      `json:"proxied_connections,omitempty"`
	Direct  []Client `json:"direct_clients,omitempty"`
	Next    string   `json:"next"`
}

var nextSteps = map[switchover.Phase]string{
	switchover.None:      "no move is under way; diskvctl migrate start URL begins one",
	switchover.Following: "run diskvctl migrate switch",
	switchover.Switching: "repeat diskvctl migrate switch",
	switchover.Undoing:   "repeat diskvctl migrate switch, or stay with Redis by diskvctl migrate back",
	switchover.Switched:  "to stay with diskv, stop Redis and run diskvctl migrate finish; to return, run diskvctl migrate back",
	switchover.Returning: "repeat diskvctl migrate back",
	switchover.Restoring: "repeat diskvctl migrate back",
	switchover.Returned:  "give the applications their old addresses, and stop the proxies and diskv; or run diskvctl migrate switch again",
}

// status describes the move, and changes nothing.
func (m *Move) status(ctx context.Context) (Status, error) {
	g := m.group
	if err := m.load(ctx); err != nil {
		return Status{}, err
	}
	own, err := g.info(ctx)
	s := Status{Phase: g.Phase.String(), Writes: "diskv", Source: g.Source, Sentinels: g.Sentinels.List(), Next: nextSteps[g.Phase]}
	if g.Phase != switchover.None && !g.Phase.Unfinished() {
		m.describeClients(ctx, &s)
	}
	switch {
	case g.Phase == switchover.None && own["source_state"] != "":
		s.Writes = own.primary() + ", by REPLICAOF"
	case g.Phase.Follows():
		s.Writes = g.Source
		s.describeFollowing(g.Phase, own)
		if locked := m.stillLocked(ctx); len(locked) > 0 {
			s.report("the switch still blocks failovers at "+strings.Join(locked, ", "), "repeat diskvctl migrate back when these servers answer")
		}
	case g.Phase != switchover.None:
		m.describeOld(ctx, &s, own)
	}
	if g.Phase.Unfinished() {
		s.Writes = "perhaps nobody"
	}
	return s, err
}

func (s *Status) describeFollowing(phase switchover.Phase, own info) {
	s.Link, s.Problem = "diskv is "+own["source_state"], own["source_problem"]
	if lag := own.number("source_lag_bytes"); lag >= 0 {
		s.Link += fmt.Sprintf(", %d bytes behind", lag)
	}
	switch state := own["source_state"]; {
	case phase.Unfinished():
	case state == "stopped":
		s.Next = "fix the problem, and repeat diskvctl migrate start URL"
	case phase == switchover.Returned:
	case state != "streaming":
		s.Next = "wait for the link: diskvctl migrate start shows its progress, and can name another server"
	case s.Proxied > 0 && len(s.Direct) == 0:
	case len(s.Sentinels) > 0:
		s.Next = "give each application a diskvd proxy or the Sentinel addresses of diskv, and then " + s.Next
	default:
		s.Next = "give each application a diskvd proxy, and then " + s.Next
	}
}

func (m *Move) describeOld(ctx context.Context, s *Status, own info) {
	g := m.group
	s.Guarded = g.Guarded
	i, err := m.inspect(ctx, g.Source)
	switch {
	case err != nil:
		s.Problem = "the way back is not open: " + err.Error()
	case g.Phase.Unfinished():
	case !g.leads(i):
		s.Problem, s.Next = fmt.Sprintf("%s %v", g.Source, errDiverged), "stop it, or repeat diskvctl migrate switch"
	case i["master_link_status"] != "up":
		s.Problem, s.Next = fmt.Sprintf("%s has no link to %s", g.Source, i.primary()), "see its log; diskvctl migrate switch gives it another member"
		if reason := g.refusal(ctx); reason != "" {
			s.Problem = fmt.Sprintf("the way back is closed: %s", reason)
			s.Next = fmt.Sprintf("fix that or delete that data, and %s follows again; or stay with diskv by diskvctl migrate finish", g.Source)
		}
	default:
		s.Link = fmt.Sprintf("%s follows %s, %d bytes behind", g.Source, i.primary(), max(own.end().Offset-i.end().Offset, 0))
		if len(s.Direct) > 0 {
			s.Next = "Redis refuses the writes of its direct clients, so give them a diskvd proxy now, or " + strings.Join(g.members, ", ") + "; " + s.Next
		}
	}
	if g.Phase.Unfinished() {
		return
	}
	if err == nil {
		s.report(m.misfit(ctx, i))
	}
	s.report(m.rival(ctx, i))
}

// misfit describes a setting of the group that does not suit the old primary, with the next step. Both are empty without one.
func (m *Move) misfit(ctx context.Context, old info) (problem, next string) {
	g := m.group
	setting, _ := g.ask(ctx, "CONFIG", "GET", dialectSetting) // empty after an error
	present := fieldsOf(setting)[dialectSetting]
	if needed, err := old.dialect(); err == nil && present != "" && present != needed.String() {
		return fmt.Sprintf("%s is %s, but %s needs %v", dialectSetting, present, g.Source, needed), "repeat diskvctl migrate switch"
	}
	s, err := m.out.dial(ctx, g.Source, g.notes.Login)
	if err != nil {
		return "", ""
	}
	defer s.close()
	problem, next, _ = m.surplusDatabases(ctx, s) // a loading server may refuse CONFIG
	return problem, next
}

// report puts a problem before the others, unless it is empty.
func (s *Status) report(problem, next string) {
	if problem != "" {
		s.Problem = strings.TrimSuffix(problem+"; "+s.Problem, "; ")
		s.Next = next
	}
}
