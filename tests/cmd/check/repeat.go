package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"diskv/tests/support/change"
)

const (
	// leastRounds is enough for both leaders of a steady group. These rounds run even if the time is over.
	leastRounds = 2
	// mostRounds ends the repetition of quick tests early.
	mostRounds = 200
	// hang is the time after which a round counts as hung.
	hang = 5 * time.Minute
)

// repeatTests runs rounds of all repetitions, two at a time, until the time is over or one fails.
func (c *checker) repeatTests(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "diskv-check-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var programs []string
	for i, r := range c.repeated {
		programs = append(programs, filepath.Join(dir, strconv.Itoa(i)+".test"))
		if err := r.compile(ctx, programs[i]); err != nil {
			return err
		}
	}

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go keepBusy(ctx)
	deadline := time.Now().Add(c.repeatFor)
	var begun, ended atomic.Int64
	var workers sync.WaitGroup
	for range max(runtime.GOMAXPROCS(0), 2) {
		workers.Go(func() {
			for ctx.Err() == nil {
				n := int(begun.Add(1) - 1)
				i, round := n%len(programs), n/len(programs)+1
				if round > mostRounds || round > leastRounds && time.Now().After(deadline) {
					return
				}
				if err := c.repeated[i].run(ctx, programs[i], round); err != nil {
					stop(err)
				}
				ended.Add(1)
			}
		})
	}
	workers.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	fmt.Printf("Each new or edited test has passed %d rounds.\n", int(ended.Load())/len(programs))
	return nil
}

// keepBusy takes one CPU from the tests, as the other steps of CI do.
func keepBusy(ctx context.Context) {
	for ctx.Err() == nil {
		runtime.Gosched()
	}
}

func (r repetition) pattern() string { return relative(r.module, []string{r.dir})[0] }

func (r repetition) compile(ctx context.Context, program string) error {
	return show(command(ctx, r.module, goTool, "test", "-c", "-vet=off", "-tags="+r.tags, "-o", program, r.pattern()))
}

// run runs the tests once. The number of the round decides their order, and the leader of a steady group.
func (r repetition) run(ctx context.Context, program string, round int) error {
	leader := fmt.Sprint("STEADY_LEADER=", 1+round%2)
	tests := change.Pattern(r.tests)
	cmd := command(ctx, r.dir, program, "-test.run="+tests, fmt.Sprint("-test.shuffle=", round), "-test.timeout="+hang.String())
	cmd.Env = append(cmd.Environ(), leader)
	out, err := cmd.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); !failed {
		return err
	}
	return fmt.Errorf("%sRound %d has failed. Repeat it with:\n  %s go -C %s test -tags=%s %s -run '%s' -shuffle %d -count 20",
		out, round, leader, r.module, r.tags, r.pattern(), tests, round)
}
