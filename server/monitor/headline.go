package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/health"
)

// conclude derives the headline from the worst group. Clients do not depend on the shardmasters.
func (c *cluster) conclude() {
	effect := func(g *group) health.Condition {
		if c.Config != nil && g.ID == shardmasters {
			return min(g.Condition, health.AtRisk)
		}
		return g.Condition
	}
	worst := slices.MaxFunc(c.Groups, func(a, b *group) int { return cmp.Or(cmp.Compare(effect(a), effect(b)), cmp.Compare(a.ID, b.ID)) })
	weakest := slices.MinFunc(c.Groups, func(a, b *group) int { return cmp.Compare(a.CanLose, b.CanLose) })
	c.CanLose = weakest.CanLose
	if c.Condition == health.Unavailable {
		c.Summary = "No group serves keys."
		return
	}
	c.Condition = effect(worst)
	if c.Condition == health.Deleted && c.faulty { // a mass deletion outranks only other warnings
		c.Condition = health.Degraded
	}
	equals := slices.DeleteFunc(slices.Clone(c.Groups), func(g *group) bool { return effect(g) != c.Condition })
	names := health.List(equals, func(g *group) string { return g.Name })
	works := "Reads and writes work. "
	if s := worst.Source; s != nil {
		works = "Reads work. The group follows " + s.Address + ", and refuses writes. "
	} else if m := worst.Migration; m != nil && m.Unfinished {
		works = "Reads work. The group hands its writes back to " + m.Source + ". "
	}
	switch {
	case c.Condition == health.Unavailable && c.Config == nil:
		c.Summary = "The group cannot serve requests."
	case c.Condition == health.Unavailable:
		c.Summary = "Requests for the keys of " + names + " fail."
	case c.Condition == health.Refusing:
		c.Summary = "Writes that add data to " + names + " fail. Reads and deletes work."
	case worst.Condition > effect(worst):
		c.Summary = works + "Without the shardmasters no group can join or leave."
	case c.Condition == health.AtRisk:
		c.Summary = works + "One more failure stops " + strings.Replace(names, " and ", " or ", 1) + "."
	case c.Condition == health.Changing:
		c.Summary = works + worst.change()
	case c.CanLose == 0:
		c.Summary = works + capital(weakest.Name) + " is a single node: it has no failover, and its disk holds the only copy."
	default:
		who, loss := "The group", "one member"
		if c.Config != nil {
			who = "Each group"
		}
		if c.CanLose > 1 {
			loss = fmt.Sprint(c.CanLose, " members")
		}
		c.Summary = works + who + " survives the loss of " + loss + "."
	}
}

// change describes the members that join or leave in words. It is empty if there are none.
func (g *group) change() string {
	if joining := g.those(func(m *member) bool { return m.Joining }); len(joining) > 0 {
		reserve := [...]string{"no member", "one member", "2 members", "3 members"}[min(g.CanLose, 3)]
		return fmt.Sprintf("%s grows from %d to %d members. While it grows, %s may fail.", capital(g.Name), g.Voters, g.Voters+len(joining), reserve)
	}
	if leaving := g.those(func(m *member) bool { return m.Leaving }); len(leaving) > 0 {
		verb := " leaves"
		if len(leaving) > 1 {
			verb = " leave"
		}
		return sentence(health.List(leaving, func(m *member) string { return m.Name }) + verb)
	}
	return ""
}

// usualCondition returns the condition that a group has without any finding.
func (g *group) usualCondition() health.Condition {
	switch {
	case g.Voters == 2:
		return health.AtRisk
	case g.Source != nil:
		return health.Following
	case g.Voters == 1:
		return health.Unreplicated
	}
	return health.Healthy
}
