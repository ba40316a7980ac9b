package main

import (
	"errors"
	"strings"
	"testing"

	"diskv/internal/redis/resp"

	"github.com/stretchr/testify/require"
)

// changedGroup returns the status of a group whose leader, member 1, reports these fields. Each other
// member has some fields, or an error after "!".
func changedGroup(leader string, others map[int]string) *clusterStatus {
	info := func(fields string) map[string]string {
		return resp.InfoFields([]byte(strings.ReplaceAll(fields, " ", "\r\n")))
	}
	first := member{address: "db1", info: info("member:1 membership:7 ready:1 consensus_role:leader slot_last:90 place1:state=voter " + leader)}
	var members []member
	for _, p := range first.places() {
		m := member{address: p.Address, place: p, info: info("ready:1 consensus_role:follower leader:1 " + others[p.ID])}
		if text, fails := strings.CutPrefix(others[p.ID], "!"); fails {
			m.err, m.info = errors.New(text), nil
		} else if p.ID == 1 {
			m.info = first.info
		}
		members = append(members, m)
	}
	s := &clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}}
	s.assess()
	return s
}

func TestStatusFollowsChangedMembers(t *testing.T) {
	const three = "place3:address=db3,state=voter place5:address=db5,state=voter"
	const joiner = three + " place0:address=db0,state=joining member0:held=40"
	for _, tt := range []struct {
		leader  string
		others  map[int]string
		healthy bool
		canLose int
		next    string
	}{
		{three, nil, true, 1, "nothing to do"},
		{three, map[int]string{5: "!refused"}, false, 0, "diskvctl --addr db1 member replace 5 NEW_ADDRESS"},
		{three + " member5:silent_ms=9000", nil, false, 0, "member 5 of group 1 at db5 runs, but is not ready: the leader, member 1,"},
		{three + ",drained=1", nil, true, 1, "diskvctl --addr db1 member undrain 5"},
		{three + ",new=1", map[int]string{5: "!refused"}, false, 0, "member 5 of group 1 at db5 waits for its new machine"},
		{three + ",new=1 member5:held=0,snapshot_sent=1048576,snapshot_bytes=3145728,snapshot_bytes_per_second=209716", map[int]string{5: "!LOADING this member lost its disk"}, false, 0,
			"has a new machine, which copies a snapshot: 1.0 MiB of 3.0 MiB (33 %), 205 KiB/s, about 10s left"},
		{joiner, map[int]string{0: "ready:0 consensus_role:joining"}, true, 1, "wait: member 0 of group 1 at db0 joins, and copies the log: slot 40 of 90"},
		{joiner, map[int]string{0: "!LOADING this member joins its group"}, true, 1, "wait: member 0 of group 1 at db0 joins"},
		{joiner + ",silent_ms=9000", map[int]string{0: "!LOADING this member joins its group"}, false, 1, "member 0 of group 1 at db0 cannot join"},
		{joiner, map[int]string{0: "!refused"}, false, 1, "diskvctl --addr db1 member remove 0"},
		{three + " place6:address=db6,state=leaving", nil, true, 1, "member 6 of group 1 at db6 leaves, and must keep running"},
	} {
		s := changedGroup(tt.leader, tt.others)
		require.Contains(t, s.Next, tt.next)
		require.Equal(t, tt.healthy, s.Healthy, s.Next)
		require.Equal(t, tt.canLose, s.Groups[0].CanLose, s.Next)
	}
}
