package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
)

// verified is the JSON output of verify.
type verified struct {
	Verdict inspect.Verdict  `json:"verdict"` // the worst verdict
	Checks  []*inspect.Check `json:"checks"`
	// Compared is the number of slots that at least two members had. Fault is set if two
	// members had different values in a slot.
	Compared *uint64        `json:"compared,omitempty"`
	Fault    *inspect.Fault `json:"fault,omitempty"`
}

func (a *app) verify() *cobra.Command {
	return &cobra.Command{
		Use: "verify DIR...", Short: "Check the integrity of data directories", Args: cli.Arguments(1, -1),
		Long: `Check all checksums and the invariants of the protocol: no value accepted below a promise,
no missing slot, no decreasing epoch, and a log that continues its snapshot. Given several
members of a group, also check that they agree on every chosen slot. In the newest snapshot,
check the consistency of each hash, list, set, sorted set and stream. For damaged value files,
name the keys.

The output shows the first fault, its position, a hex dump and the next step.
Exit status: 0 OK, 3 torn, 4 suspect, 5 damaged.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := a.verifyAll(cmd.Context(), args)
			if err != nil {
				return err
			}
			return a.report(v, v.Verdict, func() { a.printVerified(v) })
		},
	}
}

func (a *app) verifyAll(ctx context.Context, dirs []string) (*verified, error) {
	if len(dirs) > 1 && slices.ContainsFunc(dirs, inspect.IsArchive) {
		return nil, cli.Usage("verify: an archive must be the only argument")
	}
	v := &verified{Verdict: inspect.OK}
	draw, remove := a.Progress()
	defer remove()
	compare := len(dirs) > 1
	for _, dir := range dirs {
		var c *inspect.Check
		var err error
		if old := inspect.OpenOld(dir); old != nil {
			compare = false
			c, err = old.Verify()
		} else {
			c, err = a.verifyLocation(ctx, dir, draw)
		}
		if err != nil {
			return nil, err
		}
		v.Checks = append(v.Checks, c)
		if exitStatus[c.Verdict] > exitStatus[v.Verdict] {
			v.Verdict = c.Verdict
		}
	}
	if !compare || v.Verdict == inspect.Damaged {
		return v, nil
	}
	fault, shared, err := inspect.Compare(v.Checks, draw)
	if err != nil {
		return nil, err
	}
	v.Compared = &shared
	if fault != nil {
		v.Verdict, v.Fault = inspect.Damaged, fault
	}
	return v, nil
}

func (a *app) printVerified(v *verified) {
	for _, c := range v.Checks {
		a.Printf("%s: %s: %s", c.Dir, c.Verdict, cli.Count(int(c.Records), "record"))
		if c.LastSlot > 0 {
			a.Printf(", slots up to %d, chosen up to %d", c.LastSlot, c.Commit)
		}
		a.Printf(", %s", cli.Count(c.Snapshots, "snapshot"))
		if c.SnapshotSlot > 0 {
			a.Printf(", the newest at slot %d", c.SnapshotSlot)
		}
		if c.ValueFiles > 0 {
			a.Printf(", %s", cli.Count(c.ValueFiles, "sound value file"))
		}
		a.Printf("\n")
		for _, n := range c.Notes {
			a.Printf("  note: %s\n", n)
		}
		a.printFault(c.Fault)
	}
	if v.Compared != nil {
		a.Printf("compared: %d chosen slots held by at least two members\n", *v.Compared)
		a.printFault(v.Fault)
	} else if len(v.Checks) > 1 && v.Verdict == inspect.Damaged {
		a.Printf("not compared: a directory is damaged\n")
	} else if len(v.Checks) > 1 {
		a.Printf("not compared: a directory has the formats of the release before 0.1\n")
	}
}

// printFault prints a fault with its place, its bytes and the remedy.
func (a *app) printFault(f *inspect.Fault) {
	if f == nil {
		return
	}
	a.field("file", f.File)
	a.field("and", f.Other)
	a.field("record", f.Index)
	a.field("slot", f.Slot)
	a.field("offset", fmt.Sprint(f.Offset))
	a.field("problem", f.Reason)
	a.printKeys("key", f.Keys.All(), shownLines)
	a.field("next", f.Remedy)
	for line := range strings.Lines(f.Hex) {
		a.Printf("  %s", line)
	}
}
