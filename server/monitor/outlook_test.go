package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

func TestOutlook(t *testing.T) {
	voter := replica.DiskStatus{Votes: true, Heard: true}
	down := replica.DiskStatus{Heard: true, Silence: 12300 * time.Millisecond}
	never := replica.DiskStatus{}
	lost := replica.DiskStatus{Heard: true, Lost: true}
	for _, tt := range []struct {
		name    string
		disks   []replica.DiskStatus
		state   string
		canLose int
		text    string
	}{
		{"all of three", []replica.DiskStatus{voter, voter, voter}, groupSafe, 1,
			"3 of 3 members vote, and 2 are needed. The group survives the loss of one member."},
		{"one of three is down", []replica.DiskStatus{voter, down, voter}, groupAtRisk, 0,
			"2 of 3 members vote, and 2 are needed. One more failure stops the group. Member 1 has been unreachable for 12s."},
		{"two of three are down", []replica.DiskStatus{voter, down, never}, groupStopped, 0,
			"1 of 3 members vote, and 2 are needed. Writes fail until a majority is reachable." +
				" Member 1 has been unreachable for 12s. Member 2 has been unreachable since this member started."},
		{"all of five", []replica.DiskStatus{voter, voter, voter, voter, voter}, groupSafe, 2,
			"5 of 5 members vote, and 3 are needed. The group survives the loss of 2 members."},
		{"a disk of five is lost", []replica.DiskStatus{voter, voter, lost, voter, voter}, groupSafe, 1,
			"4 of 5 members vote, and 3 are needed. The group survives the loss of one member." +
				" Member 2 is recovering from a disk loss and does not vote yet."},
		{"two of two", []replica.DiskStatus{voter, voter}, groupAtRisk, 0,
			"2 of 2 members vote, and 2 are needed. One more failure stops the group."},
		{"one", []replica.DiskStatus{voter}, groupAtRisk, 0,
			"A single node has no failover, and its disk holds the only copy."},
	} {
		var s node.Status
		s.Membership, s.HasLeader, s.Disks = &paxos.Membership{Voters: paxos.FirstMembers(len(tt.disks))}, true, tt.disks
		s.Members = make([]replica.MemberStatus, len(tt.disks))
		require.Equal(t, outlook{State: tt.state, CanLose: &tt.canLose, Text: tt.text}, outlookOf(&s, "a:1"), tt.name)
	}

	var s node.Status
	s.Membership = &paxos.Membership{Voters: 0b11001, Joining: 0b100}
	s.HasLeader, s.Members, s.Disks = true, make([]replica.MemberStatus, 5), []replica.DiskStatus{voter, never, lost, voter, voter}
	require.Equal(t, "3 of 3 members vote, and 2 are needed. The group survives the loss of one member. Member 2 joins, and does not count yet.", outlookOf(&s, "").Text)
	s.Members[0].Damaged, s.Members[3].Damaged = true, true
	require.Zero(t, *outlookOf(&s, "").CanLose, "only one member may have some value")
	s.HasLeader, s.Members = false, nil
	s.Why = "no leader: fewer than 2 of 3 members can be reached"
	require.Equal(t, outlook{State: groupStopped, Text: "The group cannot serve requests. No leader: fewer than 2 of 3 members can be reached."}, outlookOf(&s, ""))
	s.Role, s.Why = "forming", "the group has not formed, and all its members are empty"
	require.Equal(t, "The group is not serving yet. The group has not formed, and all its members are empty.", outlookOf(&s, "").Text)
	s.Role = "follower"
	s.HasLeader, s.Leader = true, 2
	require.Equal(t, outlook{State: groupUnknown, Text: "Member 2 leads, at c:3. The status page shows the health of the group."}, outlookOf(&s, "c:3"))
}
