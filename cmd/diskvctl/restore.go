package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/memguard"
	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/sys/envelope"
	"diskv/paxos"
)

// restoreFlags has the flags of restore.
type restoreFlags struct {
	from, at, dir, label string
	index, members       int
	group, usersAt       uint64
	oldUsers, check      bool
	addresses, keyFiles  []string
}

// restored is the JSON output of restore.
type restored struct {
	Location string `json:"location"`
	archive.Point
	Holds   string       `json:"holds"`
	Cluster string       `json:"cluster"`
	Group   uint64       `json:"group"`
	Member  int          `json:"member"`
	Members int          `json:"members"`
	Notes   []string     `json:"notes,omitempty"`
	Kept    archive.Kept `json:"kept"`
	// Addresses are those of the members, if the backup tells them.
	Addresses []string `json:"addresses,omitempty"`
	// Only in a sharded cluster:
	Mark    archive.MarkNumber `json:"mark,omitempty"`
	Lineage string             `json:"lineage,omitempty"`
}

func (a *app) restore() *cobra.Command {
	var r restoreFlags
	cmd := &cobra.Command{
		Use: "restore --from LOCATION --dir DIR --index I", Short: "Build a member of a new group from a backup", Args: cli.Arguments(0, 0),
		Long: `Build the data directory of one member of a new group from a backup. Run it for every member,
as the user of diskvd, and then start them all. Old data in DIR moves to DIR/quarantine.
Run it with --check first, while the group still serves.

The group keeps its present users, passwords and backup key, from the archive or from the old data in DIR.
If neither can tell them, as for a single backup and an empty DIR, give --users-at or --old-users.

The new cluster id is a hash of the restored state and --label. Members with different
states refuse each other, and so do members of the old group.

Give each restore a new --label. The same moment and label give the same cluster id, so members
that were added after an earlier restore could go on serving beside the new ones, as the same group.

A sharded cluster returns to one mark as a whole. Run the command for every member of every
group and of the shardmasters, with its --group, and with equal --at, --addresses and --label.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			slot, at, err := cli.Moment("at", r.at)
			switch {
			case err != nil:
				return err
			case r.from == "" || r.dir == "" || !cmd.Flags().Changed("index"):
				return cli.Usage("restore: --from, --dir and --index are required")
			case cmd.Flags().Changed("group") != (len(r.addresses) > 0):
				return cli.Usage("restore: a sharded cluster needs both --group and --addresses")
			case r.members < 0 || r.members > paxos.MaxReplicas:
				return cli.Usage("--members %d: must be between 1 and %d", r.members, paxos.MaxReplicas)
			}
			source, err := r.find(cmd.Context(), archive.Target{Slot: paxos.Slot(slot), Time: at})
			if err != nil {
				return err
			}
			if r.check {
				return a.checkRestore(cmd.Context(), &r, source)
			}
			done, err := a.install(cmd.Context(), &r, source)
			if err != nil {
				return err
			}
			return a.Result(done, func() { a.printRestored(&r, done) })
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&r.from, "from", "", "`location` of the backup: a directory or s3://BUCKET/PREFIX, or one history in it")
	f.StringVar(&r.at, "at", "end", "`moment` to restore: a time such as 2026-01-02T15:04:05Z, a slot, or the number of a mark")
	f.StringVar(&r.dir, "dir", "", "data `directory` of the member")
	f.IntVar(&r.index, "index", 0, "the member's `position` in --peers, from 0")
	f.IntVar(&r.members, "members", 0, "`number` of members of the new group (default: as in the old one)")
	f.StringVar(&r.label, "label", "", "any `text` that tells this restore from others of the same moment")
	f.BoolVar(&r.check, "check", false, "only check the key, the moment and the disk space; the member may keep running")
	f.BoolVar(&r.oldUsers, "old-users", false, "bring back the users and passwords of the moment")
	f.Uint64Var(&r.usersAt, "users-at", 0, "`slot` of the group whose users and backup key to keep (default: the newest)")
	f.StringArrayVar(&r.keyFiles, "private-key", nil, envelope.FlagUsage)
	f.Uint64Var(&r.group, "group", 0, "in a sharded cluster: `number` of the member's group, 0 for the shardmasters")
	f.StringArrayVar(&r.addresses, "addresses", nil, "in a sharded cluster: same, or once for each group its new --peers as `GROUP=ADDRESS,...`")
	return memguard.ProtectUnless(cmd, &r.check)
}

// restoreSource is the moment of one group in a backup.
type restoreSource struct {
	history *archive.History
	moment  archive.Target
	replay  func(archive.Progress) (*archive.State, error)
	notes   []string
	// superseded tells of a later history of the group, which may have revoked further passwords.
	superseded error

	// Only in a sharded cluster:
	mark    archive.MarkNumber
	lineage string
	members int // 0: as in the old group
}

// find returns the source that the flags name.
func (r *restoreFlags) find(ctx context.Context, to archive.Target) (*restoreSource, error) {
	keys, err := envelope.ReadPrivateKeys(r.keyFiles)
	if err != nil {
		return nil, err
	}
	if len(r.addresses) > 0 {
		return r.findInCluster(ctx, to, keys)
	}
	all, err := archive.OutlinesFrom(ctx, r.from, to)
	if err != nil {
		return nil, err
	}
	has := func(s paxos.Service) bool {
		return slices.ContainsFunc(all, func(h *archive.History) bool { return h.Service == s })
	}
	if has(paxos.ServiceSharded) && !has(paxos.ServicePlain) {
		return nil, fmt.Errorf("%s belongs to a sharded cluster, whose groups cannot go back alone: give --group and --addresses", r.from)
	}
	h, err := archive.Only(r.from, all)
	if err != nil {
		return nil, err
	}
	h.SetPrivateKeys(keys)
	h.SetScratch(r.dir)
	replay := func(progress archive.Progress) (*archive.State, error) { return h.Replay(ctx, to, progress) }
	source := &restoreSource{history: h, moment: to, replay: replay}
	if later := laterHistory(ctx, r.from, h); later != "" {
		source.superseded = fmt.Errorf("%s has later writes", later)
	}
	return source, nil
}

// install fills the member's directory with the state of a source.
func (a *app) install(ctx context.Context, r *restoreFlags, source *restoreSource) (*restored, error) {
	dir, err := datadir.Claim(r.dir) // before the long download
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	draw, remove := a.Progress()
	defer remove()
	present, err := source.present(ctx, r.dir, paxos.Slot(r.usersAt), draw)
	if err != nil {
		return nil, err
	}
	state, err := source.replay(draw)
	if err != nil {
		return nil, err
	}
	kept, err := state.Keep(present, r.oldUsers)
	if err != nil {
		return nil, err
	}
	state.Members = cmp.Or(r.members, state.Members)
	cluster, err := state.Install(ctx, dir, r.index, r.label)
	if store, ok := state.Machine.(datadir.Store); ok && err == nil && !r.oldUsers && store.Logins().Edited() {
		err = dir.NoteKeptUsers()
	}
	return &restored{
		Location: state.Location(), Point: state.Point(), Holds: state.Machine.Summary(), Notes: append(source.notes, state.Notes...),
		Kept: kept, Mark: source.mark, Lineage: source.lineage,
		Cluster: cluster.String(), Group: uint64(state.Group), Member: r.index, Members: state.Members, Addresses: state.Addresses,
	}, err
}

func (a *app) printRestored(r *restoreFlags, done *restored) {
	a.Printf("restored %v: %s\n", done.Point, done.Holds)
	a.printKept(&done.Kept, done.Group != 0)
	for _, note := range done.Notes {
		a.Printf("note: %s\n", note)
	}
	a.Printf("%s is member %d of %d of group %d in the new cluster %s\n", r.dir, done.Member, done.Members, done.Group, done.Cluster)
	if len(done.Addresses) > 0 {
		a.Printf("Its address is %s. For other addresses than %s, start all members with new --peers.\n", done.Addresses[done.Member], strings.Join(done.Addresses, ","))
	}
	if done.Mark != 0 {
		a.Printf("The whole cluster returns to %v, with the lineage %s.\n", done.Mark, done.Lineage)
		a.Printf("Every member of every group must show this lineage; --at %d selects the same mark. Then start them all.\n", done.Mark)
	} else if done.Members > 1 {
		a.Printf("Every member must show this cluster; --at %d selects the same state. Then start them all.\n", done.Slot)
	}
	if done.Members > 1 && done.Kept.Directory == "" {
		a.Printf("If the archive still grows, give the other members of this group --users-at %d.\n", done.Kept.Slot)
	}
}
