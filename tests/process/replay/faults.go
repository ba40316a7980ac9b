package replay

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"diskv/tests/process"
)

// suffering is a fault in progress. It owns its members until it ends.
type suffering struct {
	*run
	*part
	Fault
	ctx     context.Context //nolint:containedctx // of the run
	chance  *rand.Rand
	members []*process.Member
	rec     *Record
}

// injections maps each kind of fault to the function that injects and heals it. When the
// function returns, the members are healthy again.
var injections = map[Kind]func(s *suffering) error{
	Kill: (*suffering).kill, KillAt: (*suffering).killAt, KillAll: (*suffering).kill, Pause: (*suffering).pause,
	Lost: (*suffering).lose, Damaged: (*suffering).damage, Old: (*suffering).old, Swapped: (*suffering).swap,
	Partition: (*suffering).partition, OneWay: (*suffering).oneWay, Delay: (*suffering).delay,
	Disorder: (*suffering).disorder, Flapping: (*suffering).flap, Disconnect: (*suffering).disconnect,
	Power: (*suffering).power, PowerAll: (*suffering).power, SyncError: (*suffering).syncError, IOError: (*suffering).ioError,
	ShortWrite: (*suffering).shortWrite, NoSpace: (*suffering).noSpace, SlowDisk: (*suffering).slowDisk,
}

// suffer injects a fault and returns when its members are healthy again.
func (r *run) suffer(ctx context.Context, f Fault, rec *Record) error {
	s := &suffering{run: r, part: r.parts[f.Group], Fault: f, ctx: ctx, chance: rand.New(rand.NewPCG(f.Seed, 1)), rec: rec}
	for _, m := range f.Members {
		s.members = append(s.members, s.group.Members[m])
	}
	seen := s.lostDisks()
	err := injections[f.Kind](s)
	lost := s.lostDisks() > seen
	if err == nil && lost && !f.Kind.mayLose() && !s.anyDamaged() {
		err = errors.New("a member takes its disk for lost, which it is not")
	}
	for _, m := range f.Members {
		s.damaged[m] = !lost && (s.damaged[m] || f.Kind == Damaged)
	}
	return err
}

// anyDamaged reports whether a member has a damaged file that it has not detected yet.
func (s *suffering) anyDamaged() bool {
	return slices.ContainsFunc(s.Members, func(m int) bool { return s.damaged[m] })
}

// mayLose reports whether a member may declare its disk lost after a fault.
func (k Kind) mayLose() bool { return k == Lost || k == Damaged || k == Old }

// lostDisks counts the members' messages about lost disks.
func (s *suffering) lostDisks() int {
	n := 0
	for _, m := range s.members {
		n += strings.Count(m.Output(), "has lost its disk")
	}
	return n
}

// told prints and records the details of a fault.
func (s *suffering) told(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.records.detail(s.rec, text)
	s.say("%-11s %s  %s", s.Kind, s.called(fmt.Sprint(s.Members)), text)
}

// healed records the end of the injection. The members now recover.
func (s *suffering) healed() { s.records.heal(s.rec, s.now()) }

// wait waits for d or the end of the run.
func (s *suffering) wait(d time.Duration) error {
	select {
	case <-s.ctx.Done():
		return s.ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// each calls f for every member until one call fails.
func (s *suffering) each(f func(m *process.Member) error) error {
	for _, m := range s.members {
		if err := f(m); err != nil {
			return err
		}
	}
	return nil
}

// whole marks the fault as healed and waits until all its members vote and have a leader.
func (s *suffering) whole() error {
	s.healed()
	return s.each(s.voter)
}

// until calls f until it returns nil, but at most for o.Patience.
func (s *suffering) until(what string, f func() error) error {
	deadline := time.Now().Add(s.o.Patience)
	for {
		err := f()
		if err == nil {
			return nil
		}
		if errors.Is(err, errEnded) || time.Now().After(deadline) {
			return fmt.Errorf("%s: %w", what, err)
		}
		if s.wait(20*time.Millisecond) != nil {
			return s.ctx.Err()
		}
	}
}

// errEnded reports a process that has ended on its own.
var errEnded = errors.New("the process has ended by itself")

// voter waits until a member votes again and has a leader.
func (s *suffering) voter(m *process.Member) error {
	return s.until(fmt.Sprintf("member %d does not come back", m.Index), func() error {
		if !m.Running() {
			return fmt.Errorf("%w:\n%s", errEnded, tail(m.Output()))
		}
		info, err := m.Info()
		switch {
		case err != nil:
			return err
		case info["phase"] != "member":
			return fmt.Errorf("it is %s: %s", info["phase"], info["not_ready_because"])
		case info["ready"] != "1":
			return fmt.Errorf("it is not ready: %s", info["not_ready_because"])
		}
		return nil
	})
}

// tail returns the end of a process's output.
func tail(output string) string {
	const most = 3000
	return output[max(0, len(output)-most):]
}
