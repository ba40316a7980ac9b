package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/cli"
	"diskv/paxos"
)

// restoreFlags has the flags of restore.
type restoreFlags struct {
	from, at, dir, label string
	index, members       int
}

// restored is the JSON output of restore.
type restored struct {
	Location string `json:"location"`
	archive.Point
	Holds   string   `json:"holds"`
	Cluster string   `json:"cluster"`
	Group   uint64   `json:"group"`
	Member  int      `json:"member"`
	Members int      `json:"members"`
	Notes   []string `json:"notes,omitempty"`
}

func (a *app) restore() *cobra.Command {
	var r restoreFlags
	cmd := &cobra.Command{
		Use: "restore --from LOCATION --dir DIR --index I", Short: "Build a member of a new group from a backup", Args: cli.Arguments(0, 0),
		Long: `Build the data directory of one member of a new group from a backup. Run it for every member,
as the user of diskvd, and then start them all. Old data in DIR moves to DIR/quarantine.

The new cluster id is a hash of the restored state and --label. Members with different
states refuse each other, and so do members of the old group.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			slot, at, err := cli.Moment("at", r.at)
			switch {
			case err != nil:
				return err
			case r.from == "" || r.dir == "" || !cmd.Flags().Changed("index"):
				return cli.Usage("restore: --from, --dir and --index are required")
			case r.members < 0 || r.members > paxos.MaxReplicas:
				return cli.Usage("--members %d: must be between 1 and %d", r.members, paxos.MaxReplicas)
			}
			done, err := a.restoreMember(cmd.Context(), &r, archive.Target{Slot: paxos.Slot(slot), Time: at})
			if err != nil {
				return err
			}
			return a.Result(done, func() { a.printRestored(&r, done) })
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.from, "from", "", "`location` of the backup: a directory or s3://BUCKET/PREFIX, or one history in it")
	f.StringVar(&r.at, "at", "end", "`moment` to restore: a time such as 2026-01-02T15:04:05Z, or a slot")
	f.StringVar(&r.dir, "dir", "", "data `directory` of the member")
	f.IntVar(&r.index, "index", 0, "the member's `position` in --peers, from 0")
	f.IntVar(&r.members, "members", 0, "`number` of members of the new group (default: as in the old one)")
	f.StringVar(&r.label, "label", "", "any `text` that tells this restore from others of the same moment")
	return cmd
}

func (a *app) restoreMember(ctx context.Context, r *restoreFlags, to archive.Target) (*restored, error) {
	h, err := archive.Find(ctx, r.from)
	if err != nil {
		return nil, err
	}
	if h.Service == paxos.ServiceSharded {
		return nil, fmt.Errorf("%s belongs to a sharded cluster, whose groups cannot go back alone: see docs/backups.md", h.Location())
	}
	dir, err := datadir.Claim(r.dir) // before the long download
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	draw, remove := a.Progress()
	defer remove()
	state, err := h.Replay(ctx, to, draw)
	if err != nil {
		return nil, err
	}
	state.Members = cmp.Or(r.members, state.Members)
	cluster, err := state.Install(ctx, dir, r.index, r.label)
	return &restored{
		Location: h.Location(), Point: state.Point(), Holds: state.Machine.Summary(), Notes: state.Notes,
		Cluster: cluster.String(), Group: uint64(h.Group), Member: r.index, Members: state.Members,
	}, err
}

func (a *app) printRestored(r *restoreFlags, done *restored) {
	a.Printf("restored %v: %s\n", done.Point, done.Holds)
	for _, note := range done.Notes {
		a.Printf("note: %s\n", note)
	}
	a.Printf("%s is member %d of %d of group %d in the new cluster %s\n", r.dir, done.Member, done.Members, done.Group, done.Cluster)
	if done.Members > 1 {
		a.Printf("Every member must show this cluster; --at %d selects the same state. Then start them all.\n", done.Slot)
	}
}
