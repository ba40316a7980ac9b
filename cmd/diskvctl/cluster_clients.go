package main

import (
	"context"
	"slices"

	"diskv/internal/health"
)

// A cluster client asks one member for the slot map, and then uses all groups. So each group that forwards hides changes
// from it, also one that it has never asked.

// seesClusterClients reports whether a client has lately asked the member for the slot map.
func seesClusterClients(m member) bool { return m.info["slot_map_asked"] == "1" }

// forwardsCommands reports whether the member passes commands on to other groups, in place of MOVED.
func forwardsCommands(m member) bool {
	return m.info["service"] == "sharded" && m.info["option_forward"] == "yes"
}

// warnOfClusterClients names each group that hides a change from cluster clients, if some group has seen one.
func (a *app) warnOfClusterClients(groups ...probedGroup) {
	if !slices.ContainsFunc(groups, func(g probedGroup) bool { return slices.ContainsFunc(g.members, seesClusterClients) }) {
		return
	}
	for _, g := range groups {
		if i := slices.IndexFunc(g.members, forwardsCommands); i >= 0 {
			a.Warnf("%s %s. %s: diskvctl --addr %[1]s %[4]s", g.members[i].address, health.HiddenMap, health.ShowMap, health.EndForwarding)
		}
	}
}

// warnOfClusterClientsAt is [app.warnOfClusterClients] for the group at some addresses. It looks at the whole cluster only if it must.
func (a *app) warnOfClusterClientsAt(ctx context.Context, addresses []string) {
	groups := []probedGroup{{members: a.probe(ctx, addresses)}}
	if own := groups[0].members; slices.ContainsFunc(own, forwardsCommands) && !slices.ContainsFunc(own, seesClusterClients) {
		if cluster, err := a.gather(ctx, addresses); err == nil {
			groups = nil
			for _, g := range cluster.Groups {
				groups = append(groups, probedGroup{members: g.probed})
			}
		}
	}
	a.warnOfClusterClients(groups...)
}

// markHiddenMaps tells the judge of each member that forwards, if some group has seen a cluster client. c describes s.
func (s *clusterStatus) markHiddenMaps(c *health.Cluster) {
	if !slices.ContainsFunc(s.Groups, func(g groupStatus) bool { return slices.ContainsFunc(g.probed, seesClusterClients) }) {
		return
	}
	for i, g := range c.Groups {
		for j, m := range g.Members {
			if m.Facts != nil && forwardsCommands(s.Groups[i].probed[j]) {
				m.Facts.Shards.HidesMap = true
			}
		}
	}
}
