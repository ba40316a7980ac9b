package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// errWorse ends a complete run that has found a new regression.
var errWorse = errors.New("programs have become worse: fix the cause, or list a cost that safety needs in tests/cmd/regress/listed.go")

func main() {
	// SIGPIPE comes when the reader of the output has left.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	err := regress(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	fmt.Fprintln(os.Stderr, "regress:", err)
	if errors.Is(err, errWorse) {
		os.Exit(1)
	}
	os.Exit(2)
}

func regress(ctx context.Context, args []string, out, progress io.Writer) error {
	o, err := parseOptions(args, out)
	if err != nil {
		return err
	}
	cases, err := o.selectCases()
	if err != nil {
		return err
	}
	if o.list {
		printPrograms(out, cases)
		return nil
	}
	if err := o.checkFiles(); err != nil {
		return err
	}
	r := runner{present: o.present, releases: o.releases, progress: progress}
	r.recorded, err = parseRecord(recordedCounts)
	if err != nil {
		return err
	}
	if len(o.releases) == 0 {
		if err := r.recorded.covers(cases); err != nil {
			return err
		}
	}
	rows, err := r.examineAll(ctx, cases)
	if err != nil {
		return err
	}
	printTable(out, rows)
	printFindings(out, rows)
	if o.record {
		r.recorded.update(rows)
		if err := os.WriteFile(recordPath, []byte(r.recorded.format(allCases())), 0o644); err != nil {
			return err
		}
	}
	if len(worsePrograms(rows)) > 0 {
		return errWorse
	}
	return nil
}
