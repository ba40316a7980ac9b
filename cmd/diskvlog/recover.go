package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/datadir"
)

func (a *app) recover() *cobra.Command {
	var force, dropValues bool
	var dir, quarantined, out, install string
	var index int
	cmd := &cobra.Command{
		Use: "recover", Short: "Start a new group from a surviving member (last resort)", Args: cli.Arguments(0, 0),
		Long: `Start a new group from the data of one member, after a majority has lost its disks.
This is the last resort: writes that were acknowledged without that member are lost.

  diskvlog recover --force-new-group --dir DIR --out FILE
        Run on the survivor; diskvlog survivor chooses among several. Shows its data and the
        possible loss, asks for confirmation, and writes the new group's initial snapshot to FILE.
  diskvlog recover --install FILE --dir DIR --index I
        Run on every member, including the survivor. Initialises DIR as member I of the
        new group, and moves its old content to DIR/quarantine.

Then start all members with their usual command lines. If the members of the old group had
changed, the new one has as many as it had voters: start all with the same --peers.

If a power cut has damaged the logs of all members, their quarantined directories are still
almost complete: name one with --quarantined. In a sharded cluster, report new addresses with
diskvctl shard join. Shards that arrived after the survivor's last slot are copied again from
their previous groups, or are empty.`,
		RunE: func(*cobra.Command, []string) error {
			switch {
			case force == (install != ""):
				return cli.Usage("recover: pass either --force-new-group or --install FILE")
			case dir == "":
				return cli.Usage("recover: --dir is required")
			case force && out == "":
				return cli.Usage("recover --force-new-group: --out is required")
			case install != "" && quarantined != "":
				return cli.Usage("recover --install: --quarantined requires --force-new-group")
			case install != "" && dropValues:
				return cli.Usage("recover --install: --drop-damaged-values requires --force-new-group")
			case force:
				return a.forceNewGroup(dir, quarantined, out, dropValues)
			}
			if err := datadir.InstallGenesis(install, dir, index); err != nil {
				return err
			}
			a.Printf("%s now belongs to member %d of the new group.\n", dir, index)
			return nil
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.BoolVar(&force, "force-new-group", false, "write the initial snapshot of a new group")
	f.StringVar(&dir, "dir", "", "data `directory`")
	f.StringVar(&quarantined, "quarantined", "", "use the data in this `directory`, DIR/quarantine/lost-..., instead of the current data")
	f.BoolVar(&dropValues, "drop-damaged-values", false, survivor.DropValuesUsage)
	f.StringVar(&out, "out", "", "`file` to write")
	f.StringVar(&install, "install", "", "`file` that --force-new-group wrote")
	f.IntVar(&index, "index", -1, "position of the member in --peers")
	return cmd
}

// forceNewGroup describes the state of a survivor and the possible losses. If the operator
// confirms, it writes the genesis of a new group.
func (a *app) forceNewGroup(dir, quarantined, out string, dropValues bool) error {
	s, lost, err := survivor.Open(dir, quarantined, dropValues)
	if err != nil {
		return err
	}
	defer s.Close()
	if dropValues {
		a.Printf("Damaged value files cost %s.\n", lost.Summary())
		a.printLostKeys(lost, true)
	}
	id := s.Identity
	member, suspect := fmt.Sprintf("%d of %d", id.Index, id.Size), ""
	start := "as before"
	if m := s.Members; m.Number > 0 {
		var peers []string
		for voter := range m.Voters.All() {
			peers = append(peers, m.Places[voter].Address)
		}
		member = fmt.Sprintf("%d, with the voters %v,", id.Index, m.Voters)
		start = fmt.Sprintf("without --join, and with the same --peers of %d addresses.\nI is the position in that list, from 0. The old voters were %s",
			len(peers), strings.Join(peers, ","))
	}
	if s.Suspect != "" {
		suspect = fmt.Sprintf("The end of its log is suspect: writes that this member acknowledged may be missing too\n(%s).\n\n", s.Suspect)
	}
	prompt := fmt.Sprintf(`%s belongs to member %s of group %d in cluster %v.
It holds all slots up to %d, last written at %s: %s.
%d of these slots are not known to be chosen; they are kept.

Possible data loss: all writes after slot %d that a majority acknowledged without this
member. Their number is unknown. If you can restore the directory of another member, do
that instead.

%sThe new group gets a new cluster id. Members of the old one can never join it and must
not be started again. To continue, type the old cluster id (%v): `,
		dir, member, id.Group, id.Cluster, s.Slot, s.Time.Format(time.RFC3339), s.Holds,
		s.Undecided, s.Slot, suspect, id.Cluster)
	if err := a.Confirm(a.Out, prompt, id.Cluster.String()); err != nil {
		return err
	}
	info, err := s.WriteGenesis(out)
	if err != nil {
		return err
	}
	a.Printf("\n%s is the initial snapshot of cluster %016x, %d bytes. Copy it to every member and run:\n\n"+
		"  diskvlog recover --install %s --dir DIR --index I\n\nThen start all members %s.\n",
		out, info.Header.Cluster, info.Size, out, start)
	return nil
}
