package migrate

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/shard/master"
)

// Census asks the groups about their progress, on the leader of the
// shardmasters. It asks only at the addresses in the configs, so nobody else
// can speak for a group.
type Census struct {
	asker
	surveys []*survey
}

// survey is the questions to one group.
type survey struct {
	standing master.Standing
	newest   uint64 // number of the newest config
	members  []*ask // one for each member, because members may belong to different incarnations
	noted    Report // the last proposed report
	notedAt  time.Duration
}

// Limits of the pause between two questions to a group.
const (
	surveyBackoffMin   = 20 * time.Millisecond  // while other groups may wait for its report
	surveyBackoffMax   = 200 * time.Millisecond // the same, after reports without news
	surveyIdleInterval = time.Second
)

// NewCensus returns a census without any questions.
func NewCensus() *Census { return &Census{asker: newAsker()} }

// Step takes the time and the shardmasters' table of groups, and returns new
// work. The proposals are for the shardmasters' log. On a follower, Step
// returns no work.
func (c *Census) Step(now time.Duration, leading bool, newest uint64, groups []master.Standing) Output {
	if !leading {
		c.reset()
		c.surveys = nil
		return Output{}
	}
	c.now = now
	c.surveys = slices.DeleteFunc(c.surveys, func(s *survey) bool {
		return !slices.ContainsFunc(groups, func(g master.Standing) bool { return g.ID == s.standing.ID && !g.Forfeited })
	})
	for _, g := range groups {
		if g.Forfeited {
			continue
		}
		i := slices.IndexFunc(c.surveys, func(s *survey) bool { return s.standing.ID == g.ID })
		if i < 0 {
			i = len(c.surveys)
			c.surveys = append(c.surveys, &survey{standing: g})
		}
		s := c.surveys[i]
		for len(s.members) < len(g.Servers) {
			s.members = append(s.members, &ask{})
		}
		for i, address := range g.Servers {
			a := s.members[i]
			if s.newest != newest {
				a.at, a.delay = now, 0 // the new config may affect the group
			}
			if c.due(a) {
				c.survey(s, a, address)
			}
		}
		s.standing, s.newest = g, newest
	}
	return c.take()
}

func (c *Census) survey(s *survey, a *ask, address string) {
	c.send(a, []string{address}, func(v resp.Value, err error) {
		r, _, ok := ReadReport(v)
		if err != nil || !ok || !r.describes(s.standing.ID, s.standing.Lineage) {
			c.backOff(a, surveyBackoffMin, surveyIdleInterval)
			return
		}
		r.Leader, r.Leads = "", false // excluded from the comparison of reports
		if s.changesTable(&r) && (r != s.noted || c.now >= s.notedAt+effectTimeout) {
			s.noted, s.notedAt = r, c.now
			c.propose(master.Passed(r.Group, r.Incarnation, r.Settled, r.Drained, r.Detached))
		}
		if st := &s.standing; st.Leaving || r.Detached || r.Settled < s.newest || !r.Drained || st.Settled < r.Settled {
			c.backOff(a, surveyBackoffMin, surveyBackoffMax)
			return
		}
		c.repeatAfter(a, surveyIdleInterval)
	}, word("DISKV.SETTLED"))
}

// changesTable reports whether a report would change the shardmasters' table.
func (s *survey) changesTable(r *Report) bool {
	st := &s.standing
	switch {
	case r.Incarnation == 0:
		return false // the group is still forming
	case r.Incarnation != st.Incarnation:
		return st.Settled == 0 || r.Detached
	}
	return r.Settled > st.Settled || r.Settled == st.Settled && r.Settled > 0 && r.Drained && !st.Drained
}
