package process

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Child is a child process of any program. The kernel kills it when this process ends.
type Child struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// ErrEnded reports the unexpected end of a process.
var ErrEnded = errors.New("the process has ended")

// Spawn starts a command and appends its output to the file log.
func Spawn(cmd *exec.Cmd, log string) (*Child, error) { return spawn(cmd, log, 0) }

// spawn is Spawn with a timer slack for the child. 0 selects the default.
func spawn(cmd *exec.Cmd, log string, slack time.Duration) (*Child, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Close() }() // the child has its own copy
	cmd.Stdout, cmd.Stderr = out, out
	// In its own process group, the child does not get a terminal's interrupt.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	c := &Child{cmd: cmd, log: log, ended: make(chan struct{})}
	started := make(chan error)
	go func() {
		defer close(c.ended)
		// Pdeathsig follows the parent's thread, so that thread must outlive the child.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		// go-fuse lets children inherit /dev/fuse. That would keep the mount of a dead parent
		// alive, and even a killed child would wait for it forever.
		_ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC)
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) // the child inherits it
		started <- cmd.Start()
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0)
		_ = cmd.Wait() // ProcessState has the result
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return c, nil
}

// Running reports whether the process exists, paused or not. A nil Child does not run.
func (c *Child) Running() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// Err returns nil while the process runs, and then [ErrEnded] with the last output.
func (c *Child) Err() error {
	if c.Running() {
		return nil
	}
	return fmt.Errorf("%w (%v); %s ends with:\n%s", ErrEnded, c.cmd.ProcessState, c.log, c.Tail())
}

// PID returns the process id.
func (c *Child) PID() int { return c.cmd.Process.Pid }

// Signal sends a signal to the process.
func (c *Child) Signal(s os.Signal) error { return c.cmd.Process.Signal(s) }

// Kill sends SIGKILL to a running process and waits for its end.
func (c *Child) Kill() {
	if c.Running() {
		_ = c.Signal(os.Kill) // fails only if the process has just ended
		<-c.ended
	}
}

// Stop sends SIGTERM and waits for the end of the process. It returns the exit status.
func (c *Child) Stop(ctx context.Context) (int, error) {
	if err := c.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	return c.Wait(ctx)
}

// Wait waits until the process ends. It returns the exit status, which is -1 after a signal.
func (c *Child) Wait(ctx context.Context) (int, error) {
	select {
	case <-c.ended:
		return c.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("the process of %s has not ended: %w", c.log, ctx.Err())
	}
}

// Output returns the whole log, including the output of earlier processes.
func (c *Child) Output() string {
	b, err := os.ReadFile(c.log)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// Tail returns the last 8 KiB of the log.
func (c *Child) Tail() string {
	out := c.Output()
	return out[max(0, len(out)-8<<10):]
}
