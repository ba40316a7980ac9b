package monitor

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/health"
	"diskv/replica"
	"diskv/server/node"
)

// outlook describes the failures that the group can still survive, as far as a member
// knows.
type outlook struct {
	// State is one of the states below.
	State string `json:"state"`
	// CanLose is the number of further members that may fail before the group stops;
	// null if unknown.
	CanLose *int   `json:"can_lose"`
	Text    string `json:"text"` // the same in words
}

// The states of a group.
const (
	groupSafe    = "safe"    // the group survives the failure of a member
	groupAtRisk  = "at-risk" // the group serves, but stops after the next failure
	groupStopped = "stopped" // the group does not serve
	groupUnknown = "unknown" // only the leader knows
)

// outlookOf derives the outlook from a member's status. leader is the address of the
// leader.
func outlookOf(s *node.Status, leader string) outlook {
	voters, leads := s.Membership.Voters, s.Members != nil
	size, needed := voters.Size(), voters.Quorum()
	switch {
	case s.Role == "forming":
		return outlook{State: groupStopped, Text: "The group is not serving yet. " + sentence(s.Why)}
	case !s.HasLeader:
		return outlook{State: groupStopped, Text: "The group cannot serve requests. " + sentence(s.Why)}
	case !leads:
		return outlook{State: groupUnknown, Text: fmt.Sprintf("Member %d leads, at %s. The status page shows the health of the group.", s.Leader, leader)}
	case size == 1 && s.DiskError != nil:
		return outlook{State: groupStopped, CanLose: new(int), Text: "Writes fail. " + sentence(s.Why)}
	case size == 1:
		return outlook{State: groupAtRisk, CanLose: new(int), Text: "A single node has no failover, and its disk holds the only copy."}
	}
	voting, intact := 0, 0
	var others []string
	for id := range voters.All() {
		switch d, m := s.Disks[id], s.Members[id]; {
		case !d.Votes:
			others = append(others, absence(int(id), d))
		case m.Stalled:
			others = append(others, fmt.Sprintf("The disk of member %d takes no writes.", id))
		case m.Sending > 0:
			others = append(others, fmt.Sprintf("Member %d copies a snapshot.", id))
		case m.Behind:
			others = append(others, fmt.Sprintf("Member %d is more than 10 seconds behind, or gets no writes for its low disk.", id))
		case m.Damaged:
			others = append(others, fmt.Sprintf("Member %d has damaged data.", id))
			voting++
		default:
			voting++
			intact++
		}
	}
	for id := range s.Membership.Joining.All() {
		others = append(others, fmt.Sprintf("Member %d joins, and does not count yet.", id))
	}
	canLose := health.Spare(voting, intact, needed)
	o := outlook{State: groupSafe, CanLose: &canLose}
	o.Text = fmt.Sprintf("%d of %d members vote, and %d are needed. ", voting, size, needed)
	switch {
	case voting < needed:
		o.State = groupStopped
		o.Text += "Writes fail until a majority is reachable. "
	case canLose == 0:
		o.State = groupAtRisk
		o.Text += "One more failure stops the group. "
	case canLose == 1:
		o.Text += "The group survives the loss of one member. "
	default:
		o.Text += fmt.Sprintf("The group survives the loss of %d members. ", canLose)
	}
	o.Text = strings.TrimSpace(o.Text + strings.Join(others, " "))
	return o
}

// absence explains why a member does not vote.
func absence(member int, d replica.DiskStatus) string {
	switch {
	case d.Lost:
		return fmt.Sprintf("Member %d is recovering from a disk loss and does not vote yet.", member)
	case !d.Heard:
		return fmt.Sprintf("Member %d has been unreachable since this member started.", member)
	default:
		return fmt.Sprintf("Member %d has been unreachable for %v.", member, d.Silence.Round(time.Second))
	}
}

// sentence turns a text into a full sentence.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.TrimSuffix(capital(text), ".") + "."
}

func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
