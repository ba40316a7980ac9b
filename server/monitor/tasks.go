package monitor

import (
	"fmt"
	"slices"

	"diskv/internal/health"
	"diskv/replica"
)

// task is a recovery, a migration or a full copy.
type task struct {
	Title   string `json:"title"`
	Done    int64  `json:"done"`
	Total   int64  `json:"total"`
	Unit    string `json:"unit"`              // bytes, keys, slots or shards; empty: the work is done
	Blocked string `json:"blocked,omitempty"` // the reason why it cannot advance
	// Throughput is in units per second. Without it, the page estimates it from its own polls.
	Throughput int64 `json:"per_second,omitempty"`
}

// largeLag is the number of slots from which a follower counts as catching up.
const largeLag = 1000

// addRecoveries describes the members that copy data from another one.
func (c *cluster) addRecoveries(g *group) {
	if !g.Serving {
		return
	}
	for m := range g.answering {
		r, lags := m.report, m.Votes && !m.LowDisk && m.Lag != nil && *m.Lag > largeLag
		t := task{Title: "copies the log", Done: int64(r.Slots.Applied), Total: int64(max(g.newest.Slots.Commit, r.Slots.Applied)), Unit: "slots"}
		source := " from its leader"
		switch in := &r.Receiving; {
		case in.TotalBytes > 0:
			t = task{Title: "copies a snapshot", Done: in.Bytes, Total: in.TotalBytes, Unit: "bytes", Throughput: in.Throughput}
			if in.Bytes == in.TotalBytes {
				t.Title = "loads a snapshot"
				t.Throughput = 0
			}
			if in.Source != nil {
				source = fmt.Sprint(" from member ", *in.Source)
			}
		case !lags && !slices.Contains([]health.State{health.Lost, health.New, health.Joining}, m.State):
			continue
		}
		switch {
		case m.Joining && r.Phase == replica.PhaseMember.String() && t.Unit == "slots" && t.Total-t.Done <= largeLag:
			t = task{Title: capital(m.Name) + " has caught up, and waits for the change of the voters"}
		case m.Joining:
			t.Title = capital(m.Name) + " joins, and " + t.Title + source
		default:
			t.Title = capital(m.Name) + " " + t.Title + source
		}
		if m.LowDisk {
			t.Blocked = "it is low on disk space"
		}
		c.Tasks = append(c.Tasks, t)
	}
}

func (g *group) moves() []reportMove {
	if g.newest == nil || g.newest.Shards == nil {
		return nil
	}
	return g.newest.Shards.Moves
}

// addMigrations describes each move once. The source knows the total, because it keeps all
// shards until the end. Without its report, the target knows only the missing shards.
func (c *cluster) addMigrations() {
	for _, g := range c.Groups {
		for _, move := range g.moves() {
			other := c.group(move.Group)
			isSource := func(m reportMove) bool { return m.Way == "to" && m.Group == g.ID && m.Config == move.Config }
			if move.Way == "to" {
				c.addMigration(g, other, move)
			} else if !slices.ContainsFunc(other.moves(), isSource) {
				c.addMigration(other, g, move)
			}
		}
	}
}

// addMigration prefers bytes as the unit, because the small shards move first.
func (c *cluster) addMigration(from, to *group, move reportMove) {
	t := task{Done: move.KeptBytes, Total: move.KeptBytes + move.Bytes, Unit: "bytes"}
	if t.Total == 0 {
		t = task{Done: int64(move.Kept), Total: int64(move.Kept + move.Shards), Unit: "shards"}
	}
	t.Title = fmt.Sprintf("Shards move from %s to %s", from.Name, to.Name)
	if to.newest != nil && to.newest.Memory.Full {
		t.Blocked = to.Name + " has no memory left"
	}
	for _, g := range []*group{to, from} {
		g.Condition = max(g.Condition, health.Migrating)
		if !g.Serving && g.Members != nil {
			t.Blocked = g.Name + " is unavailable"
		}
	}
	c.Tasks = append(c.Tasks, t)
}
