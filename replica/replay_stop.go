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

// The load of a snapshot reads values too: the documents of its search indexes. If one is damaged, the driver loads once more with
// [cold.Config.LateIndexes]. The replay then executes no slot. The machine has its keys, from which it serves the peers, and counts
// as paused in a logged step, which completes it after the start.

// stopReplay sets the first slot that the replay leaves out; 0: none. loaded is the slot of the machine.
func (v *values) stopReplay(at, loaded paxos.Slot) {
	v.stop.at = at
	if v.incomplete() {
		v.stop.at = loaded + 1
		v.runner.turn.paused = true
	}
}

func (v *values) incomplete() bool { return v.machine != nil && v.machine.Incomplete() }

// complete runs that step, if the replay has ended. It takes the rest of the turn.
func (v *values) complete() error {
	if !v.started {
		return nil
	}
	v.machine.Complete()
	if goOn := v.runner.returned(); !goOn {
		return nil
	}
	return v.failure()
}
