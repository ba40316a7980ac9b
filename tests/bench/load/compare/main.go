// Command compare compares diskv with Valkey and etcd under the same loads. It runs three
// processes of each on the same disk, in interleaved rounds. A run measures some parts of the
// page, and keeps the numbers of the others.
//
//	go run ./compare --out ../../../docs                           # make bench-compare
//	go run ./compare --out ../../../docs --parts valkey,zones      # make bench-compare PARTS=valkey,zones
//	go run ./compare --out /tmp --parts rejoin-small --scale 0.1   # one row of recovery, with a tenth of its data
//	go run ./compare --out ../../../docs --memory 1000000          # make bench-memory
//	go run ./compare --out ../../../docs --restart 5000000         # make bench-restart
//	go run ./compare --out ../../../docs --cold 400000             # make bench-cold
//	go run ./compare --out /tmp --rounds 1 --duration 2s           # a short trial
//	go run ./compare --out ../../../docs --render                  # recreate the page from the numbers
//	go run ./compare --out /tmp --rounds 1 --profiles /tmp/where   # also write profiles of diskvd
//
// It builds diskvd from this tree and etcd from its module, and uses the installed
// valkey-server. The systems of a part run during all its rounds, but only one is under load
// at a time. The load program runs as a separate process.
//
// The results show the median over the rounds, with the lowest and the highest value.
// Ratios compare figures of the same round.
//
// After each part the command writes all numbers to performance.json, and creates performance.md and
// performance.svg from them. At its end it always kills its processes, by their process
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
	"slices"
	"strings"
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
	out := f.String("out", "", "`directory` of performance.json, .md and .svg")
	dir := f.String("dir", ".", "`directory` below which the systems keep their data; on a disk")
	f.IntVar(&s.Rounds, "rounds", 5, "`number` of rounds")
	f.Float64Var(&s.Scale, "scale", 1, "`factor` for the number of requests of each load beside Valkey, and in the zones; and for the data of bulk")
	f.DurationVar(&s.Duration, "duration", 5*time.Second, "`duration` of each measurement of latency, and beside etcd")
	f.DurationVar(&s.Warmup, "warmup", 2*time.Second, "`duration` of the load before each measurement")
	f.IntVar(&s.Keys, "keys", 100_000, "`number` of keys")
	f.IntVar(&s.ValueBytes, "value-bytes", 100, "length of a value in `bytes`")
	profiles := f.String("profiles", "", "`directory` for processor profiles of diskvd under each load, taken after the rounds; none: no profiles")
	list := f.String("parts", "", "`list` of the parts to measure, from "+partNames()+" (default: all, unless --memory, --restart or --cold is given)")
	memory := f.Int("memory", 0, "measure the memory per key, with this `number` of keys")
	restart := f.Int("restart", 0, "measure the loading of this `number` of keys and a restart")
	cold := f.Int("cold", 0, "measure values-on-disk beside Kvrocks, with this `number` of keys")
	diskvd := f.String("diskvd", "", "absolute `path` of the program to measure (default: a plain build of this tree)")
	baseline := f.String("baseline", "", "absolute path of the `directory` with the programs of the previous release, for moves")
	render := f.Bool("render", false, "measure nothing: make the page and the chart from performance.json")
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
	if *list == "" && *memory <= 0 && *restart <= 0 && *cold <= 0 {
		*list = allParts
	}
	parts, err := parseParts(*list)
	if err != nil {
		return err
	}
	n, err := readNumbers(*out)
	if errors.Is(err, fs.ErrNotExist) && !*render {
		n, err = &numbers{}, os.MkdirAll(*out, 0o755) // report a wrong directory now, not after the rounds
	}
	if err != nil {
		return err
	}
	if *render {
		return n.write(*out)
	}
	b, err := newBench(ctx, s, *dir, say)
	if err != nil {
		return err
	}
	b.diskvd = *diskvd
	b.baseline = *baseline
	for _, part := range []struct {
		wanted  bool
		measure func() error
	}{
		{slices.Contains(parts, "latency"), func() error { return replace(&n.Latency)(b.compareLatencies(ctx)) }},
		{slices.Contains(parts, "zones"), func() error { return replace(&n.Zones)(b.compareZones(ctx)) }},
		{slices.Contains(parts, "valkey"), func() error { return replace(&n.Valkey)(b.compare(ctx, valkey, *profiles)) }},
		{slices.Contains(parts, "etcd"), func() error { return replace(&n.Etcd)(b.compare(ctx, etcd, *profiles)) }},
		{*memory > 0, func() error { return replace(&n.PerKey)(b.compareMemory(ctx, *memory)) }},
		{*restart > 0, func() error { return replace(&n.Restart)(b.compareRestarts(ctx, *restart)) }},
		{*cold > 0, func() error { return replace(&n.Cold)(b.compareCold(ctx, *cold)) }},
	} {
		if part.wanted && err == nil {
			err = errors.Join(part.measure(), n.write(*out))
		}
	}
	for _, p := range bulkParts {
		if slices.Contains(parts, p.name) && err == nil {
			err = errors.Join(b.compareBulk(ctx, p, n), n.write(*out))
		}
	}
	return errors.Join(err, os.RemoveAll(b.root))
}

// allParts lists the parts that run in rounds. The last one stands for all of bulkParts.
const allParts = "latency,valkey,zones,etcd,bulk"

func bulkNames() (names []string) {
	for _, p := range bulkParts {
		names = append(names, p.name)
	}
	return names
}

func partNames() string { return allParts + "," + strings.Join(bulkNames(), ",") }

func parseParts(list string) (parts []string, _ error) {
	for _, p := range strings.FieldsFunc(strings.ToLower(list), func(r rune) bool { return r == ',' || r == ' ' }) {
		switch {
		case p == "bulk":
			parts = append(parts, bulkNames()...)
		case slices.Contains(strings.Split(partNames(), ","), p):
			parts = append(parts, p)
		default:
			return nil, fmt.Errorf("--parts: there is no part %q: choose from %s", p, partNames())
		}
	}
	return parts, nil
}

// replace returns a function that stores the results of a part. A part that has failed
// without results keeps its earlier ones.
func replace[T any](part **T) func(*T, error) error {
	return func(measured *T, err error) error {
		if measured != nil {
			*part = measured
		}
		return err
	}
}
