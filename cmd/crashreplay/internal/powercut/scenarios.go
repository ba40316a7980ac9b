package powercut

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"diskv/tests/support/process"
)

// Scenario is what happens in a round. It begins with ready members under load, and ends with all of them off.
type Scenario struct {
	Name, Text string

	needsGroup bool
	play       func(*series) error
}

// Scenarios lists all scenarios.
var Scenarios = []Scenario{
	{Name: "load", Text: "a cut under writes", play: (*series).cutAll},
	{Name: "twice", Text: "a second cut during the restart", play: cutTwice},
	{Name: "kill", Text: "a cut after SIGKILL and a restart, which finds data without an fsync", play: cutAfterKill},
	{Name: "stop", Text: "a cut during a clean stop", play: cutDuringStop},
	{Name: "one-first", Text: "a cut of one member, and of all while it catches up", play: cutOneFirst, needsGroup: true},
	{Name: "hung-flush", Text: "one drive finishes no flush, which its member must report", play: hangFlushes},
	{Name: "bad-sector", Text: "one member restarts with an unreadable sector", play: spoilSector, needsGroup: true},
}

func cutTwice(s *series) error {
	if err := s.cutAll(); err != nil {
		return err
	}
	return s.cutDuringStart()
}

func cutAfterKill(s *series) error {
	kill(s.machines...)
	return s.cutDuringStart()
}

func cutDuringStop(s *series) error {
	tripped := s.arm(requestsOfStop)
	for _, m := range s.machines {
		if err := m.Signal(syscall.SIGTERM); err != nil {
			return violation("process", errors.Join(err, m.Err()))
		}
	}
	return s.cutWhen(tripped, s.machines...)
}

func cutOneFirst(s *series) error {
	m := pick(s.random, s.machines)
	if err := s.cutWhen(m.volume.Drive.HangAfter(s.random.IntN(requestsOfLoad)), m); err != nil {
		return err
	}
	if err := s.awaitWrites(); err != nil {
		return err
	}
	if err := m.Start(); err != nil {
		return err
	}
	return s.cutWhen(m.volume.Drive.HangAfter(s.random.IntN(requestsOfLoad)), s.machines...)
}

// reportWithin is the ten seconds in which a member must report a hung disk, and some time for a busy machine.
const reportWithin = 15 * time.Second

// hangFlushes ends in a cut either during the hang, or after the member has come back by itself.
func hangFlushes(s *series) error {
	m := pick(s.random, s.machines)
	m.volume.Drive.Hang()
	if err := s.awaitHangReport(m); err != nil {
		return err
	}
	s.result.HungFlushes++
	if len(s.machines) > 1 {
		if err := s.awaitWrites(); err != nil {
			return err
		}
	}
	if s.random.IntN(2) == 0 {
		return s.cut(s.machines...)
	}
	m.volume.Drive.Resume()
	if err := m.Ready(s.ctx); err != nil {
		return violation("recovery", err)
	}
	return s.cutAll()
}

func (s *series) awaitHangReport(m *machine) error {
	for begun := time.Now(); time.Since(begun) < reportWithin && process.Sleep(s.ctx, 100*time.Millisecond); {
		if info, _ := m.Info(); info["disk_error"] != "" {
			return nil
		}
	}
	return violation("health", errors.Join(fmt.Errorf("%s does not report its hung disk within %v", m.Name, reportWithin), m.Err()))
}

// spoilSector makes a sector of an acknowledged value unreadable, in the log, the snapshot or a value file.
// The reboot has emptied the page cache, so the member meets the sector when it needs the value.
func spoilSector(s *series) error {
	if err := s.cutAll(); err != nil {
		return err
	}
	s.stopWitness()
	m := pick(s.random, s.machines)
	if err := m.volume.Reboot(); err != nil { // diskvlog has filled the page cache again
		return err
	}
	for _, fragment := range shuffled(s.random, s.witness.fragments()) {
		if m.volume.Drive.Spoil(fragment) > 0 {
			s.logf("%s has a bad sector", m.Name)
			s.spoiled = m
			break
		}
	}
	return nil
}
