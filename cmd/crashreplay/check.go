package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/process/replay"
	"diskv/tests/support/process/workload"
)

func (a *app) check() *cobra.Command {
	return &cobra.Command{
		Use: "check DIR", Short: "Check the history of a saved run again, key by key", Args: cli.Arguments(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			history, err := replay.ReadHistory(args[0])
			if err != nil {
				return err
			}
			operations, violations := 0, 0
			for _, key := range slices.Sorted(maps.Keys(history)) {
				operations += len(history[key])
				v := workload.Check(history[key])
				if v == nil {
					continue
				}
				violations++
				_, _ = fmt.Fprint(a.out, v.Details())
				if v.HasPicture() {
					picture := filepath.Join(args[0], fmt.Sprintf("picture-%d.html", violations))
					if err := v.WritePicture(picture); err != nil {
						return err
					}
					_, _ = fmt.Fprintf(a.out, "  picture: %s\n", picture)
				}
				_, _ = fmt.Fprintln(a.out)
			}
			_, _ = fmt.Fprintf(a.out, "%d operations on %d keys: %d violations\n", operations, len(history), violations)
			if violations > 0 {
				return errViolation
			}
			return nil
		},
	}
}

func (a *app) list() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the scenarios, and the kinds of faults", Args: cli.Arguments(0, 0),
		RunE: func(*cobra.Command, []string) error {
			var rows [][]string
			for _, s := range replay.Scenarios {
				rows = append(rows, []string{s.Name, s.Text})
			}
			if err := cli.Table(a.out, []string{"SCENARIO", ""}, rows); err != nil {
				return err
			}
			rows = nil
			for _, k := range slices.Sorted(maps.Keys(replay.Kinds)) {
				rows = append(rows, []string{k, replay.Kinds[k].Text})
			}
			_, _ = fmt.Fprintln(a.out)
			return cli.Table(a.out, []string{"FAULT", ""}, rows)
		},
	}
}
