package kv

import "diskv/kv/internal/work"

// pausing lets the owner of the store do other work in the middle of a long command.
type pausing struct {
	interval int
	pause    func() bool // nil: no pauses
	ruined   bool        // a dropped command has left the state half changed
}

// PauseEvery makes commands and queries call pause after about each interval of work; see
// [Store.Work]. The outcome never depends on the pauses. During one, the caller may read counts and
// settings, but must not look up keys, run a command, or take an image.
//
// If pause returns false, the command ends soon without undoing its changes. The store is
// useless afterwards.
func (s *Store) PauseEvery(interval int, pause func() bool) {
	s.pausing = pausing{interval: interval, pause: pause}
}

func (p *pausing) enable(b *work.Budget) {
	if p.pause != nil {
		b.PauseEvery(p.interval, p.pause)
	}
}

// reapMany is [Store.reap] for any number of keys, with pauses.
func (s *Store) reapMany(n int) {
	for ; n > reapPerBatch && s.now() >= s.space.Due; n -= reapPerBatch {
		s.reap(reapPerBatch)
		if p := &s.pausing; p.pause != nil && !p.pause() {
			return
		}
	}
	s.reap(n)
}
