package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
)

func TestTheLeaderSpeaksForAHungMemberWithoutAReport(t *testing.T) {
	leader := &Facts{Progress: (&reader{fields: map[string]string{"place1_stalled": "1"}}).progress()}
	require.Equal(t, Hung, Stall(1, nil, leader))
	require.Empty(t, Stall(2, nil, leader))
	require.Empty(t, Stall(1, new(Facts), leader), "its own word is newer")
}

func TestProgressOfACopy(t *testing.T) {
	for text, c := range map[string]Copy{
		"copies a snapshot: 0 B of 4.0 GiB (0 %)":                                  {0, 4 << 30, 0},
		"copies a snapshot: 1.0 GiB of 4.0 GiB (25 %), 32 MiB/s, about 1m36s left": {1 << 30, 4 << 30, 32 << 20},
		"loads a snapshot of 4.0 GiB":                                              {4 << 30, 4 << 30, 32 << 20},
	} {
		require.Equal(t, text, c.String())
	}
}

func TestALowMemberIsToldTheSpaceWithWhichItKeepsUp(t *testing.T) {
	const low = "disk_free_bytes:1024 disk_min_free_bytes:9216 copy_error:full copy_lacking_bytes:2048 "
	for toKeepUp, want := range map[string]string{"4096": "8.0 KiB", "10240": "10 KiB"} {
		found := judged(serving("", low+"copy_bytes_to_keep_up:"+toKeepUp, ""))
		require.Equal(t, "fault copy_fails and fault disk_full", kindsOf(found))
		for _, f := range found {
			require.Contains(t, f.Next, "Free at least "+want)
		}
	}
}

func TestAStoppedMemberComesBeforeACopyThatFails(t *testing.T) {
	g := serving("", "copy_error:full copy_lacking_bytes:9", "")
	g.Members[2] = &Member{ID: 2, State: Down, Address: "host:2"}
	g.Serving = false
	require.Regexp(t, "^Start diskvd at host:2 .* Free ", judged(g)[0].Remedy())
}

func TestAGroupThatServesNamesTheKeysThatBlockACopy(t *testing.T) {
	member := func(id int, fields map[string]string) *Member {
		fields["leader"] = "0"
		return &Member{ID: id, Name: fmt.Sprint("member ", id), Facts: ReadInfo(fields)}
	}
	g := &Group{Members: []*Member{
		member(0, map[string]string{
			"consensus_role": "leader", "ready": "1", "values_damage": "a file", "values_missing_keys": `"victim"`,
			"place2_behind": "1", "place2_copy_problem": cold.UnreadableSource,
		}),
		member(1, map[string]string{"consensus_role": "follower", "ready": "1"}),
		member(2, map[string]string{"consensus_role": "recovering"}),
	}}
	g.Assess(Outside)
	findings := Judge(&Cluster{Groups: []*Group{g}})
	require.Regexp(t, `"victim"\. .*SET or DEL`, findings[0].String())
	require.NotContains(t, fmt.Sprint(findings), "by itself")
}

func TestAMemberThatIsDownIsNotCalledBehind(t *testing.T) {
	ready := func(role string) *Facts {
		return ReadInfo(map[string]string{"consensus_role": role, "ready": "1", "leader": "0", "place2_behind": "1"})
	}
	g := &Group{Members: []*Member{{ID: 0, Facts: ready("leader")}, {ID: 1, Facts: ready("follower")}, {ID: 2}}}
	g.Members[1].Facts.Progress.Behind = nil
	g.Assess(Outside)
	require.Equal(t, "fault member_missing", kindsOf(Judge(&Cluster{Groups: []*Group{g}})))
}

func TestAMemberWithoutAFreeConnectionSaysSoItself(t *testing.T) {
	m := &Member{State: Follower, Facts: ReadInfo(map[string]string{"maxclients": "40", "connected_clients": "38", "maxclients_reached": "1"})}
	require.Equal(t, "fault connections_full", kindsOf(JudgeAlone(m)))
}
