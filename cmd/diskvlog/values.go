package main

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/datadir"
	"diskv/datadir/inspect"
	"diskv/internal/bytesize"
)

// shownLines is the length of a list of files or keys without --json.
const shownLines = 20

// repairValues names the keys that a directory has lost, and drops them on request. It closes r.
func repairValues(r *datadir.Repair, out *repaired, flags repairFlags) error {
	if !r.Identity.Alone() && !r.Last {
		if r.Starts {
			out.Next = fmt.Sprintf("start member %d normally, and run diskvctl scrub: it gets the values from the other members", r.Identity.Index)
		}
		return nil
	}
	r.Close()
	s, lost, err := survivor.OpenSalvage(out.Dir, "")
	if err != nil {
		return err
	}
	defer s.Close()
	out.Slot = uint64(s.Slot)
	out.Chosen = out.Slot
	out.Holds = s.Holds
	out.LostKeys = lost
	out.Lost = lost.Summary()
	command := "diskvlog repair --drop-damaged-values " + out.Dir
	if s.Suspect != "" {
		out.Lost += fmt.Sprintf("; also any writes after slot %d (%s)", s.Slot, s.Suspect)
		command += " --accept-torn-tail"
	}
	if !s.Acceptable() {
		command = "diskvlog recover --force-new-group --drop-damaged-values --dir " + out.Dir + " --out FILE"
	}
	out.Next = "put the file back, restore a backup, or accept the loss: " + command
	if lists, _ := lost.InLists(); r.Starts && lists == 0 { // the deletion of a list would also cost its intact elements
		out.Next = "start diskvd, overwrite or delete these keys, and run diskvctl scrub; or drop them now: " + command
	}
	accepted := flags.dropValues && (s.Suspect == "" || flags.accept)
	if !accepted || flags.dry || !s.Acceptable() {
		return nil
	}
	cluster, err := s.Install()
	if err != nil {
		return err
	}
	out.Changed = true
	out.Action = fmt.Sprintf("the node goes on without these values, as the new cluster %v; the old files are in %s", cluster, filepath.Join(out.Dir, "quarantine"))
	out.Next = "start diskvd normally"
	out.exit = inspect.OK
	return nil
}

// printLostKeys prints the first keys, or all of them if no later command can.
func (a *app) printLostKeys(l survivor.LostKeys, all bool) {
	limit := shownLines
	if all {
		limit = math.MaxInt
	}
	a.printKeys("key", l.Dropped, limit)
	a.printKeys("check", l.Doubtful, limit)
}

func (a *app) printKeys(label string, keys []inspect.Key, limit int) {
	for _, k := range keys[:min(len(keys), limit)] {
		a.field(label, k.String())
	}
	if len(keys) > limit {
		a.field("", fmt.Sprintf("and %d more, which --json lists", len(keys)-limit))
	}
}

func (a *app) printValueFiles(files []inspect.ValueFile) {
	if len(files) == 0 {
		return
	}
	var bytes int64
	for _, f := range files {
		bytes += f.Bytes
	}
	a.row("values", "%s in %s", bytesize.Format(bytes), cli.Count(len(files), "file"))
	for _, f := range files[:min(len(files), shownLines)] {
		a.row("", "%s", cmp.Or(f.Problem, filepath.Base(f.File)+", "+bytesize.Format(f.Bytes)))
	}
	if len(files) > shownLines {
		a.row("", "and %d more, which --json lists", len(files)-shownLines)
	}
}
