// Package memguard keeps a tool from taking the memory of a member.
//
// A tool that replays a log builds the whole state, often on a member's machine or in its container. When the memory runs out
// there, the kernel kills the largest process, which is the member. No file tells beforehand how much a replay takes, and the
// member may grow meanwhile. So the guard measures the free memory all the time:
//
//  1. It sets Go's memory limit to the tool's budget. The collector and the workspace of datadir follow that limit, and
//     the workspace moves values to the disk.
//  2. If the process outgrows its budget all the same, the guard cancels its [Optional] work.
//  3. If that does not help and a member shares the memory, the guard ends the process with an error.
//
// In the pod of a member the tool does not begin at all. Kubernetes may kill the whole container for one allocation
// between two measurements, and a job with its own memory is one command away.
//
// It exits instead of returning an error. That covers each allocation, and no repair can mistake a lack of memory for damage.
// The tools survive a crash at any point, so they survive this too.
package memguard

import (
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/collector"
)

const (
	overrideFlag = "ignore-memory"
	// interval is the time between two measurements. A tool grows by a few MiB in it.
	interval = 5 * time.Millisecond
	// leastLimit keeps the collector from running all the time.
	leastLimit = 24 << 20
)

// usualLimit is Go's memory limit without a guard. It is 0 before Enable.
var usualLimit int64

// Enable sets the usual memory limit of a tool, and turns the guard on. Only main calls it, because the guard owns the process.
func Enable(maxMemory int64) {
	collector.Limit(maxMemory)
	usualLimit = debug.SetMemoryLimit(-1) // -1 only reads it
}

// Shrink lowers the memory limit to the present budget. It is for commands that stream, and never refuses one.
func Shrink() {
	if usualLimit != 0 {
		limitTo(newWatch(os.DirFS("/")).measure().budget)
	}
}

// limitTo sets Go's memory limit. That is a soft one, so it stays below the budget.
func limitTo(budget int64) {
	debug.SetMemoryLimit(min(usualLimit, max(budget/8*7, leastLimit)))
}

// Protect guards a command that builds a state, and gives it the flag that overrides the guard.
func Protect(cmd *cobra.Command) *cobra.Command { return ProtectUnless(cmd, new(false)) }

// ProtectUnless is [Protect] for a command that builds no state if one of its flags is set.
func ProtectUnless(cmd *cobra.Command, stateless *bool) *cobra.Command {
	ignore := cmd.Flags().Bool(overrideFlag, false, "go on when memory is short, even if that may get a member on this machine killed")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if usualLimit == 0 || *stateless {
			Shrink()
			return run(cmd, args)
		}
		volunteer()
		if *ignore {
			debug.SetMemoryLimit(usualLimit)
			return run(cmd, args)
		}
		w := newWatch(os.DirFS("/"))
		if err := w.refuseInPod(os.Getenv("DISKV_ADVERTISE"), cmd.CommandPath()); err != nil {
			return err
		}
		limitTo(w.measure().budget)
		go guard(w, cmd.Root().Name())
		return run(cmd, args)
	}
	return cmd
}

// KeepOutOfPods lets a command refuse to run in the pod of a member. It is for those that build no state, but hold whole keys.
func KeepOutOfPods(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if usualLimit == 0 {
			return run(cmd, args)
		}
		if err := newWatch(os.DirFS("/")).refuseInPod(os.Getenv("DISKV_ADVERTISE"), cmd.CommandPath()); err != nil {
			return err
		}
		return run(cmd, args)
	}
	return cmd
}

// volunteer asks the kernel to kill this process first if the memory runs out. Other systems than Linux lack the file.
func volunteer() { _ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0o600) }

// guard ends the process when it outgrows its budget.
func guard(w *watch, program string) {
	const roundsPerSearch = 200
	for round := 1; len(w.scopes) > 0; round++ {
		if round%roundsPerSearch == 0 {
			w.findMembers()
		}
		m := w.relieve()
		if m.short() {
			refuse(program, w.refusal(m))
		}
		limitTo(m.budget)
		time.Sleep(m.pause())
	}
}

func refuse(program string, err error) {
	if _, terminal := cli.TerminalWidth(os.Stderr); terminal {
		fmt.Fprint(os.Stderr, "\r\x1b[K") // removes a progress bar
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", program, err)
	os.Exit(cli.ExitFailure)
}
