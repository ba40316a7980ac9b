// Command diskvlog examines and repairs data directories of diskv, offline.
//
//	diskvlog info DIR
//	diskvlog history LOCATION --key greeting
//	diskvlog dump DIR --slots 100-200 --key greeting
//	diskvlog verify DIR [DIR...]
//	diskvlog stat DIR
//	diskvlog replay DIR --until 10m --resp --out FILE
//	diskvlog repair DIR
//	diskvlog survivor DIR DIR...
//	diskvlog recover --force-new-group --dir DIR --out FILE
//	diskvlog convert --out FILE DIR...
//
// Only repair and recover change anything. Except for them and convert, the commands may run beside
// diskvd. --help describes the commands and the exit statuses.
package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/memguard"
	"diskv/datadir/inspect"
	"diskv/server/config"
)

// The exit statuses are documented, so they must not change.
const (
	exitTorn    = 3 // verify, repair --dry-run: the end is torn; diskvd repairs it, and no acknowledged write is lost
	exitSuspect = 4 // verify, repair: the end is damaged, and acknowledged writes may be lost
	exitDamaged = 5 // durable data is damaged or violates an invariant
)

func main() {
	memguard.Enable(config.DefaultMaxMemory())
	memguard.Shrink()
	os.Exit(run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// app is one run of the program.
type app struct {
	cli.Program
	keyFiles []string // --private-key
}

// exitStatus maps verdicts to exit statuses, which rise with the severity.
var exitStatus = map[inspect.Verdict]int{
	inspect.OK: cli.ExitOK, inspect.Torn: exitTorn, inspect.Suspect: exitSuspect, inspect.Damaged: exitDamaged,
}

// report prints a result and ends the command with the exit status of a verdict.
func (a *app) report(result any, v inspect.Verdict, printText func()) error {
	return cmp.Or[error](a.Result(result, printText), cli.ExitError{Status: exitStatus[v]})
}

// field prints an indented label and its value, unless the value is zero.
func (a *app) field(label string, value any) {
	if value != "" && value != uint64(0) {
		a.Printf("  %-7s %v\n", label, value)
	}
}

// run is main without the global state of the process.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{Program: cli.Program{In: stdin, Out: stdout, Err: stderr}}
	err := a.Execute(ctx, a.root(), args)
	if errors.As(err, new(*inspect.Fault)) {
		err = cli.ExitError{Status: exitDamaged, Err: err}
	}
	return a.Exit(err)
}

func (a *app) root() *cobra.Command {
	root := cli.Root(&cobra.Command{
		Use: "diskvlog",
		Long: `diskvlog inspects and repairs the data directories of diskv, without a server.

Only repair and recover modify a directory. They and convert need a stopped diskvd. The other
commands take no lock. Most also read backups: DIR may be an archive or s3://BUCKET/PREFIX.

Exit status: 0 success, 1 failure, 2 usage error, 3 torn log tail (diskvd repairs it at
startup), 4 suspect log tail (acknowledged writes may be lost), 5 other damage.`,
	})
	root.PersistentFlags().BoolVar(&a.JSON, "json", false, "print JSON")
	cli.GroupCommands(root, "Look, also while diskvd runs", a.info(), a.survivor(), memguard.Protect(a.history()),
		a.readsBackups(memguard.Protect(a.verify())), a.readsBackups(a.dump()), a.readsBackups(a.stat()), a.readsBackups(memguard.Protect(a.replay())))
	cli.GroupCommands(root, "Repair, while diskvd is stopped", memguard.Protect(a.repair()), memguard.Protect(a.recover()), memguard.Protect(a.convert()))
	root.AddCommand(a.VersionCommand())
	return root
}
