package kv

import (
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
