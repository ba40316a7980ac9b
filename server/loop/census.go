package loop

import (
	"diskv/internal/redis/resp"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// census drives a [migrate.Census]. The shardmasters can forget a config or a group only when all groups have
// passed it. So their leader asks the groups, and logs the answers.
type census struct {
	census *migrate.Census
	pace   pace
}

// run steps the census with the present table of groups, and carries out its results.
func (c *census) run(rd *round, masters *master.Machine) {
	due := c.pace.begin(rd)
	if !due {
		return
	}
	var groups []master.Standing
	if rd.leading() {
		groups = masters.Groups()
	}
	out := c.census.Step(rd.now, rd.leading(), masters.Newest().Num, groups)
	rd.next.Requests = append(rd.next.Requests, out.Requests...)
	for _, command := range out.Propose {
		rd.replica.Propose(unheeded{}, command)
	}
}

func (c *census) answered(id uint64, v resp.Value, err error) {
	c.census.Answered(id, v, err)
	c.pace.due = true
}
