package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"diskv/internal/sys/input"
)

const maxClockSkew = 500 * time.Millisecond

// RestoreCluster is the remedy for shardmasters that have lost configs.
const RestoreCluster = "restore the whole cluster from its archive, or import its groups into a new one"

// placeInCluster looks at a group from outside: from the observer, and from the shardmasters.
func (j *judge) placeInCluster(c *Cluster) {
	if !j.Serving {
		return
	}
	for _, m := range j.those(func(m *Member) bool { return m.active() && m.Facts == nil }) {
		j.find(memberUnknown, m.Name+" does not answer, but its group has heard it recently", "If this lasts, check the network from "+c.Observer+" to "+m.Address+".")
	}
	if c.Masters == nil || !c.Masters.Serving || j.newest() == nil {
		return
	}
	if !j.Forfeited && !j.Unlisted {
		j.clusterArchive(c)
		j.clusterBackupKey(c)
	}
	if !j.Forfeited {
		j.clusterValues(c)
	}
	if j.SetupError != "" {
		j.find(setupUnknown, "the users and settings of "+j.Name+" are unknown", "Check again.").Detail = j.SetupError
	}
	j.placeInConfig(c)
}

func (j *judge) placeInConfig(c *Cluster) {
	outside := groupOutside.worseIf(c.Empty, Unavailable)
	switch {
	case j.Forfeited:
		j.find(outside, j.Name+" was forfeited, and serves nothing", "Stop its members.")
	case j.Unlisted:
		f := j.find(outside, j.Name+" is not part of the cluster", "Stop its members if it has left. Otherwise add it:")
		f.Command = c.Masters.ctl("shard join %d", j.ID)
		for _, m := range j.those((*Member).counts) {
			f.Command += " " + input.ShellWord(m.Address)
		}
	case j.newest().Detached:
		j.find(groupDetached, j.Name+" serves nothing until the shardmasters confirm its shards",
			"If this lasts, check that the shardmasters reach it at its addresses in the config.")
	case j.Leaving:
		j.find(shardsMove, j.Name+" is leaving the cluster", "Keep it running until it is drained, when the other groups have all its shards.")
	case j.Ahead:
		j.find(configsLost, fmt.Sprintf("%s has a later config than the shardmasters, who have lost all after config %d", j.Name, c.Config),
			"Change no shards, and "+RestoreCluster+".")
	case j.Behind:
		j.find(shardsMove, fmt.Sprintf("%s is migrating to config %d", j.Name, c.Config), "Wait. If it makes no progress, the log of its leader has the reason.")
	}
}

// findings returns those that belong to no single group.
func (c *Cluster) findings() []*Finding {
	var j judge
	if c.Empty && c.Masters != nil && c.Masters.Serving {
		j.find(clusterEmpty, "no group has joined yet", "Start a group, and add it:").Command = c.Masters.ctl("shard join GROUP ADDRESS...")
	}
	for _, d := range c.Differences {
		step := "CONFIG SET it at any member."
		if d.Kind == "user" {
			step = "Send ACL SETUSER with only its name to the group that is right, or ACL DELUSER to any."
		}
		j.find(setupsDiffer, fmt.Sprintf("the groups disagree on %s %q", d.Kind, d.Name), step)
	}
	if f := c.ScopeConflict(); f != nil && c.Masters != nil { // one group cannot tell whether the others forward
		j.found = append(j.found, f)
	}
	if skew, text := c.ClockSkew(); skew > maxClockSkew {
		j.find(clocksDiffer, text, "Synchronise both with NTP.")
	}
	all := c.answering()
	j.outdatedMember(all)
	if i := slices.IndexFunc(all, func(m *Member) bool { return m.Facts.Version != all[0].Facts.Version }); i >= 0 {
		j.find(versionsDiffer, fmt.Sprintf("%s runs %s, but %s runs %s", all[0].Address, all[0].Facts.Version, all[i].Address, all[i].Facts.Version),
			"Complete the rolling upgrade. This lists a group:").Command = "diskvctl upgrade status"
	}
	return j.found
}

func (c *Cluster) answering() (all []*Member) {
	for _, g := range c.Groups {
		all = slices.AppendSeq(all, g.answering)
	}
	return all
}

// ClockSkew returns the largest difference of two clocks that the latency of replies cannot explain, also in words.
func (c *Cluster) ClockSkew() (skew time.Duration, text string) {
	type clock struct {
		name        string
		least, most time.Duration // ahead of the observer
	}
	var clocks []clock
	for _, m := range c.answering() {
		if !m.Asked.IsZero() {
			clocks = append(clocks, clock{m.Address, m.Facts.Now.Sub(m.Answered), m.Facts.Now.Sub(m.Asked)})
		}
	}
	if len(clocks) < 2 {
		clocks = append(clocks, clock{name: c.Observer})
	}
	fast := slices.MaxFunc(clocks, func(a, b clock) int { return cmp.Compare(a.least, b.least) })
	slow := slices.MinFunc(clocks, func(a, b clock) int { return cmp.Compare(a.most, b.most) })
	skew = (fast.least - slow.most).Round(time.Millisecond)
	if skew <= 0 {
		return 0, "no measurable difference"
	}
	return skew, fmt.Sprintf("%s is %v ahead of %s", fast.name, skew, slow.name)
}
