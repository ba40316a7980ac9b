package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/datadir"
	"diskv/datadir/inspect"
)

// repaired is the JSON output of repair.
type repaired struct {
	Dir   string       `json:"dir"`
	Found string       `json:"found"`
	Why   string       `json:"why,omitempty"`
	Cut   *repairedCut `json:"cut,omitempty"` // the truncated end, or the end to truncate
	Slot  uint64       `json:"slot"`          // the last slot before the cut
	// Chosen is the last slot known as chosen. Holds describes the state at that slot.
	Chosen  uint64 `json:"chosen"`
	Holds   string `json:"holds,omitempty"`
	Lost    string `json:"may_be_lost,omitempty"`
	Changed bool   `json:"changed"`
	Action  string `json:"done"`
	Next    string `json:"next"`
	survivor.LostKeys
	exit inspect.Verdict // OK if diskvd can now start on the directory
}

type repairedCut struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Bytes  int64  `json:"bytes"`
	Index  uint64 `json:"index"`
	Reason string `json:"reason"`
	Kept   string `json:"kept,omitempty"`
}

// repairFlags has the flags of repair.
type repairFlags struct{ accept, rebuild, dropValues, dry bool }

func (a *app) repair() *cobra.Command {
	var flags repairFlags
	cmd := &cobra.Command{
		Use: "repair DIR", Short: "Truncate a torn log tail so that diskvd can start", Args: cli.Arguments(1, 1),
		Long: `Truncate a torn tail of the log, as diskvd does at startup. The removed bytes are kept in
DIR/quarantine. Stop diskvd first.

On a single node, --accept-torn-tail also truncates a suspect tail, which may lose
acknowledged writes. --rebuild-manifest replaces a lost or damaged wal/MANIFEST, but
cannot prove that the log is complete at its end. --drop-damaged-values gives up the keys
whose values are damaged on disk. For all other damage the command only prints the next step.

After --drop-damaged-values:
  - Check or delete each key on a line that begins with "check". The log was replayed without
    its lost value, so a hash may have only its newest fields. The list lacks keys that a
    script uses without declaring them.
  - Make a new backup, because the node has a new cluster id.
  - Delete the files in DIR/quarantine once the node runs, or their space never returns.
  - If the command was interrupted, run it again. If it then finds no IDENTITY, complete it with
    diskvlog recover --install DIR/quarantine/salvage/*.snap --dir DIR --index 0

Exit status: 0 diskvd can start, 3 torn (only with --dry-run), 4 suspect, 5 damaged.
With status 3 to 5 no record was changed.`,
		RunE: func(_ *cobra.Command, args []string) error {
			r, err := a.repairDirectory(args[0], flags)
			if err != nil {
				return err
			}
			return a.report(r, r.exit, func() { a.printRepair(r) })
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.BoolVar(&flags.accept, "accept-torn-tail", false, "truncate a suspect tail, even though acknowledged writes may be lost")
	f.BoolVar(&flags.rebuild, "rebuild-manifest", false, "write wal/MANIFEST again from the segments, even though the newest may be missing")
	f.BoolVar(&flags.dropValues, "drop-damaged-values", false, survivor.DropValuesUsage)
	f.BoolVar(&flags.dry, "dry-run", false, "show the repair without applying it")
	return cmd
}

// openRepair examines a directory with a progress bar.
func (a *app) openRepair(dir string) (*datadir.Repair, error) {
	if old := inspect.OpenOld(dir); old != nil && old.Identity.Size == 1 {
		return datadir.OpenRepair(dir, nil)
	}
	return examineDirectory(a, dir, func(d *inspect.Directory, p inspect.Progress) (*datadir.Repair, error) {
		done, total := int64(0), d.LogBytes()
		return datadir.OpenRepair(dir, func(bytes int) {
			done += int64(bytes)
			p(min(done, total), total)
		})
	})
}

// repairDirectory repairs a directory as far as possible.
func (a *app) repairDirectory(dir string, flags repairFlags) (*repaired, error) {
	r, err := a.openRepair(dir)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	out := &repaired{
		Dir: dir, Found: r.Found.String(), Slot: uint64(r.Slot), Chosen: uint64(r.Commit), Holds: r.Holds, exit: inspect.OK,
		Action: "nothing", Next: "start diskvd normally",
	}
	end := "the tail that diskvd already moved to quarantine/"
	if r.Why != nil {
		out.Why = r.Why.Error()
	}
	if c := r.End; c != nil {
		end = cli.Count(int(c.Bytes), "byte") + " at the end"
		out.Cut = &repairedCut{File: c.File, Offset: c.Offset, Bytes: c.Bytes, Index: c.Index, Reason: c.Reason}
	}
	switch r.Found {
	case datadir.FoundOK, datadir.FoundNothing:
		out.Action += ": there is nothing to repair"
		return out, nil
	case datadir.FoundDamaged:
		out.exit, out.Next = inspect.Damaged, remedy(r, dir)
		if r.Values {
			return out, repairValues(r, out, flags)
		}
		if r.Acceptable() && r.Unlisted {
			return out, rebuildManifest(r, out, flags.rebuild && !flags.dry)
		}
		if r.Acceptable() {
			a.suggestSalvage(out)
		}
		return out, nil
	case datadir.FoundSuspect:
		if !r.Acceptable() {
			out.exit, out.Next = inspect.Suspect, remedy(r, dir)
			out.Action += ": other members may rely on the missing records, so the loss cannot be accepted"
			return out, nil
		}
		out.Lost = fmt.Sprintf("any writes after slot %d, possibly including acknowledged ones", r.Slot)
		if !flags.accept {
			out.Action += ": " + end + " must be discarded first"
			out.exit, out.Next = inspect.Suspect, "restore the whole directory from a backup, or accept the loss: diskvlog repair --accept-torn-tail "+dir
			return out, nil
		}
	}
	if flags.dry {
		out.Action += " so far: " + end + " would be truncated"
		out.Next = "run the command again without --dry-run"
		out.exit = inspect.Torn
		if r.Found == datadir.FoundSuspect {
			out.exit = inspect.Suspect
		}
		return out, nil
	}
	kept, err := r.Cut(flags.accept)
	if err != nil {
		return nil, err
	}
	out.Changed, out.Action = true, end+" was discarded"
	if out.Cut != nil {
		out.Cut.Kept = kept
		out.Action = end + " truncated and saved in " + kept
	}
	return out, nil
}

// rebuildManifest offers a new MANIFEST to a single node, or writes it.
func rebuildManifest(r *datadir.Repair, out *repaired, wanted bool) error {
	out.Lost = fmt.Sprintf("any writes after slot %d: without MANIFEST, diskvlog cannot prove that the log ends here", r.Slot)
	if !wanted {
		out.Next = "keep every record that is there: diskvlog repair --rebuild-manifest " + out.Dir
		return nil
	}
	if err := r.RebuildManifest(); err != nil {
		return err
	}
	out.Changed = true
	out.Action = "wal/MANIFEST was rebuilt from the segments"
	out.exit, out.Next = inspect.OK, "start diskvd normally"
	if r.Found == datadir.FoundSuspect {
		out.exit, out.Next = inspect.Suspect, "the end of the log is also suspect: run diskvlog repair again"
	}
	return nil
}

// remedy returns the next step for damage that repair cannot remove.
func remedy(r *datadir.Repair, dir string) string {
	last := "diskvlog recover --force-new-group --dir " + dir + " --out FILE"
	switch id := r.Identity; {
	case r.Last:
		return "restore the whole directory from a backup: the group has no other member. Last resort: " + last
	case !id.Alone() && r.Found == datadir.FoundSuspect:
		return fmt.Sprintf("start member %d of group %d normally: it votes again once the others have readmitted it, as after a lost disk."+
			" If fewer than %d of its %d members are intact, start a new group from the member that diskvlog survivor names: %s",
			id.Index, id.Group, r.Voters.Quorum(), r.Voters.Size(), last)
	case !id.Alone() && r.Values:
		return fmt.Sprintf("start member %d of group %d normally: it gets the damaged values from the other members."+
			" If none has them, restore a backup, or stop all members and give the keys up: %s --drop-damaged-values", id.Index, id.Group, last)
	case !id.Alone():
		return fmt.Sprintf("start member %d of group %d normally: it recovers from the other members, as after a lost disk", id.Index, id.Group)
	case r.Found == datadir.FoundSuspect:
		return "restore the whole directory from a backup: other groups of the cluster may rely on the missing records. Last resort: " + last
	}
	return "restore the whole directory from a backup; run diskvlog verify for details"
}

// suggestSalvage explains how a single node can continue with the readable part of a damaged
// directory, and the resulting loss. It adds nothing if no part is readable.
func (a *app) suggestSalvage(out *repaired) {
	state, err := examineDirectory(a, out.Dir, func(d *inspect.Directory, p inspect.Progress) (*inspect.Replayed, error) {
		return d.Replay(inspect.Target{}, p)
	})
	if err != nil {
		return
	}
	out.Slot, out.Chosen, out.Holds = state.Slot, state.Slot, fmt.Sprintf("%s, %s", cli.Count(state.Keys, "key"), cli.Count(state.Sessions, "session"))
	out.Lost = fmt.Sprintf("if you continue with the readable part: everything after slot %d, %s", state.Slot, state.Time.Format(screenTime))
	out.Next = fmt.Sprintf("restore the whole directory from a backup, or quarantine it and continue with the readable part:"+
		" diskvlog replay %s --until end --new-group --out FILE && diskvlog recover --install FILE --dir %s --index 0", out.Dir, out.Dir)
}

func (a *app) printRepair(r *repaired) {
	a.Printf("%s: %s", r.Dir, r.Found)
	if r.Holds != "" {
		a.Printf(": slots up to %d, chosen up to %d, %s", r.Slot, r.Chosen, r.Holds)
	}
	a.Printf("\n")
	if c := r.Cut; c != nil {
		a.field("file", c.File)
		a.field("problem", fmt.Sprintf("offset %d, record %d: %s", c.Offset, c.Index, c.Reason))
	} else {
		a.field("problem", r.Why)
	}
	a.field("lost", r.Lost)
	a.printLostKeys(r.LostKeys, r.Changed)
	a.field("done", r.Action)
	a.field("next", r.Next)
}
