package monitor

import (
	"fmt"

	"diskv/internal/input"
)

// This file has the findings about members that join, are replaced or are drained.

// ctl begins a command of diskvctl for a group that serves.
func (g *group) ctl() string { return "diskvctl --addr " + input.ShellWord(g.leader.Address) }

// examineDown explains a member that does not answer, in a group that serves.
func (c *cluster) examineDown(g *group, m *member, level condition) {
	start := "diskvd --join " + input.ShellWord(g.leader.Address) + " --listen " + input.ShellWord(m.Address) + " --dir DIR --cluster-secret-file FILE"
	switch {
	case m.Joining:
		c.find(g, degraded, m.Name+" cannot join, because nothing answers at "+m.Address, "Start it with an empty directory. If it runs, check the network.",
			start, "# or give the change up", fmt.Sprint(g.ctl(), " member remove ", m.Index))
	case m.New:
		c.find(g, level, m.Name+" waits for its new machine at "+m.Address, "Start it with an empty directory. If it runs, check the network.", start)
	case m.Drained:
		c.find(g, level, m.Name+" is drained, and down", "After the maintenance, start diskvd at "+m.Address+", and end the drain:", g.undrainCommand(m))
	default:
		c.find(g, level, m.Name+" is down", "Start diskvd at "+m.Address+". If it ends again, its log has the reason. If it runs, check the network.\n"+
			"If the machine is gone for good, give its place to a new one:",
			fmt.Sprint(g.ctl(), " member replace ", m.Index, " NEW_ADDRESS"))
	}
}

func (g *group) undrainCommand(m *member) string {
	return fmt.Sprint(g.ctl(), " member undrain ", m.Index)
}

// examineChanges explains the members that do not count, and the drained ones, in a group that serves.
func (c *cluster) examineChanges(g *group) {
	for _, m := range g.Members {
		switch {
		case m.Joining && m.State == stateDown:
			c.examineDown(g, m, degraded)
		case m.Joining && m.report != nil && m.report.Leader == nil && m.report.Uptime > joinPatience:
			c.find(g, degraded, m.Name+" cannot join, because it has no contact with the leader",
				"Check the network between "+m.Address+" and "+g.leader.Address+", and read the log of the member.")
		case !m.counts():
			g.Condition = max(g.Condition, changing)
		case m.Drained && m.Votes:
			c.find(g, maintenance, m.Name+" is drained: it fails /readyz, and leads only if no other member can",
				"Do its maintenance, and then end the drain:", g.undrainCommand(m))
		}
	}
}

// joinPatience is the time in which a new process finds its leader, in seconds.
const joinPatience = 10

// change describes the members that join or leave in words. It is empty if there are none.
func (g *group) change() string {
	if joining := g.those(func(m *member) bool { return m.Joining }); len(joining) > 0 {
		reserve := [...]string{"no member", "one member", "2 members", "3 members"}[min(g.CanLose, 3)]
		return fmt.Sprintf("%s grows from %d to %d members. While it grows, %s may fail.", capital(g.Name), g.Voters, g.Voters+len(joining), reserve)
	}
	if leaving := g.those(func(m *member) bool { return m.Leaving }); len(leaving) > 0 {
		return sentence(g.subject(leaving, "leaves", "leave"))
	}
	return ""
}
