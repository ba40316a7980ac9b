package fetch

import (
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Salvage is the last work of a member whose log needs a lost value. The operator will begin a new group from the files of one
// member, and lose each value that is damaged there. So the member first reads all its values, and repairs those that a peer has.
//
// It then stays for as long as its peers ask for values. One that still reads its own files may have no question for minutes. So
// it keeps the others running by asking for the lost value again.
type Salvage struct {
	fetcher *Fetcher
	lost    cold.Name
	audit   *audit

	damaged  []*cold.Fetch // that the claim is repairing
	claim    Claim
	attempts int // for these values

	remindAt   time.Duration
	workedAt   time.Duration
	Unrepaired int // the values that no peer has supplied
}

const (
	// salvageAttempts limits the questions for a value that some peer does not answer.
	salvageAttempts = 5
	// remindInterval is the time between two questions for the lost value.
	remindInterval = time.Second
	// quietTime is the time without own work or questions of peers after which a salvage ends.
	quietTime = 10 * time.Second
)

// audit is the job that reads the next values.
type audit struct {
	next    cold.Audit
	damaged []*cold.Fetch // belongs to the worker, like done
	done    bool
	running bool
}

// Work implements [cold.Job].
func (a *audit) Work() { a.damaged, a.done = a.next(Portion) }

// NewSalvage returns the salvage of a fetcher's machine, which must never go on with its paused command.
func NewSalvage(f *Fetcher, lost cold.Name) *Salvage {
	return &Salvage{fetcher: f, lost: lost, audit: &audit{next: f.machine.Audit()}, workedAt: f.Now}
}

// Step continues the salvage. It returns true when the member may end.
func (s *Salvage) Step() (ended bool) {
	f, a := s.fetcher, s.audit
	switch {
	case a.running || !s.claim.Ready():
	case len(s.damaged) > 0:
		s.retry()
	case len(a.damaged) > 0:
		s.damaged = a.damaged
		a.damaged = nil
		s.attempts = 1
		f.Add(&s.claim, s.damaged...)
	case !a.done:
		s.read()
	default:
		return f.Now >= max(s.workedAt, f.askedAt)+quietTime
	}
	s.workedAt = f.Now
	s.remind()
	return false
}

func (s *Salvage) read() {
	s.audit.running = true
	s.fetcher.out.Run(s.audit)
}

// retry asks again for the values whose failure is not final. Without any, it reads on.
func (s *Salvage) retry() {
	s.damaged = slices.DeleteFunc(s.damaged, func(v *cold.Fetch) bool {
		failure, failed := s.claim.Failure(v.Ref)
		final := failure.Lost || s.attempts == salvageAttempts
		if failed && final {
			s.Unrepaired++
		}
		return !failed || final
	})
	s.attempts++
	s.Close()
	s.fetcher.Add(&s.claim, s.damaged...)
	if len(s.damaged) == 0 && !s.audit.done {
		s.read()
	}
}

func (s *Salvage) remind() {
	f := s.fetcher
	if f.Now < s.remindAt {
		return
	}
	s.remindAt = f.Now + remindInterval
	for id := range f.Peers.All() {
		f.out.Send(id, paxos.ValueRequest(s.lost))
	}
}

// Close releases the values under repair.
func (s *Salvage) Close() { s.fetcher.Release(&s.claim) }
