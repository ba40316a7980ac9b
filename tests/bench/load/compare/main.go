// Command compare compares diskv with Valkey, etcd and Kvrocks under the same loads, on the same disk, in
// interleaved rounds. docs/dev/measurements.md describes the method.
//
//	go run ./compare --out ../../../docs                           # make bench-compare
//	go run ./compare --out ../../../docs --parts operators         # make bench-compare PARTS=operators
//	go run ./compare --out /tmp --parts rejoin-small --scale 0.1   # one row of recovery, with a tenth of its data
//	go run ./compare --out ../../../docs --render                  # recreate the pages from the numbers
//	go run ./compare --out /tmp --parts valkey --profiles /tmp/p   # also write profiles of diskvd
//
// It builds diskvd from this tree and etcd from its module, and uses the installed
// valkey-server and kvrocks. The systems of a part run during all its rounds, but only one is under load
// at a time.
//
// After each part the command writes all numbers to performance.json, which keeps those of the other parts.
// From them it creates performance.md, performance.svg, dev/measurements.md and, if the directory is
// called docs, a section of the README beside it. At its end it always kills its processes, by their process
// ids, and removes its directory.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, say io.Writer) error {
	var s settings
	f := flag.NewFlagSet("compare", flag.ContinueOnError)
	f.SetOutput(say)
	out := f.String("out", "", "`directory` of performance.json and the pages")
	dir := f.String("dir", ".", "`directory` below which the systems keep their data; on a disk")
	f.IntVar(&s.Rounds, "rounds", 5, "`number` of rounds")
	f.Float64Var(&s.Scale, "scale", 1, "`factor` for the number of requests of each load beside Valkey and in the zones, and for the size of all data except --keys")
	f.DurationVar(&s.Duration, "duration", 5*time.Second, "`duration` of each measurement of latency, and beside etcd")
	f.DurationVar(&s.Warmup, "warmup", 2*time.Second, "`duration` of the load before each measurement")
	f.IntVar(&s.Keys, "keys", 100_000, "`number` of keys beside etcd")
	f.IntVar(&s.ValueBytes, "value-bytes", 100, "length of a value beside etcd, in `bytes`")
	profiles := f.String("profiles", "", "`directory` for CPU profiles of diskvd under each load, taken after the rounds; none: no profiles")
	list := f.String("parts", "", "`list` of the parts to measure, from "+partNames()+" (default: all)")
	diskvd := f.String("diskvd", "", "absolute `path` of the program to measure (default: a plain build of this tree)")
	baseline := f.String("baseline", "", "absolute path of the `directory` with the programs of the previous release, for moves")
	render := f.Bool("render", false, "measure nothing: make the pages and the chart from performance.json")
	switch err := f.Parse(args); {
	case err != nil:
		return err
	case f.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: every setting is a flag", f.Arg(0))
	case *out == "":
		return errors.New("no --out: name the directory that the results go to")
	case s.Rounds < 1 || s.Scale <= 0 || s.Duration <= 0 || s.Warmup < 0:
		return errors.New("--rounds, --scale and --duration must be above 0, --warmup must not be negative")
	}
	parts, err := parseParts(*list)
	if err != nil {
		return err
	}
	n, err := readNumbers(*out)
	if errors.Is(err, fs.ErrNotExist) && !*render {
		n, err = &numbers{}, nil
	}
	if err != nil {
		return err
	}
	// A run writes first too, to report a wrong directory before the rounds.
	if err := n.write(*out); err != nil || *render {
		return err
	}
	b, err := newBench(ctx, s, *dir, say)
	if err != nil {
		return err
	}
	b.diskvd = *diskvd
	b.baseline = *baseline
	b.profileDir = *profiles
	err = b.measureParts(ctx, parts, n, *out)
	return errors.Join(err, os.RemoveAll(b.root))
}
