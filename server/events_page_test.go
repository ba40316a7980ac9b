package server_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOtherMembersRememberALostDisk(t *testing.T) {
	t.Parallel()
	g := steadyGroup(t, 3)
	leader, victim := g.leader(), g.follower()
	c := g.dial(leader)
	require.Equal(t, "OK", c.do("SET k v"))
	g.AwaitEven()
	g.stop(victim)
	require.NoError(t, os.RemoveAll(g.Options[victim].Dir))
	g.start(victim)
	c.do("DISKV.BACKUP BEGIN")
	for c.text("DISKV.BACKUP READ") != "" {
	}
	recovered := fmt.Sprintf("Member %d has recovered from a lost disk", victim)
	text := awaitPage(t, nil, "http://"+g.nodes[victim].HTTPAddr()+"/cluster.json", recovered, "A backup of",
		fmt.Sprintf("Member %d was elected leader", leader), fmt.Sprintf("Member %d lost its disk, and has recovered on", victim))
	require.Equal(t, 1, strings.Count(text, recovered))
	awaitPage(t, nil, "http://"+g.nodes[leader].HTTPAddr()+"/metrics", fmt.Sprintf(`diskv_member_disk_lost_timestamp_seconds{member="%d"}`, victim))
	require.Regexp(t, fmt.Sprintf(`place%d:address=.*,state=voter,.*,disk_lost_at=\d+`, victim), c.text("INFO diskv"))
}
