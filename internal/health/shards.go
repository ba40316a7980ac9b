package health

import (
	"fmt"

	"diskv/internal/sys/input"
)

// Shards describes the obstacles of a member of a sharded group.
type Shards struct {
	// A leader knows the shard that stays in its group, because its receiver lacks some bytes of memory for the rest of the move.
	Misfit, MisfitGroup, Lacking int64
	// LacksDisk means that those bytes are disk space.
	LacksDisk bool
	// Starved is the number of a leader's own group if frozen shards wait for its memory, or else 0.
	Starved int64
	// StarvedOfDisk means that they wait for its disk space.
	StarvedOfDisk bool
	// HidesMap means that the member forwards commands, although a client has lately asked it for the slot map.
	HidesMap bool
}

// The words for [Shards.HidesMap].
const (
	HiddenMap     = "forwards commands, so its cluster clients get no MOVED, and miss the groups that join or leave"
	ShowMap       = "If all clients use cluster mode, turn forwarding off"
	EndForwarding = "option set forward no"
)

func (r *reader) shards() Shards {
	s := Shards{
		Misfit: r.number("misfit_shard"), MisfitGroup: r.number("misfit_group"), Lacking: r.number("misfit_lacking_bytes"),
		LacksDisk: r.flag("misfit_lacks_disk"), HidesMap: r.flag("forwarding_hides_slot_map"),
	}
	if r.flag("frozen_shards_lack_memory") {
		s.Starved = r.number("group")
		s.StarvedOfDisk = r.flag("disk_low")
	}
	return s
}

// Stuck describes the misfit, or returns "".
func (s *Shards) Stuck() string {
	if s.Lacking == 0 {
		return ""
	}
	return fmt.Sprintf("shard %d cannot move, because group %d lacks %s of %s for the move", s.Misfit, s.MisfitGroup, Size(s.Lacking), resource(s.LacksDisk))
}

// remedy returns the next step for the misfit.
func (s *Shards) remedy() string {
	if s.LacksDisk {
		return fmt.Sprintf("Free some space on the disks of group %d, enlarge them, or delete keys in the moving shards.", s.MisfitGroup)
	}
	return fmt.Sprintf("Raise the maxmemory or --max-memory of group %d, or delete keys there or in the moving shards.", s.MisfitGroup)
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
		if s := &m.Facts.Shards; s.Lacking > 0 {
			j.find(shardMisfits, s.Stuck()+"; "+j.Name+" still serves it", s.remedy())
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
	for m := range j.answering {
		if m.Facts.Shards.HidesMap {
			j.find(MapHidden, j.Name+" "+HiddenMap, ShowMap+":").Command = "diskvctl --addr " + input.ShellWord(m.Address) + " " + EndForwarding
			return
		}
	}
}
