package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
	"diskv/internal/bytesize"
)

func (a *app) info() *cobra.Command {
	return &cobra.Command{
		Use: "info DIR", Short: "Summarise a data directory", Args: cli.Arguments(1, 1),
		Long: `Print the identity of the member, the range of its log, its snapshots and value files, its promise
and the number of records of each kind. Exit status 5: part of the directory is unreadable.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if inspect.IsArchive(args[0]) {
				return a.archiveInfo(cmd.Context(), args[0])
			}
			if old := inspect.OpenOld(args[0]); old != nil {
				return a.oldInfo(old)
			}
			info, err := examineDirectory(a, args[0], (*inspect.Directory).Info)
			if err != nil {
				return err
			}
			if err := a.Result(info, func() { a.printInfo(info) }); err != nil || info.Problem == "" {
				return err
			}
			return cli.ExitError{Status: exitDamaged, Err: fmt.Errorf("%s (run diskvlog verify for details)", info.Problem)}
		},
	}
}

func (a *app) archiveInfo(ctx context.Context, location string) error {
	archive, err := inspect.OutlineArchive(ctx, location)
	if err != nil {
		return err
	}
	summary := archive.Summary()
	return a.Result(summary, func() { a.Printf("%v", summary) })
}

const screenTime = "2006-01-02 15:04:05.000 MST"

// row prints one labelled line of the summary.
func (a *app) row(label, format string, args ...any) {
	a.Printf("%-13s %s\n", label, fmt.Sprintf(format, args...))
}

func (a *app) printInfo(i *inspect.Info) {
	state := "not locked by any visible process"
	if i.InUse {
		state = "in use by a process"
	}
	a.row("directory", "%s, %s", i.Dir, state)
	if m := i.Membership; m == nil && int(i.Member) < i.Members {
		a.row("member", "%d of %d of group %d, cluster %s (%s)", i.Member, i.Members, i.Group, i.Cluster, i.Service)
	} else {
		a.row("member", "%d of group %d, cluster %s (%s)", i.Member, i.Group, i.Cluster, i.Service)
	}
	if m := i.Membership; m != nil {
		a.row("members", "%s after change %d", cli.Count(i.Members, "voter"), m.Number)
		for _, member := range m.Members {
			a.row("", "%v", member)
		}
	}
	if i.Forked != "" {
		a.row("old copy", "%s", i.Forked)
	}
	if i.Retired != "" {
		a.row("retired", "%s", i.Retired)
	}
	a.row("phase", "%s, epoch %d, nonce %s", i.Phase, i.Epoch, i.Nonce)
	a.row("boot", "%d, id %s", i.Boot, i.BootID)
	if i.Log == nil {
		a.row("log", "none")
	} else {
		a.printLogInfo(i.Log)
	}
	for _, s := range i.Snapshots {
		if s.Problem != "" {
			a.row("snapshot", "%s CANNOT BE READ: %s", s.File, s.Problem)
			continue
		}
		a.row("snapshot", "slot %d, %s, %d records, %s", s.Slot, bytesize.Format(s.Bytes), s.Records, s.Time.Format(screenTime))
		a.printValueFiles(s.ValueFiles.All())
	}
	if len(i.Snapshots) == 0 {
		a.row("snapshot", "none")
	}
	if i.Unfinished > 0 {
		a.row("", "%s from unfinished transfers or writes", cli.Count(i.Unfinished, "file"))
	}
	a.row("bytes", "on disk: log %s, snapshots %s, quarantine %s in %s", bytesize.Format(i.LogBytes), bytesize.Format(i.SnapshotBytes), bytesize.Format(i.QuarantineBytes), cli.Count(i.QuarantineFiles, "file"))
}

func (a *app) printLogInfo(l *inspect.LogInfo) {
	end := "not closed cleanly"
	switch {
	case l.Suspect && l.Cut == "":
		end = "SUSPECT TAIL, already truncated by diskvd"
	case l.Suspect:
		end = "SUSPECT TAIL: " + l.Cut
	case l.Torn:
		end = "torn tail, which diskvd truncates at startup: " + l.Cut
	case l.CleanClose:
		end = "closed cleanly"
	}
	a.row("log", "id %s, segments %d to %d, records %d to %d, %s", l.ID, l.FirstSegment, l.LastSegment, l.FirstIndex, l.LastIndex, bytesize.Format(l.Bytes))
	a.row("", "%s", end)
	if l.FirstSlot == 0 {
		a.row("slots", "none in the log; commit index %d", l.Commit)
	} else {
		a.row("slots", "%d to %d, commit index %d", l.FirstSlot, l.LastSlot, l.Commit)
	}
	promised := l.Promised
	if l.State != nil && l.State.Recovering {
		promised += ", RECOVERING"
	}
	a.row("promised", "%s", promised)
	if l.State != nil {
		a.row("incarnations", "%s", strings.Join(l.State.Incarnations, " "))
	}
	var kinds []string
	for _, k := range inspect.Kinds {
		if n := l.Records[k]; n > 0 {
			kinds = append(kinds, fmt.Sprintf("%d %s", n, k))
		}
	}
	a.row("records", "%s; %s", strings.Join(kinds, ", "), cli.Count(int(l.Commands), "command"))
	if l.FirstTime != nil {
		a.row("time", "%s to %s (%s)", l.FirstTime.Format(screenTime), l.LastTime.Format(screenTime), l.LastTime.Sub(*l.FirstTime).Round(time.Millisecond))
	}
}
