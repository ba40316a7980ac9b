package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// patience is the time after the deadline of its step at which a command counts as hung. The longest test needs 7 minutes on a slow machine.
const patience = 10 * time.Minute

var errHung = errors.New("a command hangs")

// search is the run of one step.
type search struct {
	ctx      context.Context
	out      io.Writer
	seed     uint64
	deadline time.Time
	whole    bool // a list runs to its end, also beyond the deadline

	// These count in the unit of the step.
	done, skipped atomic.Int64
	total         int // 0 if the search has no end
}

func (s *search) left() time.Duration { return time.Until(s.deadline) }

// owesParts reports whether the step must go on, whatever the time.
func (s *search) owesParts() bool {
	return s.whole && s.done.Load()+s.skipped.Load() < int64(s.total)
}

// hungAt returns the time at which a command that begins now counts as hung.
func (s *search) hungAt() time.Time {
	if s.whole && s.left() < 0 {
		return time.Now().Add(patience)
	}
	return s.deadline.Add(patience)
}

// lasting returns the time for a command that needs a reserve to start and to end.
func (s *search) lasting(reserve time.Duration) time.Duration {
	return max(s.left()-reserve, time.Second).Round(time.Second)
}

func (s *search) summary(unit string) string {
	text := fmt.Sprint(s.done.Load())
	if s.total > 0 {
		text += fmt.Sprint(" of ", s.total)
	}
	text += " " + unit
	if n := s.skipped.Load(); n > 0 {
		text += fmt.Sprintf(", %d skipped", n)
	}
	return text
}

// shell runs a command line, and returns its output. After a failure it prints the output, and the line
// that repeats the command.
func (s *search) shell(format string, args ...any) (string, error) {
	line := fmt.Sprintf(format, args...)
	_, _ = fmt.Fprintf(s.out, "%.150s\n", line)
	ctx, cancel := context.WithDeadlineCause(s.ctx, s.hungAt(), errHung)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
	cmd.Env = append(os.Environ(), fmt.Sprint("SEED=", s.seed))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = 10 * time.Second
	cmd.Cancel = func() error {
		if s.ctx.Err() != nil {
			return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
		}
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGQUIT) // Go programs print their goroutines
	}
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
	}
	if err != nil {
		_, _ = fmt.Fprintf(s.out, "%s\n%v; to repeat it: export SEED=%d; %s\n", out, err, s.seed, line)
	}
	return string(out), err
}

// count adds to done each number that precedes some words in the output of a command.
func (s *search) count(out, words string) {
	for _, match := range regexp.MustCompile(`(\d+) `+words).FindAllStringSubmatch(out, -1) {
		n, _ := strconv.ParseInt(match[1], 10, 64)
		s.done.Add(n)
	}
}

// parts runs the parts 0 to n-1 until one fails or the time is over. Each worker runs at least one.
// It begins another one if half the time of its quickest one is left.
func (s *search) parts(n, workers int, run func(i int) error) error {
	var (
		next    atomic.Int64
		failure atomic.Pointer[error]
		group   sync.WaitGroup
	)
	for range workers {
		group.Go(func() {
			quickest := patience
			for failure.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				begun := time.Now()
				err := run(i)
				if err != nil {
					failure.CompareAndSwap(nil, &err)
				}
				quickest = min(quickest, time.Since(begun))
				if s.left() <= quickest/2 && !s.owesParts() {
					return
				}
			}
		})
	}
	group.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// record counts the named tests in the output of go test -v. Each must appear there.
func (s *search) record(out string, names []string) error {
	for _, name := range names {
		switch {
		case strings.Contains(out, "--- PASS: "+name+" "):
			s.done.Add(1)
		case strings.Contains(out, "--- SKIP: "+name+" "):
			s.skipped.Add(1)
			reason := regexp.MustCompile(`.*\n *--- SKIP: ` + regexp.QuoteMeta(name) + " ")
			_, _ = fmt.Fprintln(s.out, reason.FindString(out))
		default:
			return fmt.Errorf("%s has not run: adapt tests/cmd/soak/steps.go", name)
		}
	}
	return nil
}

func shuffle[T any](seed uint64, list []T) {
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
