package health

import (
	"fmt"

	"diskv/internal/sys/input"
)

// Shards describes the obstacles of a member of a sharded group.
type Shards struct {
	// A leader knows the shard that stays in its group, because its receiver lacks some bytes of memory for the rest of the move.
	Misfit, MisfitGroup, Lacking int64
	// Starved is the number of a leader's own group if frozen shards wait for its memory, or else 0.
	Starved int64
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
		HidesMap: r.flag("forwarding_hides_slot_map"),
	}
	if r.flag("frozen_shards_lack_memory") {
		s.Starved = r.number("group")
	}
	return s
}

// Stuck describes the misfit, or returns "".
func (s *Shards) Stuck() string {
	if s.Lacking == 0 {
		return ""
	}
	return fmt.Sprintf("shard %d cannot move, because group %d lacks %s of memory for the move", s.Misfit, s.MisfitGroup, Size(s.Lacking))
}

// Starving describes the shards that nobody serves, with the command that ends that, or returns "".
func (s *Shards) Starving() (text, command string) {
	if s.Starved == 0 {
		return "", ""
	}
	return fmt.Sprintf("nobody serves the shards on their way to group %d, because it has run out of memory", s.Starved), fmt.Sprint("shard call-off ", s.Starved)
}

// shards finds the obstacles of a resharding.
func (j *judge) shards() {
	for m := range j.answering {
		if s := &m.Facts.Shards; s.Lacking > 0 {
			j.find(shardMisfits, s.Stuck()+"; "+j.Name+" still serves it",
				fmt.Sprintf("Raise the maxmemory or --max-memory of group %d, or delete keys there or in the moving shards.", s.MisfitGroup))
		}
		if text, command := m.Facts.Shards.Starving(); text != "" {
			// The text has the command, because status shows only the remedy of the full memory.
			command = "diskvctl --addr " + input.ShellWord(m.Address) + " " + command
			j.find(shardMisfits, text+"; to return them to their old groups, run "+command, "Raise its maxmemory or --max-memory, or call the move off.")
		}
	}
	for m := range j.answering {
		if m.Facts.Shards.HidesMap {
			j.find(mapHidden, j.Name+" "+HiddenMap, ShowMap+":").Command = "diskvctl --addr " + input.ShellWord(m.Address) + " " + EndForwarding
			return
		}
	}
}
