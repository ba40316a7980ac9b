package powercut

import (
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"time"

	"diskv/cmd/crashreplay/internal/drive"
	"diskv/cmd/crashreplay/internal/volume"
	"diskv/tests/support/process"
)

// A cut comes after a random number of writes and flushes of one drive, up to these limits.
const (
	requestsOfLoad  = 200
	requestsOfStart = 60
	requestsOfStop  = 30
)

// idleCut is the time after which the power fails although the drive has not got that many requests.
const idleCut = time.Second

// arm makes one of the drives hang within so many requests.
func (s *series) arm(requests int) <-chan struct{} {
	return pick(s.random, s.machines).volume.Drive.HangAfter(s.random.IntN(requests))
}

func (s *series) cutAll() error { return s.cutWhen(s.arm(requestsOfLoad), s.machines...) }

func (s *series) cutDuringStart() error {
	tripped := s.arm(requestsOfStart)
	if err := s.group.Start(); err != nil {
		return err
	}
	return s.cutWhen(tripped, s.machines...)
}

func (s *series) cutWhen(tripped <-chan struct{}, machines ...*machine) error {
	delay := pick(s.random, []time.Duration{0, 2 * time.Millisecond, 20 * time.Millisecond})
	select {
	case <-tripped:
	case <-time.After(idleCut):
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	for _, m := range machines {
		m.volume.Drive.Hang()
	}
	process.Sleep(s.ctx, delay) // more writes reach the caches
	return s.cut(machines...)
}

// cut cuts the power of some machines, and mounts and checks their disks. It does not start their processes.
func (s *series) cut(machines ...*machine) error {
	endangered := 0
	for _, m := range machines {
		loss := pick(s.random, drive.Losses)
		unflushed := m.volume.Drive.Cut(loss, s.random.Uint64())
		s.logf("%s loses %s of %d unflushed writes", m.Name, loss, unflushed)
		endangered += unflushed
	}
	kill(machines...)
	s.result.Cuts++
	if endangered > 0 {
		s.result.Unflushed++
	}
	errs := make([]error, len(machines))
	var reboots sync.WaitGroup
	for i, m := range machines {
		reboots.Go(func() { errs[i] = s.reboot(m) })
	}
	reboots.Wait()
	return errors.Join(errs...)
}

// exitTorn is the status of diskvlog verify for the normal result of a power cut, a torn end of the log.
const exitTorn = 3

// reboot mounts the disk of a machine again, and verifies its files.
func (s *series) reboot(m *machine) error {
	err := m.volume.Reboot()
	if errors.Is(err, volume.ErrUnmountable) {
		return violation("file system", fmt.Errorf("%s: %w", m.Name, err))
	}
	if err != nil {
		return err
	}
	_, err = s.options.Programs.Run(s.ctx, "diskvlog verify", m.Dir)
	exit, ended := errors.AsType[*exec.ExitError](err)
	switch {
	case !ended:
		return err
	case exit.ExitCode() == exitTorn:
		return nil
	}
	return violation(damage, err)
}
