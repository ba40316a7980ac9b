package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/paxos"
)

func (a *app) survivor() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "survivor DIR|FILE...", Short: "Tell which member should begin a new group", Args: cli.Arguments(1, paxos.MaxReplicas),
		Long: `After a majority has lost its disks, name the survivor with the most writes that may have been
acknowledged. That need not be the one with the longest log. Give the directories of all
members, because one that has lost its disk may have those writes in its quarantine. For a member
on another machine, give the file that --out has written there.`,
		RunE: func(_ *cobra.Command, args []string) error {
			if out != "" && len(args) > 1 {
				return cli.Usage("survivor --out: give only one directory")
			}
			var all []survivor.Log
			for _, path := range args {
				l, err := readSurvivor(path)
				if err != nil {
					return err
				}
				if l.Unfit != "" {
					a.Warnf("%s cannot begin a new group: %s", path, cli.Escape(l.Unfit))
				}
				all = append(all, l)
			}
			if out != "" && !describesMember(&all[0]) {
				return fmt.Errorf("%s has nothing of a member: check the path, or leave this member out if its disk is new", args[0])
			}
			if out != "" {
				return saveSurvivor(all[0], out)
			}
			best, err := survivor.Choose(all)
			if err != nil {
				return err
			}
			return a.nameSurvivor(args, all, best)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "only describe the log in this new `file`, without keys or values")
	return cmd
}

// nameSurvivor prints the choice among the logs at some paths, and what speaks against it.
func (a *app) nameSurvivor(paths []string, all []survivor.Log, best survivor.Choice) error {
	path, l := paths[best.Index], &all[best.Index]
	if l.Suspect != "" {
		a.Warnf("the log of %s is suspect, so writes that it acknowledged may be missing too (%s)", path, cli.Escape(l.Suspect))
	}
	if l.LacksValues != "" {
		a.Warnf("%s lacks values, so it needs --drop-damaged-values (%s)", path, cli.Escape(l.LacksValues))
	}
	if i, ok := survivor.Doubtful(all, best); ok {
		a.Warnf("%s %s: read them with diskvlog dump", paths[i], survivor.Doubt)
	}
	for i := range all {
		if all[i].Damaged {
			a.Warnf("the damaged data of %s may have later writes: try to repair it first, and keep it", paths[i])
		}
	}
	fields := map[string]any{"survivor": path, "slot": best.Slot}
	if l.Quarantined != "" {
		fields["quarantined"] = l.Quarantined
		path += " with --quarantined " + cli.Escape(l.Quarantined)
	}
	return a.Line(fields, "take %s, which has all slots up to %d", path, best.Slot)
}

// describesMember reports whether a log comes from the directory of a member, which may have no data left.
func describesMember(l *survivor.Log) bool {
	return l.Tail != nil || l.Damaged || l.Cluster != "" && l.Unfit != ""
}

// readSurvivor reads a data directory, or its description.
func readSurvivor(path string) (l survivor.Log, _ error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return survivor.Read(path)
	}
	file, err := os.Open(path)
	if err != nil {
		return l, err
	}
	defer func() { _ = file.Close() }()
	err = json.NewDecoder(file).Decode(&l)
	if err != nil || !describesMember(&l) {
		return l, fmt.Errorf("%s describes no log: give a data directory, or a file from diskvlog survivor --out", path)
	}
	return l, nil
}

func saveSurvivor(l survivor.Log, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	if err := json.NewEncoder(file).Encode(l); err != nil {
		_ = file.Close()
		return err
	}
	return file.Close()
}
