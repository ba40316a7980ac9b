package server_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestOtherMembersRememberALostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		leader, victim := g.leader(), g.follower()
		c := g.dial(leader)
		require.Equal(t, "OK", c.do("SET k v"))
		g.AwaitEven()
		elected := fmt.Sprintf("Member %d was elected leader", leader)
		awaitPage(t, nil, "http://"+g.nodes[leader].HTTPAddr()+"/cluster.json", elected) // the journal looks only once a second
		g.stop(victim)
		require.NoError(t, os.RemoveAll(g.Options[victim].Dir))
		g.start(victim)
		c.do("DISKV.BACKUP BEGIN")
		require.Eventually(t, func() bool { return c.text("DISKV.BACKUP READ") == "" }, patience, time.Millisecond)
		recovered := fmt.Sprintf("Member %d has recovered from its lost disk", victim)
		text := awaitPage(t, nil, "http://"+g.nodes[victim].HTTPAddr()+"/cluster.json", recovered, "A backup of",
			elected, fmt.Sprintf("Member %d lost its disk on", victim))
		require.Equal(t, 1, strings.Count(text, recovered))
		awaitPage(t, nil, "http://"+g.nodes[leader].HTTPAddr()+"/metrics", fmt.Sprintf(`diskv_member_disk_lost_timestamp_seconds{member="%d"}`, victim))
		require.Regexp(t, fmt.Sprintf(`place%d:address=.*,state=voter,.*,disk_lost_at=\d+`, victim), c.text("INFO diskv"))
	})
}

func TestMonitoringFollowsTheMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, growable)
		leader, gone := g.leader(), g.follower()
		c, site := g.dial(leader), "http://"+g.nodes[leader].HTTPAddr()
		spare := g.Spare()
		require.Equal(t, "3", c.order("ADD %s", g.Addrs[spare]))
		awaitPage(t, nil, site+"/cluster.json", "Member 3 cannot join", `"voters":3`)
		awaitPage(t, nil, site+"/metrics", "diskv_members 3\n", "diskv_members_joining 1\n")

		g.start(spare)
		awaitPage(t, nil, site+"/cluster.json", "Member 3 has joined", `"voting":4`)
		c.order("REMOVE %d", gone)
		_ = g.AwaitEnd(gone) // with the news of its removal
		c.order("DRAIN 3 YES")
		drained := "http://" + g.Nodes[spare].HTTPAddr()
		awaitPage(t, nil, drained+"/readyz", "not ready: this member is drained")
		awaitPage(t, nil, drained+"/metrics", "diskv_drained 1\n", "diskv_ready 1\n")
		text := awaitPage(t, nil, drained+"/cluster.json", `"condition":"maintenance"`, `"can_lose":1`, fmt.Sprintf("Member %d at %s was removed", gone, g.Addrs[gone]))
		require.NotContains(t, text, "lost its disk")
		require.NotContains(t, c.text("INFO diskv"), fmt.Sprintf("place%d:", gone))
	})
}
