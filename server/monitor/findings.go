package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/input"
)

// condition ranks the states of a group or cluster, the best first.
type condition int

const (
	healthy condition = iota
	unreplicated
	maintenance // a member is drained
	changing    // members join or leave
	migrating
	following // after REPLICAOF
	degraded  // needs an operator, but survives a failure
	atRisk    // the next failure stops a group
	refusing  // a group refuses growing writes
	unavailable
)

// MarshalText implements [encoding.TextMarshaler].
func (c condition) MarshalText() ([]byte, error) {
	return []byte([...]string{"healthy", "unreplicated", "maintenance", "changing", "migrating", "following", "degraded", "at-risk", "refusing", "unavailable"}[c]), nil
}

// finding is a fault, with the next step of the operator.
type finding struct {
	Condition condition `json:"condition"`
	Text      string    `json:"text"`
	Next      string    `json:"next"`
	Commands  []string  `json:"commands,omitempty"`
}

// find adds a finding about a group.
func (c *cluster) find(g *group, level condition, text, next string, commands ...string) {
	g.Condition = max(g.Condition, level)
	c.Findings = append(c.Findings, finding{level, sentence(text), next, commands})
}

// examine adds the findings of one group.
func (c *cluster) examine(g *group) {
	if g.Voters == 1 {
		g.Condition = unreplicated
	}
	for m := range g.answering {
		c.examineFiles(g, m)
	}
	if g.Serving {
		c.examineVotes(g)
		c.examineChanges(g)
		c.examineLosses(g)
		c.examineArchive(g)
		c.examineMemoryLimits(g)
		c.examineSource(g)
		c.examineMigration(g)
		c.examineReplicas(g)
	} else {
		c.examineOutage(g)
	}
	c.examineRoom(g)
	c.examineCertificates(g)
	for m := range g.answering {
		r := m.report
		if r.StateDiffers {
			c.find(g, degraded, m.Name+" reports that the states of the members differ", "Read its log, and follow docs/troubleshooting.md#members-that-differ.")
		}
		if r.Disk.SnapshotFailed && !m.LowDisk { // a low disk has its own finding
			c.find(g, degraded, m.Name+" cannot write a snapshot, so its log grows", "Check the disk of "+m.place()+". The log of the process has the error.")
		}
		if r.OverLimit {
			c.find(g, degraded, m.Name+" "+overrunProblem, overrunRemedy)
		}
		if r.Disk.SlowSyncs {
			c.find(g, degraded, m.Name+" has a slow disk", "Look for other load on the disk of "+m.place()+", or move the directory to a faster one.")
		}
	}
}

func (m *member) place() string { return m.report.Disk.Dir + " at " + m.Address }

// examineVotes explains the missing members of a group that serves.
func (c *cluster) examineVotes(g *group) {
	level := degraded
	if g.CanLose == 0 {
		level = atRisk
	}
	if g.Voters == 2 {
		g.Condition = atRisk
	}
	for _, m := range g.Members {
		switch {
		case !m.counts():
		case m.State == stateDown:
			c.examineDown(g, m, level)
		case m.State == stateNew:
			c.find(g, level, m.Name+" has a new machine, which does not vote until it has copied the data", "Wait. Do not stop another member meanwhile.")
		case m.State == stateLost:
			c.find(g, level, m.Name+" lost its disk, and does not vote until it has copied the data",
				"Wait: it recovers by itself. Do not stop another member meanwhile.")
		case m.report != nil && m.report.Disk.Damaged: // it has its own finding
		case !m.Votes:
			c.find(g, level, m.Name+" runs, but has no contact with its leader",
				"Check the network between "+m.Address+" and "+g.leader.Address+", and read the log of the member.")
		case m.report == nil:
			c.find(g, degraded, m.Name+" does not answer, but its group has heard it recently",
				"If this lasts, check the network from "+c.Self+" to "+m.Address+".")
		}
	}
}

// maxArchiveLag is the promise of --archive, in seconds.
const maxArchiveLag = 10

// examineArchive looks at the continuous backup, which the leader writes.
func (c *cluster) examineArchive(g *group) {
	next := "Read the log of the leader at " + g.leader.Address + ", and check the store of --archive."
	with := g.those(func(m *member) bool { return m.report != nil && m.report.Archive != nil })
	without := g.those(func(m *member) bool { return m.report != nil && m.report.Archive == nil && m.Votes })
	unable := slices.DeleteFunc(slices.Clone(with), func(m *member) bool { return !m.report.Archive.Unwritable })
	switch a := g.Archive; {
	case len(with) > 0 && len(without) > 0:
		c.find(g, degraded, "only some members of "+g.Name+" have --archive", "Give the same --archive to all, because only the leader writes it.")
	case a == nil:
	case a.Lag > maxArchiveLag:
		c.find(g, degraded, fmt.Sprintf("the archive of %s lacks the writes of the last %v", g.Name, time.Duration(a.Lag)*time.Second), next)
	case a.Failing:
		c.find(g, degraded, "the archive of "+g.Name+" fails, or cannot restore its newest moment", "Run diskvctl doctor, which shows the cause.")
	case len(unable) > 0:
		c.find(g, degraded, g.subject(unable, "cannot write the archive", "cannot write the archive"), "Run diskvctl status, which shows the cause.")
	}
}

// examineOutage explains a group that does not serve.
func (c *cluster) examineOutage(g *group) {
	down, lost, empty := g.inState(stateDown), g.inState(stateLost), g.inState(stateEmpty)
	switch {
	case len(empty) > 0 && len(empty) == g.Voters:
		c.find(g, unavailable, g.Name+" has not formed, and all its members are empty",
			"If it had data, mount the disks and restart the members. Form it only if it is new:", "diskvctl init "+input.ShellWord(empty[0].Address))
	case len(down) > 0: // they may have the newest data, so they come before the last resort
		text := g.subject(down, "is down", "are down")
		if len(lost) > 0 {
			text += ", and " + g.subject(lost, "lost its disk", "lost their disks")
		}
		c.find(g, unavailable, text, "Start diskvd at "+listOf(down, func(m *member) string { return m.Address })+
			". If it runs there, check the network: the page of another member may see more.")
	case len(lost) > 0 && g.Voters-len(lost) < g.Needed:
		c.examineLostMajority(g, lost)
	case len(empty) > 0:
		c.find(g, unavailable, empty[0].Name+" waits: "+empty[0].report.Why, "If this lasts, check --dir and --peers of the members, and read their logs.")
	default:
		c.find(g, unavailable, g.Name+" has no leader with a majority",
			"An election takes a few seconds at most. If this lasts, check the network between the members, and their disks.")
	}
}

// examineLostMajority names the survivor with the highest slot. All members have answered.
func (c *cluster) examineLostMajority(g *group, lost []*member) {
	text := g.subject(lost, "lost its disk", "lost their disks") + ". The group cannot recover by itself"
	const first = "First try to bring a lost disk back, and restart its member.\n"
	var best *member
	for m := range g.answering {
		if m.counts() && m.State != stateLost && m.State != stateEmpty && (best == nil || m.report.Slots.Last > best.report.Slots.Last) {
			best = m
		}
	}
	if best == nil {
		c.find(g, unavailable, text, first+"Otherwise use the quarantined files or a backup: see docs/troubleshooting.md#a-lost-majority.")
		return
	}
	commands := []string{
		"# at " + best.Address + "; then copy the file genesis to the others",
		"diskvlog recover --force-new-group --dir " + input.ShellWord(best.report.Disk.Dir) + " --out genesis",
		"# at each voter, numbered from 0; then start them all with the same --peers, without --join",
		"diskvlog recover --install genesis --dir DIR --index NUMBER",
	}
	c.find(g, unavailable, text, first+fmt.Sprintf("As the last resort, stop the group, and begin a new one with the data of member %d. "+
		"That can lose the newest writes.", best.Index), commands...)
}

// examineRoom looks at free disk space and memory.
func (c *cluster) examineRoom(g *group) {
	r := g.newest
	if r == nil {
		return
	}
	level := degraded
	if g.Serving && r.Role == "leader" && r.Disk.Low {
		level = refusing
	}
	if low := g.those(func(m *member) bool { return m.LowDisk }); len(low) > 0 {
		var needs []string
		for _, m := range low {
			needs = append(needs, fmt.Sprintf("Free at least %s on the disk of %s.", size(m.report.Disk.MinFreeBytes-m.FreeBytes), m.place()))
		}
		c.find(g, level, g.subject(low, "has a disk that is nearly full", "have disks that are nearly full"),
			strings.Join(needs, "\n")+"\nWrites work while a majority has --min-free-bytes. No restart is needed.")
	}
	if r.Memory.Full {
		c.find(g, refusing, "the data of "+g.Name+" has reached its memory limit of "+size(r.Memory.LimitBytes),
			"Delete keys, or restart the members one after the other with more --max-memory.")
	}
}

// examineConfig finds groups that serve no shards although they have a leader.
func (c *cluster) examineConfig(config *reportConfig) {
	masters := c.group(shardmasters)
	if !masters.Serving {
		return
	}
	join, level := "diskvctl --addr "+input.ShellWord(masters.leader.Address)+" shard join ", degraded
	if len(config.Groups) == 0 {
		c.Condition, level = unavailable, unavailable
		if masters.own {
			c.Findings = append(c.Findings, finding{level, "No group has joined the cluster.", "Start a group, and add it:", []string{join + "GROUP ADDRESS..."}})
		}
	}
	for _, g := range c.Groups {
		if g == masters || !g.Serving || g.newest.Shards == nil || g.newest.Config == nil {
			continue
		}
		i := slices.IndexFunc(config.Groups, func(listed reportGroup) bool { return listed.Group == g.ID })
		switch {
		case i >= 0 && config.Groups[i].Forfeited:
			c.find(g, level, g.Name+" was forfeited, and serves nothing", "Stop its members.")
		case i < 0 && !g.Leaving:
			command := join + fmt.Sprint(g.ID)
			for _, m := range g.those((*member).counts) {
				command += " " + input.ShellWord(m.Address)
			}
			c.find(g, level, g.Name+" is not part of the cluster", "Stop its members if it has left. Otherwise add it:", command)
		case g.newest.Shards.Detached:
			c.find(g, unavailable, g.Name+" serves nothing until the shardmasters confirm its shards",
				"If this lasts, check that the shardmasters reach it at its addresses in the config.")
		case g.newest.Config.Number < config.Number && len(g.moves()) == 0:
			c.find(g, migrating, fmt.Sprintf("%s has not taken config %d yet", g.Name, config.Number), "If this lasts, the log of its leader has the reason.")
		case g.Leaving:
			c.find(g, migrating, g.Name+" is leaving the cluster", "Keep it running until the other groups have all its shards.")
		}
	}
}

// conclude derives the headline from the worst group. Clients do not depend on the shardmasters.
func (c *cluster) conclude() {
	slices.SortStableFunc(c.Findings, func(a, b finding) int { return cmp.Compare(b.Condition, a.Condition) })
	effect := func(g *group) condition {
		if c.Config != nil && g.ID == shardmasters {
			return min(g.Condition, atRisk)
		}
		return g.Condition
	}
	worst := slices.MaxFunc(c.Groups, func(a, b *group) int { return cmp.Or(cmp.Compare(effect(a), effect(b)), cmp.Compare(a.ID, b.ID)) })
	weakest := slices.MinFunc(c.Groups, func(a, b *group) int { return cmp.Compare(a.CanLose, b.CanLose) })
	if c.CanLose = weakest.CanLose; c.Condition == unavailable {
		c.Summary = "No group serves keys."
		return
	}
	c.Condition = effect(worst)
	equals := slices.DeleteFunc(slices.Clone(c.Groups), func(g *group) bool { return effect(g) != c.Condition })
	names := listOf(equals, func(g *group) string { return g.Name })
	works := "Reads and writes work. "
	if s := worst.Source; s != nil {
		works = "Reads work. The group follows " + s.Address + ", and refuses writes. "
	} else if m := worst.Migration; m != nil && m.Unfinished {
		works = "Reads work. The group hands its writes back to " + m.Source + ". "
	}
	switch {
	case c.Condition == unavailable && c.Config == nil:
		c.Summary = "The group cannot serve requests."
	case c.Condition == unavailable:
		c.Summary = "Requests for the keys of " + names + " fail."
	case c.Condition == refusing:
		c.Summary = "Writes that add data to " + names + " fail. Reads and deletes work."
	case worst.Condition > c.Condition:
		c.Summary = works + "Without the shardmasters no group can join or leave."
	case c.Condition == atRisk:
		c.Summary = works + "One more failure stops " + strings.Replace(names, " and ", " or ", 1) + "."
	case c.Condition == changing:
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

// subject names members of the group. It appends does for one member, and do for several.
func (g *group) subject(members []*member, does, do string) string {
	if len(members) == 1 {
		return members[0].Name + " " + does
	}
	return "members " + listOf(members, func(m *member) string { return fmt.Sprint(m.Index) }) + " of " + g.Name + " " + do
}

// listOf returns "a, b and c".
func listOf[T any](items []T, word func(T) string) string {
	var words []string
	for _, item := range items {
		words = append(words, word(item))
	}
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func size(bytes int64) string {
	n, unit := float64(bytes)/1024, 0
	for ; n >= 1024; unit++ {
		n /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", n, "KMGTPE"[unit])
}
