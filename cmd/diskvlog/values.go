package main

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"

	"diskv/datadir"
	"diskv/datadir/inspect"
	"diskv/internal/cli"
)

const (
	dropValuesUsage = "leave out the keys whose values are damaged or missing on disk"
	// shownLines is the length of a list of files or keys without --json.
	shownLines = 20
)

// lostKeys are the keys that damaged value files cost.
type lostKeys struct {
	Dropped  []inspect.Key `json:"dropped_keys,omitempty"`
	Doubtful []inspect.Key `json:"doubtful_keys,omitempty"`
	inexact  bool
}

func (l lostKeys) summary() string {
	text := cli.Count(len(l.Dropped), "key")
	if l.inexact {
		text += fmt.Sprintf("; the log needs a lost value, so %s may be incomplete: check or delete each,"+
			" and also keys that scripts or SORT derive from them without naming them", cli.Count(len(l.Doubtful), "further key"))
	}
	return text
}

// openSalvage reads a directory without its damaged values.
func openSalvage(dir, quarantined string) (*datadir.Salvage, lostKeys, error) {
	s, err := datadir.OpenSalvage(dir, quarantined)
	if err != nil {
		return nil, lostKeys{}, err
	}
	dropped, doubtful, err := inspect.Losses(cmp.Or(quarantined, dir), s)
	if err != nil {
		s.Close()
		return nil, lostKeys{}, err
	}
	return s, lostKeys{dropped, doubtful, s.InexactFrom != 0}, nil
}

// salvageSurvivor opens a survivor without its damaged values, and prints their keys.
func (a *app) salvageSurvivor(dir, quarantined string) (*datadir.Survivor, error) {
	s, lost, err := openSalvage(dir, quarantined)
	if err != nil {
		return nil, err
	}
	a.Printf("Damaged value files cost %s.\n", lost.summary())
	a.printLostKeys(lost, true)
	return &s.Survivor, nil
}

// repairValues names the keys that a directory has lost, and drops them on request. It closes r.
func repairValues(r *datadir.Repair, out *repaired, flags repairFlags) error {
	if !r.Identity.Alone() && !r.Last {
		if r.Starts {
			out.Next = fmt.Sprintf("start member %d normally, and run diskvctl scrub: it gets the values from the other members", r.Identity.Index)
		}
		return nil
	}
	r.Close()
	s, lost, err := openSalvage(out.Dir, "")
	if err != nil {
		return err
	}
	defer s.Close()
	out.Slot = uint64(s.Slot)
	out.Chosen = out.Slot
	out.Holds = s.Holds
	out.lostKeys = lost
	out.Lost = lost.summary()
	command := "diskvlog repair --drop-damaged-values " + out.Dir
	if s.Suspect != "" {
		out.Lost += fmt.Sprintf("; also any writes after slot %d (%s)", s.Slot, s.Suspect)
		command += " --accept-torn-tail"
	}
	if !s.Acceptable() {
		command = "diskvlog recover --force-new-group --drop-damaged-values --dir " + out.Dir + " --out FILE"
	}
	out.Next = "put the file back, restore a backup, or accept the loss: " + command
	if r.Starts {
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
func (a *app) printLostKeys(l lostKeys, all bool) {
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
	a.row("values", "%s in %s", cli.Size(bytes), cli.Count(len(files), "file"))
	for _, f := range files[:min(len(files), shownLines)] {
		a.row("", "%s", cmp.Or(f.Problem, filepath.Base(f.File)+", "+cli.Size(f.Bytes)))
	}
	if len(files) > shownLines {
		a.row("", "and %d more, which --json lists", len(files)-shownLines)
	}
}
