package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// historyFlags has the flags of history.
type historyFlags struct {
	selection history.Flags
	access    history.Access
	login     login
	limits    changeLimits
	last      int
}

func (a *app) history() *cobra.Command {
	var h historyFlags
	cmd := &cobra.Command{
		Use: "history LOCATION", Short: "Show who has changed a key, with its values before and after", Args: cli.Arguments(1, 1),
		Long: `Replay the log, and list each change of the selected keys: the write as SLOT.N, its time,
user, client and command, and the value before and after. That includes the effects of
scripts, transactions, flushes, SWAPDB, expiry and eviction. For a collection it shows the
elements that have changed. diskvctl undo reverts such writes.

LOCATION is an archive, the data directory of a member, or diskv://HOST:PORT for the files of
a running member. The last needs a login with the permissions of diskvctl backup.

The replay begins at the last snapshot before --since or --slot, so these save time.
--last reads the newest part of the log first, and stops when it has enough.

--json prints one object for each change, with whole values:

  slot, write, time, group, cluster   18, "18.2", the time of the slot, and its group
  user, client, command               the writer and its command, shortened and without passwords
  cause                               client, expiry, eviction, index drop, shard move, or source
  undo                                for a write of diskvctl undo: its kind, and the writes that it takes back
  db, key                             bytes that are not UTF-8 appear everywhere as {"base64": ...}
  before, after                       null, a string, or {"type": "hash", "elements": [["tea", "1"]]}
                                      with the elements that the other version lacks
  before_expires_ms, after_expires_ms the deadlines in Unix time, if any`,
		Example: `  diskvlog history /var/backups/diskv/archive --key user:3
  diskvlog history diskv://10.0.0.1:7379 --prefix cart: --since 10m --by deploy`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("last") && h.last < 1 {
				return cli.Usage("--last %d: must be at least 1", h.last)
			}
			return a.showHistory(cmd.Context(), args[0], &h)
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	h.selection.ZeroIsAllGroups = true
	h.selection.Add(f)
	f.IntVar(&h.limits.bytes, "value-bytes", 60, "truncate each value to this many bytes; -1 shows all")
	f.IntVar(&h.limits.elements, "elements", 10, "show this many removed and added elements of a collection; -1 shows all")
	f.IntVar(&h.last, "last", 0, "show only this `number` of the newest writes")
	h.access.AddFlags(f)
	h.login.addFlags(f)
	return cmd
}

func (a *app) showHistory(ctx context.Context, location string, h *historyFlags) error {
	sel, err := h.selection.Selection()
	if err != nil {
		return err
	}
	if strings.HasPrefix(location, history.MemberScheme) {
		c, err := h.login.connect(ctx, location)
		if err != nil {
			return err
		}
		defer c.Close()
		h.access.Ask = h.login.asker(c)
	} else if err := h.login.checkUnused(); err != nil {
		return err
	}
	h.access.Unconfirmed = true
	source, err := history.Open(ctx, location, h.access)
	if err != nil {
		return err
	}
	groups, err := selectGroups(source, sel)
	if err != nil {
		return err
	}
	notes := a.Out
	if a.JSON {
		notes = a.Err
	}
	if _, err := io.WriteString(cli.TextOnly(notes), describeReach(source, groups, sel)); err != nil {
		return err
	}
	p := &changePrinter{selection: sel, limits: h.limits, last: h.last, json: a.JSON, labels: groupLabels(source.Groups), hidesMoves: len(groups) > 1}
	remove := func() {}
	defer func() { remove() }()
	p.begin = func(g *history.Group) {
		remove()
		g.Replayed, remove = a.TimedProgress("slot")
	}
	out := bufio.NewWriter(belowBar{a.Out, func() { remove() }})
	err = p.printGroups(ctx, out, groups, h.access.Scratch)
	if err == nil && p.writes == 0 && !a.JSON {
		_, err = out.WriteString("no change matches in these slots\n")
	}
	return cmp.Or(err, out.Flush())
}

// belowBar is an output that removes the progress bar before it writes, so that the two do not mix on a terminal.
type belowBar struct {
	io.Writer
	remove func()
}

func (w belowBar) Write(text []byte) (int, error) {
	w.remove()
	return w.Writer.Write(text)
}

// archiveLag bounds the slots that a group may have beyond the end of its location.
const archiveLag = 1_000_000

// selectGroups returns the groups of a location that a selection concerns.
func selectGroups(source *history.Source, sel *history.Selection) ([]*history.Group, error) {
	var ids []uint64
	for _, g := range source.Groups {
		ids = append(ids, g.ID)
	}
	ids = slices.Compact(ids)
	if sel.Group == 0 && len(ids) > 1 && sel.HasSlots() {
		return nil, cli.Usage("each group has its own slots: add --group with one of %v", ids)
	}
	if sel.Group != 0 && !slices.Contains(ids, sel.Group) {
		return nil, fmt.Errorf("%s has no group %d: choose one of %v", source.Location, sel.Group, ids)
	}
	groups := slices.DeleteFunc(slices.Clone(source.Groups), func(g *history.Group) bool { return sel.Group != 0 && g.ID != sel.Group })
	if !slices.ContainsFunc(groups, func(g *history.Group) bool { return len(g.Spans) > 0 }) {
		return nil, fmt.Errorf("%s has no snapshot that its log continues: run diskvlog info on it", source.Location)
	}
	var last uint64
	for _, g := range groups {
		last = max(last, g.Last().Slot)
	}
	return groups, sel.CheckSlots(last, archiveLag)
}

// groupLabels returns the words that tell the writes of several groups apart, also those from before and after a restore.
func groupLabels(groups []*history.Group) map[*history.Group]string {
	labels := map[*history.Group]string{}
	for _, g := range groups {
		if slices.ContainsFunc(groups, func(other *history.Group) bool { return other.ID != g.ID }) {
			labels[g] = fmt.Sprintf("group %d  ", g.ID)
		}
		if slices.ContainsFunc(groups, func(other *history.Group) bool { return other != g && other.ID == g.ID }) {
			labels[g] += fmt.Sprintf("cluster %v  ", g.Cluster)
		}
	}
	return labels
}

// describeReach says which writes a location has. Otherwise an empty history would read as "nobody has touched this key".
func describeReach(source *history.Source, groups []*history.Group, sel *history.Selection) string {
	var b strings.Builder
	point := func(p history.Point) string {
		if p.Time.UnixNano() <= 0 { // only a batch has a date
			return fmt.Sprint("slot ", p.Slot)
		}
		return fmt.Sprintf("slot %d (%s)", p.Slot, p.Time.UTC().Format(history.TimeLayout))
	}
	for _, g := range groups {
		for i, s := range g.Spans {
			if i > 0 {
				fmt.Fprintf(&b, "%s: GAP, the writes of slots %d to %d are missing\n", g.Location, g.Spans[i-1].To.Slot+1, s.From.Slot-1)
			}
			if s.To.Slot < s.From.Slot {
				fmt.Fprintf(&b, "%s: a snapshot of %s, but no writes after it\n", g.Location, point(s.To))
			} else {
				fmt.Fprintf(&b, "%s: history from %s to %s\n", g.Location, point(s.From), point(s.To))
			}
		}
		if len(g.Spans) == 0 {
			fmt.Fprintf(&b, "%s: no history, because it has no snapshot yet\n", g.Location)
		} else if sel.HasStart() && !g.Covers(sel) {
			b.WriteString("note: the selection begins before that, or in a gap, so some changes may be missing\n")
		}
		for _, note := range g.Notes {
			fmt.Fprintf(&b, "note: %s\n", note)
		}
	}
	if hint := sel.PatternHint(); hint != "" {
		fmt.Fprintf(&b, "note: %s\n", hint)
	}
	if !source.Archive {
		b.WriteString("note: a member keeps only its recent log; for a week of history, read the archive that diskvctl option list names, or else turn one on: diskvctl option set archive LOCATION\n")
	}
	return b.String()
}
