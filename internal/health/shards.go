package health

import (
	"fmt"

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
	// HidesMap means that the member forwards commands, although a client has lately asked it for the slot map.
	HidesMap bool
	// RepeatsKeys means that such a client gets the keys of all groups from each of them.
	RepeatsKeys bool
}

// The words for [Shards.HidesMap].
const (
	HiddenMap     = "forwards commands, so its cluster clients get no MOVED, and miss the groups that join or leave"
	ShowMap       = "If all clients use cluster mode, make sure that keyspace-scope is group, and turn forwarding off"
	EndForwarding = "option set forward no"
)

func (r *reader) shards() Shards {
	s := Shards{HidesMap: r.flag("forwarding_hides_slot_map"), RepeatsKeys: r.flag("scope_repeats_keys")}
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
	return fmt.Sprintf("shard %d cannot move, because group %d lacks %s of %s for the move", m.Shard, m.Group, Size(m.Lacking), resource(m.OfDisk))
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
	j.hiddenMap()
	j.repeatedKeys()
}

func (j *judge) repeatedKeys() {
	for m := range j.answering {
		if m.Facts.Shards.RepeatsKeys {
			j.find(MapHidden, j.Name+" has keyspace-scope cluster, so SCAN and DBSIZE of its cluster clients cover each key several times",
				"If all clients use cluster mode, run CONFIG SET keyspace-scope group.")
			return
		}
	}
}

func (j *judge) hiddenMap() {
	for m := range j.answering {
		if m.Facts.Shards.HidesMap {
			j.find(MapHidden, j.Name+" "+HiddenMap, ShowMap+":").Command = "diskvctl --addr " + input.ShellWord(m.Address) + " " + EndForwarding
			return
		}
	}
}
