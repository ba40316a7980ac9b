package kv

import (
	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/work"
)

// timeLimit returns command-time-limit as work.
func (s *Store) timeLimit() int { return int(s.setup.Settings.TimeLimit) * work.PerMilli }

// TakeOverruns returns the first overruns since the last call.
func (s *Store) TakeOverruns() []Overrun { return s.exec.Overruns.Take() }

// PauseEvery makes commands and queries call pause after about each interval of work; see
// [Store.Work]. The outcome never depends on the pauses. During one, the caller may read counts and
// settings, but must not look up keys, run a command, or take an image.
//
// If pause returns false, the command ends soon without undoing its changes. The store is
// useless afterwards.
func (s *Store) PauseEvery(interval int, pause func() bool) {
	s.exec.Pausing = exec.Pausing{Interval: interval}
	if pause == nil {
		return
	}
	s.exec.Pausing.Pause = func() bool {
		step := s.values.Suspend()
		defer s.values.Resume(step)
		return pause()
	}
}

// stallWork is the most work of a slot's commands before the store stalls, unless
// command-time-limit is lower. It belongs to the log format.
const stallWork = 1000 * work.PerMilli

// stall makes the store skip the commands that were proposed behind a long slot. Their log time is
// stale, so a lock would be granted already expired. The leader proposes them again.
type stall struct {
	slot uint64 // that has stalled the store; 0: none
	work int    // of the present slot's commands
}

// Stalled returns the slot whose work has stalled the store, or 0. A stalled store skips every
// command without a reply, until it applies an [origin.Mark] that has seen that slot.
func (s *Store) Stalled() uint64 {
	if s.pipeline.run.IsOpen() {
		return 0
	}
	return s.stall.slot
}

// countLoggedWork adds the work of a logged command to that of the store, and of the slot.
func (s *Store) countLoggedWork(used int) {
	s.work += int64(used)
	if !s.has(release.CommandTimeLimit) {
		return
	}
	s.stall.work += used
	long := s.stall.work >= min(stallWork, s.timeLimit()) && !s.pipeline.refusing()
	if long || s.indexes.DroppingSince(s.space.Slot) { // a drop tells the writes after it by their later slots
		s.stall.slot = s.space.Slot
	}
}

// skip takes the place of Apply in a stalled store.
func (s *stall) skip(command []byte) {
	if h, _, ok := origin.Cut(command); ok && h.Kind == origin.Mark && h.Seen == s.slot {
		*s = stall{}
	}
}
