package health

import (
	"fmt"

	"diskv/internal/bytesize"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// Shards describes the obstacles of a member of a sharded group.
type Shards struct {
	// Misfits has one shard for each receiver that holds up a move from the group. Only a leader knows them.
	Misfits []Misfit
	// Starved is the number of a leader's own group if frozen shards wait for its memory, or else 0.
	Starved int64
	// StarvedOfDisk means that they wait for its disk space.
	StarvedOfDisk bool
	// Scope is the setting keyspace-scope. It is empty at a member of release 0.7.
	Scope string
}

func (r *reader) shards() Shards {
	s := Shards{Scope: r.text("keyspace_scope")}
	for m := r.misfit(0); m.Lacking > 0; m = r.misfit(len(s.Misfits)) {
		s.Misfits = append(s.Misfits, m)
	}
	if r.flag("frozen_shards_lack_memory") {
		s.Starved = r.number("group")
		s.StarvedOfDisk = r.flag("disk_low")
	}
	return s
}

// Misfit is a shard that stays in its group, because its receiver lacks some bytes for the rest of the move.
type Misfit struct {
	Shard, Group, Lacking int64
	OfDisk                bool // the bytes are disk space, and not memory
}

// misfit reads a misfit by its index. The fields begin with misfit_, misfit1_, misfit2_ and so on.
func (r *reader) misfit(i int) Misfit {
	prefix := "misfit_"
	if i > 0 {
		prefix = fmt.Sprintf("misfit%d_", i)
	}
	return Misfit{Shard: r.number(prefix + "shard"), Group: r.number(prefix + "group"), Lacking: r.number(prefix + "lacking_bytes"), OfDisk: r.flag(prefix + "lacks_disk")}
}

func (m Misfit) String() string {
	return fmt.Sprintf("shard %d cannot move, because group %d lacks %s of %s for the move", m.Shard, m.Group, bytesize.AtLeast(m.Lacking), resource(m.OfDisk))
}

// remedy returns the next step.
func (m Misfit) remedy() string {
	if m.OfDisk {
		return fmt.Sprintf("Free some space on the disks of group %d, enlarge them, or delete keys in the moving shards.", m.Group)
	}
	return fmt.Sprintf("Raise the maxmemory or --max-memory of group %d, or delete keys there or in the moving shards.", m.Group)
}

func resource(disk bool) string {
	if disk {
		return "disk space"
	}
	return "memory"
}

// Starving describes the shards that nobody serves, with the command that ends that, or returns "".
func (s *Shards) Starving() (text, command string) {
	if s.Starved == 0 {
		return "", ""
	}
	return fmt.Sprintf("nobody serves the shards on their way to group %d, because it has run out of %s", s.Starved, resource(s.StarvedOfDisk)), fmt.Sprint("shard call-off ", s.Starved)
}

// shards finds the obstacles of a resharding.
func (j *judge) shards() {
	for m := range j.answering {
		for _, misfit := range m.Facts.Shards.Misfits {
			j.find(shardMisfits, misfit.String()+"; "+j.Name+" still serves it", misfit.remedy())
		}
		if text, command := m.Facts.Shards.Starving(); text != "" {
			// The text has the command, because status shows only the remedy of the full memory.
			command = "diskvctl --addr " + input.ShellWord(m.Address) + " " + command
			remedy := "Raise its maxmemory or --max-memory, or call the move off."
			if m.Facts.Shards.StarvedOfDisk {
				remedy = "Free some space on its disks, or call the move off."
			}
			j.find(shardMisfits, text+"; to return them to their old groups, run "+command, remedy)
		}
	}
}

// ScopeConflict returns the finding for a cluster whose option forward disagrees with its keyspace-scope, or nil. The command
// turns forwarding on if any member forwards, because that serves both kinds of client.
func (c *Cluster) ScopeConflict() *Finding {
	var conflict *Member
	settled := "no"
	for _, g := range c.Groups {
		for m := range g.answering {
			f := m.Facts
			if g.Unlisted || g.Forfeited || f.Shards.Scope == "" {
				continue
			}
			forwards := f.Options[groupopt.Forward] == "yes"
			if forwards {
				settled = "yes"
			}
			if conflict == nil && forwards != (f.Shards.Scope == "cluster") && release.Lacks(f.Level, release.ClusterForward) {
				conflict = m
			}
		}
	}
	if conflict == nil {
		return nil
	}
	var j judge
	f := j.find(ScopeDisagrees, fmt.Sprintf("%s has forward %s, but keyspace-scope %s, so commands on all keys miss or repeat keys, and the feature level does not rise to %v",
		conflict.Address, conflict.Facts.Options[groupopt.Forward], conflict.Facts.Shards.Scope, release.ClusterForward), "Set both in all groups:")
	f.Command = "diskvctl --addr " + input.ShellWord(conflict.Address) + " option set forward " + settled
	return f
}
