package kv

// commit ends the changes of a command and reports them to the observer and the listener.
func (s *Store) commit() {
	s.unsaved += int64(len(s.space.Journal))
	for i := range s.space.Journal {
		if at := s.space.Journal[i].Before.Expiry(); s.space.Journal[i].Existed && at != 0 && at <= s.now() {
			s.expired++
		} else {
			s.noteLoss(&s.space.Journal[i])
		}
	}
	s.waiters.noteChanges(s.space.Journal)
	if len(s.pins.open) > 0 {
		s.pins.noteChanges(s.space.Journal)
	}
	for _, p := range s.published {
		s.listener(p)
	}
	if s.observer != nil {
		for i := range s.space.Journal {
			if c := &s.space.Journal[i]; c.Vacated != nil {
				s.observer.ChangedAll()
			} else if c.Undo == nil {
				s.observer.Changed(c.Before.Key(), s.reaping)
			}
		}
	}
	s.published = nil
	s.space.ForgetChanges()
}
