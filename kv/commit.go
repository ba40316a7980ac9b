package kv

import (
	"diskv/kv/internal/exec"
	"diskv/kv/internal/work"
)

// commit ends the changes in the journal, and reports them. a is the command that has made them, or nil for the removal of
// expired, evicted or dropped keys. It may pause, because a command can change millions of keys.
func (s *Store) commit(a *exec.Request) {
	journal := &s.space.Journal
	s.stats.unsaved += int64(journal.Changes)
	s.stats.expiredKeys += int64(journal.ExpiredKeys)
	s.stats.expiredFields += int64(journal.ExpiredFields)
	for c := range journal.All() {
		if at := c.Before.Expiry(); c.Existed && at != 0 && at <= s.now() {
			s.stats.expiredKeys++
		}
		s.observers.waiters.recordChange(c, a != nil && a.MayGrow)
		s.exec.Budget.Pass(work.Visit + len(c.Before.Key()))
	}
	if s.exec.Publisher.HasPending() {
		s.exec.Publisher.Deliver(&s.exec.Budget)
	}
	for _, observe := range s.plan.observers {
		observe(s, a)
	}
	s.values.Committed(&s.space)
	s.space.ForgetChanges()
}

// commitRemovals commits the removal of keys that no command has asked for.
func (s *Store) commitRemovals() {
	s.replan()
	s.commit(nil)
}

// discard undoes the present command.
func (s *Store) discard() {
	s.forgetReports()
	s.space.RollBack()
}

// forgetReports drops the messages and the reads of a command that will not count.
func (s *Store) forgetReports() {
	s.exec.Publisher.Discard()
	s.observers.reads.clear()
}
