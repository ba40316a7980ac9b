package server_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// awaitHealth waits until all descriptions of the cluster show a member with these flags.
func (c *conn) awaitHealth(addr, flags string) {
	c.t.Helper()
	link, health, quoted := "connected", "online", strconv.Quote(addr)
	if strings.HasSuffix(flags, ",fail") {
		link, health = "disconnected", "fail"
	}
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		assert.Regexp(t, regexp.QuoteMeta(addr)+`:0@0 (myself,)?`+flags+` \S+ 0 0 \d+ `+link, c.text("CLUSTER NODES"))
		assert.Regexp(t, regexp.QuoteMeta(quoted)+` "role" "\w+" "health" "`+health+`"`, c.do("CLUSTER SHARDS"))
		assert.Equal(t, flags != "slave,fail", strings.Contains(c.do("CLUSTER SLOTS"), quoted))
	}, patience, 10*time.Millisecond)
	require.Contains(c.t, c.do("DISKV.ROUTES"), quoted)
}

func TestEveryMemberReportsASilentFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		silent := g.follower()
		resume := g.stall(silent) // its connections stay open
		for i := range 3 {
			if i != silent {
				g.dial(i).awaitHealth(g.opts[silent].Listen, "slave,fail")
				c := g.dial(i) // an election changes the verdict for a while
				require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(c.do("SENTINEL REPLICAS mymaster"), "s_down,slave") }), patience, time.Millisecond)
			}
		}
		resume()
		for i := range 3 {
			g.dial(i).awaitHealth(g.opts[silent].Listen, "(slave|master)")
		}
	})
}

func TestMembersReportTheFailuresOfOtherGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyCluster(t)
		g := c.groups[1]
		leader, dead := g.leader(), g.follower()
		last := 3 - leader - dead
		observers := []*conn{c.groups[0].dial(c.groups[0].follower()), c.masters.dialLeader(), g.dial(last)}
		g.stop(dead)
		for _, o := range observers {
			o.awaitHealth(g.opts[dead].Listen, "slave,fail")
			o.awaitHealth(g.opts[last].Listen, "slave")
		}
		g.start(dead)
		for _, o := range observers {
			o.awaitHealth(g.opts[dead].Listen, "slave")
		}

		for i := range 3 {
			g.stop(i)
		}
		observers[0].awaitHealth(g.opts[0].Listen, "master,fail") // it keeps its shards
		observers[0].awaitHealth(g.opts[1].Listen, "slave,fail")
		require.Contains(t, observers[0].text("CLUSTER INFO"), "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:8192\r\n")
	})
}
