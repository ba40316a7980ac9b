package replica

import "diskv/paxos"

// replayStop ends the execution of a replay before a slot that needs a damaged value. A replay has no peers, and a
// command that misses its value ruins the state. So the driver loads once more, with [Config.StopReplayAt]. The
// replica then takes all records, and has its promise and its votes. It applies the remaining slots after its start, like a
// member with a backlog, which gets a damaged value or a snapshot from its peers.
type replayStop struct {
	at      paxos.Slot // 0: the replay applies all chosen slots
	through paxos.Slot // the commit index at the start, after a stop
}

// holds reports whether a slot must wait for the start.
func (s *replayStop) holds(slot paxos.Slot) bool { return s.at != 0 && slot >= s.at }

// start ends the replay.
func (s *replayStop) start(commit paxos.Slot) {
	if s.at != 0 {
		*s = replayStop{through: commit}
	}
}

// pending reports whether slots of the stopped replay are left.
func (s *replayStop) pending(applied paxos.Slot) bool { return applied < s.through }
