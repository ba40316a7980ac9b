package volume

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
)

// command returns a command that a terminal's interrupt does not reach, so that it cannot break the cleanup.
func command(line ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// run runs a program. The error has its output, in one line.
func run(line ...string) error {
	out, err := command(line...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line[0], err, strings.Join(strings.Fields(string(out)), " "))
	}
	return nil
}

// sweeper is a process that removes what is left of a volume when its input ends. The kernel ends that input
// even if this process is killed.
type sweeper struct {
	cmd   *exec.Cmd
	input io.Closer
}

// The second pass catches a mount that was under way. The directory is empty unless an unmount has failed.
const sweep = `read -r _
for delay in 0 1; do
	sleep $delay
	for dir in "$2" "$3"; do umount --lazy --no-canonicalize "$dir"; rmdir "$dir"; done
	rmdir "$1" && exit
done`

func startSweeper(dir, mounted, served string) (*sweeper, error) {
	cmd := command("sh", "-c", sweep, "powercut-sweeper", dir, mounted, served)
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return &sweeper{cmd, input}, cmd.Start()
}

// finish lets the sweeper work now, and waits for it.
func (s *sweeper) finish() error {
	_ = s.input.Close() // Wait has the result
	return s.cmd.Wait()
}
