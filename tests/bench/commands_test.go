package bench

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/tests/everycommand"
	"diskv/tests/support/process"
)

// metered reads the CPU time of a process from its clock, which only Linux offers.
func metered(b *testing.B, addr string, pid int) everycommand.Metered {
	b.Helper()
	dialCache(b, addr) // waits until it listens
	return everycommand.Metered{Addr: addr, CPU: func() time.Duration {
		const scheduledTime = 2
		var t unix.Timespec
		require.NoError(b, unix.ClockGettime(int32(^pid<<3|scheduledTime), &t))
		return time.Duration(t.Nano())
	}}
}

// One node and a Valkey that syncs each write get each command in pipelines. valkey-server must be in the PATH.
func BenchmarkCommands(b *testing.B) {
	ports, err := process.FreePorts(1)
	require.NoError(b, err)
	_, port, _ := strings.Cut(ports[0], ":")
	dir := b.TempDir()
	valkey, err := process.Spawn(exec.Command("valkey-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", dir,
		"--appendonly", "yes", "--appendfsync", "always"), filepath.Join(dir, "log"))
	require.NoError(b, err)
	defer valkey.Kill()
	g := process.StartGroup(b, process.Options{Size: 1, Alone: true})
	defer g.Kill()

	costs := everycommand.Costs(b, metered(b, g.Public[0], g.Members[0].PID()), metered(b, ports[0], valkey.PID()))
	fmt.Printf("%-52s %-18s %9s %9s %6s\n", "call", "value", "Valkey µs", "diskv µs", "ratio")
	for _, c := range costs {
		fmt.Printf("%-52.52s %-18s %9.1f %9.1f %6.1f\n", c.Call, c.Value, 1e6*c.Theirs.Seconds(), 1e6*c.Ours.Seconds(), c.Ratio())
	}
	b.ReportMetric(costs[0].Ratio(), "highest-ratio")
	b.ReportMetric(costs[len(costs)/2].Ratio(), "median-ratio")
}
