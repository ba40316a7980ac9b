package main

import (
	"fmt"
	"slices"
	"strings"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/paxos"
)

// memberList is the reply to DISKV.MEMBERS LIST, and the JSON output of member list.
type memberList struct {
	Group   uint64         `json:"group"`
	Changes uint64         `json:"changes"`
	Leader  *int           `json:"leader"` // nil: no leader has answered
	Slot    uint64         `json:"slot"`
	Members []listedMember `json:"members"`
}

type listedMember struct {
	ID       int    `json:"id"`
	Address  string `json:"address"`
	State    string `json:"state"`
	Priority int    `json:"priority"`
	Drained  bool   `json:"drained"`

	// Only a leader knows these.
	Health        string `json:"health,omitempty"`
	Slot          uint64 `json:"slot"`
	SnapshotBytes int64  `json:"snapshot_bytes,omitempty"`
	SnapshotSent  int64  `json:"snapshot_sent,omitempty"`
	Problem       string `json:"problem,omitempty"`
}

// Values of Health.
const (
	healthCurrent = "current"
	healthBehind  = "behind"
	healthSilent  = "silent"
)

// fieldsOf returns the values in an array of names and values.
func fieldsOf(v client.Value) map[string]client.Value {
	fields := make(map[string]client.Value)
	for i := 0; i+1 < len(v.Elems); i += 2 {
		fields[string(v.Elems[i].Str)] = v.Elems[i+1]
	}
	return fields
}

func readMemberList(v client.Value) memberList {
	f := fieldsOf(v)
	l := memberList{Group: uint64(f["group"].Int), Changes: uint64(f["number"].Int), Slot: uint64(f["slot"].Int)}
	if leader := int(f["leader"].Int); leader >= 0 {
		l.Leader = &leader
	}
	for _, e := range f["members"].Elems {
		f := fieldsOf(e)
		l.Members = append(l.Members, listedMember{
			ID: int(f["id"].Int), Address: string(f["address"].Str), State: string(f["state"].Str), Priority: int(f["priority"].Int), Drained: f["drained"].Int != 0,
			Health: string(f["health"].Str), Slot: uint64(f["slot"].Int), SnapshotBytes: f["snapshot_bytes"].Int, SnapshotSent: f["snapshot_sent"].Int,
			Problem: string(f["problem"].Str),
		})
	}
	return l
}

func (l *memberList) member(id int) (m listedMember, ok bool) {
	i := slices.IndexFunc(l.Members, func(m listedMember) bool { return m.ID == id })
	if i < 0 {
		return listedMember{ID: id}, false
	}
	return l.Members[i], true
}

// require returns an error unless the group has a member.
func (l *memberList) require(id int) error {
	if _, ok := l.member(id); ok {
		return nil
	}
	var ids []string
	for _, m := range l.Members {
		ids = append(ids, fmt.Sprint(m.ID))
	}
	return cli.ExitError{Status: exitNotFound, Err: fmt.Errorf("%s has no member %d, only %s: see diskvctl member list", l.name(), id, strings.Join(ids, ", "))}
}

func (l *memberList) name() string {
	if l.Group == 0 {
		return "the group of the shardmasters"
	}
	return fmt.Sprint("group ", l.Group)
}

func (l *memberList) leads(id int) bool { return l.Leader != nil && *l.Leader == id }

// summary states the number of voters, and the failures that the group survives now.
func (l *memberList) summary() string {
	voters, usable := 0, 0
	for _, m := range l.Members {
		if m.State == placeVoter {
			voters++
			if m.Health == healthCurrent {
				usable++
			}
		}
	}
	text := fmt.Sprintf("%s has %s", l.name(), cli.Count(voters, "voter"))
	switch spare := usable - paxos.Quorum(voters); {
	case l.Leader == nil:
		return text + " and no leader that answers, so this list may be out of date"
	case spare <= 0:
		return text + ", and survives no failure"
	default:
		return text + ", and survives " + cli.Count(spare, "failure")
	}
}

// leaderlessAdvice returns the next step after a command for a member that has found no leader. flag chooses the group.
func (l *memberList) leaderlessAdvice(command string, id int, flag string) string {
	voters := slices.DeleteFunc(slices.Clone(l.Members), func(m listedMember) bool { return m.State != placeVoter })
	if len(voters) == 2 && (command == "remove" || command == "replace") {
		return fmt.Sprintf("if member %d is gone for good, diskvctl member remove --force %d%s goes on without it", id, id, flag)
	}
	return "see diskvctl status"
}

// progress describes how far a member has caught up.
func (l *memberList) progress(m *listedMember) string {
	switch {
	case m.Health == "":
		return "unknown"
	case m.Health == healthCurrent:
		return "up to date"
	case m.Health == healthSilent:
		cause := strings.TrimPrefix(m.Problem, "dial tcp "+m.Address+": connect: ") // the row has the address
		return strings.TrimSuffix("does not answer: "+cause, ": ")
	case m.SnapshotBytes > 0:
		const step = 5 // percent between two lines of progress
		return fmt.Sprintf("has %d%% of a snapshot of %s", m.SnapshotSent*100/m.SnapshotBytes/step*step, bytesize.Format(m.SnapshotBytes))
	}
	return fmt.Sprintf("catches up: slot %d of %d", m.Slot, max(l.Slot, m.Slot))
}

// indispensable returns the reason why the group would stop without a member, or "".
func (l *memberList) indispensable(id int) string {
	voters, others := 0, 0
	for _, m := range l.Members {
		if m.State == placeVoter {
			voters++
			if m.ID != id && m.Health == healthCurrent {
				others++
			}
		}
	}
	if others >= paxos.Quorum(voters) {
		return ""
	}
	return fmt.Sprintf("the group needs %d voters, and only %d of the others are up to date", paxos.Quorum(voters), others)
}

// awaited describes the progress of a member that does not count yet, and is empty otherwise.
func (l *memberList) awaited(id int) string {
	switch m, ok := l.member(id); {
	case !ok || m.State == placeVoter && m.Health == healthCurrent:
		return ""
	case m.Health == healthCurrent:
		return "has caught up, and counts with the next change"
	case m.Health == healthSilent:
		return "is not running yet, or the leader cannot reach it"
	default:
		return l.progress(&m)
	}
}

func (g *chosenGroup) printList() error {
	return g.Result(g.list, func() {
		var rows [][]string
		for _, m := range g.list.Members {
			role := m.State
			switch {
			case g.list.leads(m.ID):
				role = "leader"
			case role == placeVoter && g.list.Leader != nil:
				role = "follower"
			}
			if m.Drained {
				role += ", drained"
			}
			rows = append(rows, []string{fmt.Sprint("  ", m.ID), m.Address, role, fmt.Sprint(m.Priority), g.list.progress(&m)})
		}
		g.Printf("%s\n", g.list.summary())
		g.Table([]string{"  MEMBER", "ADDRESS", "ROLE", "PRIORITY", "STATE"}, rows)
	})
}
