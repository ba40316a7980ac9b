package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"diskv/tests/support/process"
)

const (
	// memoryInterval is the time between two readings of RssAnon, for which the kernel keeps no peak.
	memoryInterval = 10 * time.Millisecond
	// slotsInASecond is what the clock alone may add: expiry, eviction, and the one idle poll that is logged each second.
	slotsInASecond = 2
)

// costs are what the processes of a stage have spent.
type costs struct {
	slots    int64
	logBytes int64         // at the leader
	cpu      time.Duration // of all members, the proxy and the tools
	elapsed  time.Duration // until the program's end
}

// outcome is the result of one run of a case on one build.
type outcome struct {
	build    string
	failures []string
	digest   uint32 // of the replies that are left to the releases
	costs
	peak  int64 // the highest RssAnon of any member, in bytes; 0 in a recorded outcome
	slack int64 // the slots that timing alone could add to this run
}

func (o outcome) failed() bool { return len(o.failures) > 0 }

// runCase runs a case on new processes. An error means that it has no outcome, because they did not start or ctx has ended.
func runCase(ctx context.Context, b build, c testCase) (_ outcome, err error) {
	s, err := startStage(ctx, b, c)
	if err != nil && ctx.Err() == nil {
		s, err = startStage(ctx, b, c) // another process may have taken a port
	}
	if err != nil {
		return outcome{}, err
	}
	defer func() { err = errors.Join(err, s.close(), ctx.Err()) }()
	running, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(running, s.kill) // which ends each wait for a reply

	m := &meter{stage: s}
	go m.watchMemory(running)
	a := &app{ctx: running, stage: s, meter: m}
	defer a.close()
	o := outcome{build: b.name}
	a.play(func(a *app) {
		if c.setting.in(anyFull) {
			fill(a, c.memoryLimit())
		}
		a.connect().do(cmd("SET ready 1").gets("OK")) // a proxy opens its session with the first write
		a.measure()
		c.run(a)
		spent, err := m.spent(running)
		a.must(err)
		o.costs = spent
	})
	if err := s.crash(); err != nil {
		a.failures = append(a.failures, err.Error())
	}
	o.failures = a.failures
	o.digest = a.digest()
	o.peak = m.peak.Load()
	o.slack = a.slack.Load() + slotsInASecond*int64(time.Since(m.begun)/time.Second)
	return o, nil
}

// meter measures the processes of a stage from outside.
type meter struct {
	stage  *stage
	begun  time.Time
	before costs
	tools  time.Duration // the CPU time of the tools so far
	peak   atomic.Int64  // also during the preparation, because the limit always holds
}

func (m *meter) restart(ctx context.Context) (err error) {
	m.before, err = m.total(ctx)
	m.begun = time.Now()
	return err
}

// spent returns the costs since the last restart.
func (m *meter) spent(ctx context.Context) (costs, error) {
	elapsed := time.Since(m.begun)
	now, err := m.total(ctx)
	return costs{now.slots - m.before.slots, now.logBytes - m.before.logBytes, now.cpu - m.before.cpu, elapsed}, err
}

// total waits until the members have finished their work, and returns their costs since the start.
func (m *meter) total(ctx context.Context) (total costs, _ error) {
	s := m.stage
	if err := s.group.Converged(ctx); err != nil {
		return total, err
	}
	if err := s.group.AwaitField(ctx, "rdb_bgsave_in_progress", "0"); err != nil {
		return total, err
	}
	total.cpu = m.tools
	for _, p := range s.processes() {
		cpu, err := cpuTime(p.PID())
		if err != nil {
			return total, err
		}
		total.cpu += cpu
	}
	metrics, err := s.leader.Get("/metrics")
	if err != nil {
		return total, err
	}
	total.slots, err = numberAfter(metrics, "diskv_slot_commit ")
	if err != nil {
		return total, err
	}
	total.logBytes, err = numberAfter(metrics, "diskv_log_written_bytes_total ")
	return total, err
}

// watchMemory follows the peak of the members until ctx ends.
func (m *meter) watchMemory(ctx context.Context) {
	for process.Sleep(ctx, memoryInterval) {
		for _, member := range m.stage.members() {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", member.PID())) // stage.crash reports a member that has ended
			if kib, err := numberAfter(string(status), "RssAnon:"); err == nil {
				m.peak.Store(max(m.peak.Load(), kib<<10))
			}
		}
	}
}

// cpuTime reads the CPU clock of a process, as clock_getcpuclockid(3) names it. /proc has only steps of 10 ms.
func cpuTime(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// numberAfter returns the number behind the label that begins a line of a text.
func numberAfter(text, label string) (int64, error) {
	for line := range strings.Lines(text) {
		rest, found := strings.CutPrefix(line, label)
		if words := strings.Fields(rest); found && len(words) > 0 {
			number, err := strconv.ParseFloat(words[0], 64)
			return int64(number), err
		}
	}
	return 0, fmt.Errorf("no line begins with %q", label)
}
