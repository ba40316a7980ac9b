package powercut

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"diskv/cmd/crashreplay/internal/volume"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// These kinds of violations show that a power cut has destroyed something.
const (
	lostData = "lost data" // as in package workload
	damage   = "damage"
)

func violation(kind string, err error) error {
	return &workload.Violation{Kind: kind, Text: err.Error()}
}

// series is some rounds on one site, under one workload.
type series struct {
	site
	options *Options
	result  *Result
	random  *rand.Rand
	journal *log.Logger

	ctx   context.Context // ends at the first violation or error, which is its cause
	abort context.CancelCauseFunc

	witness     *witness
	stopWitness func()
	spoiled     *machine // has a bad sector in this round
}

// playSeries plays a script, and adds to the result. Only a series that fails leaves its directory.
func playSeries(ctx context.Context, o *Options, system volume.System, sc script, dir string, result *Result) error {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}
	journal, err := os.Create(filepath.Join(dir, "cuts.log"))
	if err != nil {
		return err
	}
	defer func() { _ = journal.Close() }() // it has no buffer
	s := &series{
		site: site{dir: dir}, options: o, result: result, witness: &witness{seed: sc.seed},
		random: rand.New(rand.NewPCG(sc.seed, 0)), journal: log.New(journal, "", log.Ltime|log.Lmicroseconds),
	}
	s.ctx, s.abort = context.WithCancelCause(ctx)
	defer s.abort(nil)
	err = s.open(s.ctx, system, sc.layout, o)
	if err == nil {
		err = s.play(sc)
	}
	if ctx.Err() != nil { // the interruption explains any error
		return errors.Join(s.close(), os.RemoveAll(dir))
	}
	if errors.As(err, &result.Violation) {
		result.Dir = dir
		err = errors.Join(s.saveDisks(), os.WriteFile(filepath.Join(dir, "violation.txt"), []byte(result.Violation.Details()), 0o600))
	}
	err = errors.Join(err, s.close())
	if err != nil {
		return fmt.Errorf("%w (see %s)", err, dir)
	}
	if result.Violation != nil {
		return nil
	}
	return os.RemoveAll(dir)
}

func (s *series) logf(format string, args ...any) { s.journal.Printf(format, args...) }

// play plays the rounds under the workload. It returns the first violation or error.
func (s *series) play(sc script) error {
	client, err := process.ClientOptions.Open(s.ctx, s.group.Public...)
	if err != nil {
		return err
	}
	defer client.Close()
	load := workload.Start(s.ctx, workload.Options{
		Client: client, Clients: 4, Members: s.group.Public, Seed: sc.seed, LongMarks: sc.valuesOnDisk,
		Pause: 60 * time.Millisecond, Timeout: 12 * time.Second,
		Record: func(workload.Op) {}, Violate: s.violate,
	})
	for _, scenario := range sc.rounds {
		if err := s.round(scenario); err != nil {
			s.abort(err)
			break
		}
	}
	load.Verify()
	s.result.Writes += load.Writes() + s.witness.acked.Load()
	return context.Cause(s.ctx)
}

// violate ends the series with a violation of the workload. A control leaves the verdict to the witness, because the
// workload has many names for a lost write, and some of them also have other causes.
func (s *series) violate(v *workload.Violation) {
	if !s.options.Control {
		s.abort(v)
	}
}

func (s *series) round(scenario Scenario) error {
	s.logf("round %s", scenario.Name)
	s.stopWitness = s.witness.start(s.ctx, s.group.Public)
	defer s.stopWitness()
	if err := s.awaitWrites(); err != nil {
		return err
	}
	if err := scenario.play(s); err != nil {
		return err
	}
	s.stopWitness()
	if err := s.group.Start(); err != nil {
		return err
	}
	return s.checkMembers()
}

// awaitWrites waits for some more acknowledged writes.
func (s *series) awaitWrites() error {
	goal := s.witness.acked.Load() + 10 + s.random.Int64N(50)
	err := process.Await(s.ctx, "writes", func() error {
		if missing := goal - s.witness.acked.Load(); missing > 0 {
			return fmt.Errorf("%d are not acknowledged", missing)
		}
		return nil
	})
	if err != nil {
		return violation("service", err)
	}
	return nil
}

// checkMembers requires that every member comes back by itself, with its own disk and all acknowledged writes.
func (s *series) checkMembers() error {
	if err := s.group.Ready(s.ctx); err != nil {
		return violation("recovery", err)
	}
	for _, m := range s.machines {
		if err := s.witness.check(s.ctx, m.Member); err != nil {
			return err
		}
		if err := m.Alarm(); err != nil {
			return violation("process", err)
		}
		if err := s.checkEpoch(m); err != nil {
			return err
		}
	}
	if s.spoiled != nil {
		if repaired := s.spoiled.volume.Drive.Repair(); repaired > 0 {
			s.result.BadSectors++
		}
	}
	s.spoiled = nil
	return nil
}

// checkEpoch finds a member that has given up its disk without a reason. The group would hide that by a copy.
func (s *series) checkEpoch(m *machine) error {
	epoch, err := m.Number("epoch")
	if err != nil {
		return violation("service", errors.Join(err, m.Err()))
	}
	if epoch != m.epoch && m != s.spoiled {
		return violation(damage, fmt.Errorf("%s counts its disk as lost after a power cut", m.Name))
	}
	m.epoch = epoch
	return nil
}
