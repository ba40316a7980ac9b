// Command crashreplay runs diskvd processes, injects crashes and other faults, and checks
// the histories of all clients. It writes a report of one page.
//
//	crashreplay run --scenario mixed --members 5 --duration 1h --seed 7
//	crashreplay replay crashreplay-mixed-7     inject the same faults again
//	crashreplay check crashreplay-mixed-7      check the saved history again
//	crashreplay enumerate                      test every state that a power cut may leave
//	crashreplay powercut                       cut the power on real file systems, as root
//	crashreplay list                           list scenarios and kinds of faults
//
// Package replay describes the runs and the files of a failure, package crashstates the
// enumeration, and package powercut the real file systems. --help has the flags and the exit statuses.
//
// SIGINT and SIGTERM end a run cleanly. After SIGKILL its processes end too, but the mounts
// of run (member-*-disk), network namespaces and bridge (cr*) stay until somebody removes them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
)

// The exit statuses are documented, so they must not change.
const (
	exitOK        = 0
	exitFailure   = 1 // the run failed or was interrupted
	exitUsage     = 2
	exitViolation = 3 // a violation was found, or a check did not finish
)

// errViolation ends a run after its violations are printed.
var errViolation = errors.New("a violation was found")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// app has the output streams of the program.
type app struct{ out, err io.Writer }

// run is main without the global state of the process.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	a := &app{stdout, stderr}
	p := cli.Program{Out: stdout, Err: stderr}
	err := p.Execute(ctx, a.root(), args)
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errViolation): // already printed
		return exitViolation
	case errors.As(err, new(cli.UsageError)):
		_, _ = fmt.Fprintf(stderr, "crashreplay: %v (see crashreplay --help)\n", err)
		return exitUsage
	}
	_, _ = fmt.Fprintf(stderr, "crashreplay: %v\n", err)
	return exitFailure
}

func (a *app) root() *cobra.Command {
	root := cli.Root(&cobra.Command{
		Use:   "crashreplay",
		Short: "Run diskvd processes under faults, and check the histories of their clients",
		Long: `crashreplay runs diskvd processes under crashes and other faults, checks the
histories of their clients, and prints a report of one page.

Exit status: 0 passed, 1 the run was impossible, 2 wrong usage, 3 a violation.`,
	})
	root.AddCommand(a.runCommand(), a.replay(), a.check(), a.enumerate(), a.powercut(), a.list())
	return root
}
