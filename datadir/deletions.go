package datadir

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"

	"diskv/internal/sys/vfs"
	"diskv/kv"
)

// A member finds mass deletions while it executes the log, and a start executes only the log after its snapshot. So the
// directory notes them with each snapshot. Without that, a restart would hide a deletion that can still be undone.

// deletionsFile has a line for each deletion, and a checksum. Every release tolerates a name with this prefix.
const (
	deletionsFile  = "IDENTITY.deletions"
	deletionFormat = "v3 first %d %d last %d %d time %d date %d keys %d others %d trimmed %d flags %t %t %t %t db %d by %q %q %q patterns %q\n"
)

func encodeDeletions(all []kv.Deletion) []byte {
	var text []byte
	for _, d := range all {
		w := &d.Last
		text = fmt.Appendf(text, deletionFormat, d.First.Slot, d.First.N, w.Slot, w.N, w.Time, w.Date, d.Keys, d.LeftOut, d.Trimmed,
			d.OneConnection, d.Deleters, d.Removal, d.OneDB, d.DB, w.User, []byte(w.Client), w.Command, strings.Join(d.Patterns, "\x00"))
	}
	return seal(text)
}

func decodeDeletions(content []byte) (all []kv.Deletion, _ error) {
	text, err := unseal(content)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		var d kv.Deletion
		var client, patterns string
		w := &d.Last
		_, err := fmt.Sscanf(string(line), deletionFormat, &d.First.Slot, &d.First.N, &w.Slot, &w.N, &w.Time, &w.Date, &d.Keys, &d.LeftOut, &d.Trimmed,
			&d.OneConnection, &d.Deleters, &d.Removal, &d.OneDB, &d.DB, &w.User, &client, &w.Command, &patterns)
		if err != nil {
			return nil, err
		}
		w.Client = append(w.Client, client...)
		if patterns != "" {
			d.Patterns = strings.Split(patterns, "\x00")
		}
		all = append(all, d)
	}
	return all, nil
}

// NoteDeletions durably replaces the mass deletions that the member announces.
func (d *Dir) NoteDeletions(all []kv.Deletion) error {
	return vfs.WriteFile(d.fs, filepath.Join(d.o.Path, deletionsFile), encodeDeletions(all))
}

// NotedDeletions returns the mass deletions of [Dir.NoteDeletions]. A missing or damaged file has none.
func (d *Dir) NotedDeletions() []kv.Deletion {
	content, _ := vfs.ReadFile(d.fs, filepath.Join(d.o.Path, deletionsFile))
	all, _ := decodeDeletions(content)
	return all
}
