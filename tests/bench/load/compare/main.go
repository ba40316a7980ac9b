// Command compare compares diskv with Valkey and etcd under the same loads. It runs three
// processes of each on the same disk, in interleaved rounds.
//
//	go run ./compare --out ../../../docs                           # make bench-compare
//	go run ./compare --out ../../../docs --memory 3000000          # make bench-memory
//	go run ./compare --out ../../../docs --restart 10000000        # make bench-restart
//	go run ./compare --out /tmp --rounds 1 --duration 2s           # a short trial
//	go run ./compare --out ../../../docs --render                  # recreate the page from the numbers
//	go run ./compare --out /tmp --rounds 1 --profiles /tmp/where   # also write profiles of diskvd
//
// It builds diskvd from this tree and etcd from its module, and uses the installed
// valkey-server. All systems run the whole time, but only one is under load at a time. The
// load program runs as a separate process.
//
// The results show the median over the rounds, with the lowest and the highest value.
// Ratios compare figures of the same round.
//
// The command writes all numbers to performance.json, and creates performance.md and
// performance.svg from them. At its end it always kills its processes, by their process
// ids, and removes its directory.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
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
	f.Float64Var(&s.Scale, "scale", 1, "`factor` for the number of requests of each load beside Valkey")
	f.DurationVar(&s.Duration, "duration", 5*time.Second, "`duration` of each measurement beside etcd")
	f.DurationVar(&s.Warmup, "warmup", 2*time.Second, "`duration` of the load before each measurement")
	f.IntVar(&s.Keys, "keys", 100_000, "`number` of keys")
	f.IntVar(&s.ValueBytes, "value-bytes", 100, "length of a value in `bytes`")
	profiles := f.String("profiles", "", "`directory` for processor profiles of diskvd under each load, taken after the rounds; none: no profiles")
	memory := f.Int("memory", 0, "measure only the memory per key, with this `number` of keys, and add it to performance.json")
	restart := f.Int("restart", 0, "measure only the loading of this `number` of keys and a restart, and add them to performance.json")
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
	if *render || *memory > 0 || *restart > 0 {
		r, err := readResults(*out)
		if err == nil && *memory > 0 {
			r.PerKey, err = compareMemory(ctx, *memory, *dir, say)
		}
		if err == nil && *restart > 0 {
			r.Restart, err = compareRestarts(ctx, *restart, *dir, say)
		}
		if err != nil {
			return err
		}
		return r.write(*out)
	}
	// Report a wrong directory now, not after a quarter of an hour.
	if err := os.MkdirAll(*out, 0o755); err != nil {
		return err
	}
	r, err := compare(ctx, s, *dir, *profiles, say)
	if r != nil {
		if earlier, err := readResults(*out); err == nil {
			r.PerKey, r.Restart = earlier.PerKey, earlier.Restart
		}
		err = errors.Join(err, r.write(*out))
	}
	return err
}

// The names of the output files.
const (
	numbersFile = "performance.json"
	pageFile    = "performance.md"
	chartFile   = "performance.svg"
)

func readResults(dir string) (*results, error) {
	b, err := os.ReadFile(filepath.Join(dir, numbersFile))
	if err != nil {
		return nil, err
	}
	r := &results{}
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, numbersFile), err)
	}
	return r, nil
}

// write writes the numbers, the page and the chart.
func (r *results) write(dir string) error {
	numbers, err := json.Marshal(r)
	if err != nil {
		return err
	}
	// Put each load on its own line, for readable diffs. No string contains these bytes.
	numbers = bytes.ReplaceAll(numbers, []byte(`},{`), []byte("},\n{"))
	page, err := r.page()
	if err != nil {
		return err
	}
	for name, b := range map[string][]byte{
		numbersFile: append(numbers, '\n'), pageFile: page, chartFile: r.chart(),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}
