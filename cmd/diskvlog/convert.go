package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/datadir/inspect"
)

// converted is the JSON output of convert.
type converted struct {
	File      string    `json:"file"`
	Cluster   string    `json:"cluster"`
	Group     uint64    `json:"group"`
	Members   int       `json:"members"`
	Slot      uint64    `json:"slot"`
	Undecided int       `json:"undecided"`
	Time      time.Time `json:"time"`
	Holds     string    `json:"holds"`
	Lost      string    `json:"may_be_lost,omitempty"`
}

func (a *app) convert() *cobra.Command {
	var out string
	var acceptLoss bool
	cmd := &cobra.Command{
		Use: "convert --out FILE DIR...", Short: "Convert a group of the release before 0.1", Args: cli.Arguments(1, -1),
		Long: `Convert a group of the release before 0.1. A single node needs no command: diskvd converts it.

  1. Stop all members. In a sharded cluster, stop all groups and the shardmasters.
  2. diskvlog convert --out FILE DIR...
        Give the directories of a majority, or copies of them. They are not changed.
        FILE gets every acknowledged write, and becomes the initial snapshot of a new group.
  3. diskvlog recover --install FILE --dir DIR --index I
        Run on every member. Moves the old files to DIR/quarantine.
  4. Start the members with their usual command lines.

In a sharded cluster, do steps 2 and 3 for each group and for the shardmasters.`,
		RunE: func(_ *cobra.Command, dirs []string) error {
			if out == "" {
				return cli.Usage("convert: --out is required")
			}
			c, err := convertGroup(dirs, out, acceptLoss)
			if err != nil {
				return err
			}
			return a.Result(c, func() { a.printConverted(c) })
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&out, "out", "", "`file` to write")
	f.BoolVar(&acceptLoss, "accept-loss", false, "convert without an intact majority, even though acknowledged writes may be lost")
	return cmd
}

func convertGroup(dirs []string, out string, acceptLoss bool) (*converted, error) {
	s, err := datadir.OpenOldGroup(dirs)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if s.Suspect != "" && !acceptLoss {
		return nil, cli.ExitError{Status: exitSuspect, Err: fmt.Errorf("%s: add the directories of other members, or pass --accept-loss", s.Suspect)}
	}
	info, err := s.WriteGenesis(out)
	if err != nil {
		return nil, err
	}
	return &converted{
		File: out, Cluster: fmt.Sprintf("%016x", info.Header.Cluster), Group: uint64(s.Identity.Group), Members: s.Identity.Size,
		Slot: uint64(s.Slot), Undecided: s.Undecided, Time: s.Time, Holds: s.Holds, Lost: s.Suspect,
	}, nil
}

func (a *app) printConverted(c *converted) {
	a.Printf("%s is the initial snapshot of group %d with %s, in the new cluster %s.\n", c.File, c.Group, cli.Count(c.Members, "member"), c.Cluster)
	a.Printf("It holds all slots up to %d, last written at %s: %s.\n", c.Slot, c.Time.Format(time.RFC3339), c.Holds)
	if c.Lost != "" {
		a.Printf("Accepted loss: %s.\n", c.Lost)
	}
	a.Printf("Do not start the old members again. Copy the file to every member and run:\n\n"+
		"  diskvlog recover --install %s --dir DIR --index I\n\nThen start all members as before.\n", c.File)
}

func (a *app) oldInfo(d *inspect.OldDirectory) error {
	i, damaged, err := d.Info()
	if damaged {
		return cli.ExitError{Status: exitDamaged, Err: err}
	}
	if err != nil {
		return err
	}
	return a.Result(i, func() {
		a.row("directory", "%s, in the formats of the %s", i.Dir, i.Format)
		a.row("member", "%d of %d of group %d, cluster %s", i.Member, i.Members, i.Group, i.Cluster)
		a.row("phase", "%s", i.Phase)
		a.row("slots", "up to %d, commit index %d, in a snapshot up to %d", i.LastSlot, i.Commit, i.SnapshotSlot)
		a.row("next", "%s", i.Next)
	})
}
