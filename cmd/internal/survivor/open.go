package survivor

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/datadir/inspect"
)

// DropValuesUsage is the help of the flag --drop-damaged-values.
const DropValuesUsage = "leave out the keys whose values are damaged or missing on disk"

// LostKeys are the keys that damaged value files cost.
type LostKeys struct {
	Dropped  []inspect.Key `json:"dropped_keys,omitempty"`
	Doubtful []inspect.Key `json:"doubtful_keys,omitempty"`
	inexact  bool
}

// Summary counts the keys and the elements, and says what to do about the doubtful keys.
func (l LostKeys) Summary() string {
	whole := slices.DeleteFunc(slices.Clone(l.Dropped), func(k inspect.Key) bool { return k.Elements > 0 })
	text := cli.Count(len(whole), "key")
	if lists, elements := l.InLists(); lists > 0 {
		text += fmt.Sprintf(", and %s in the middle of %s", cli.Count(elements, "element"), cli.Count(lists, "list"))
	}
	if l.inexact {
		text += fmt.Sprintf("; the log needs a lost value, so %s may be incomplete: check or delete each,"+
			" and also keys that scripts or SORT derive from them without naming them", cli.Count(len(l.Doubtful), "further key"))
	}
	return text
}

// InLists counts the lists that lose only a part of their middle, and the elements of these parts.
func (l LostKeys) InLists() (lists, elements int) {
	for _, k := range slices.Concat(l.Dropped, l.Doubtful) {
		lists += min(k.Elements, 1)
		elements += k.Elements
	}
	return lists, elements
}

// Open locks a data directory, and loads its data, or the quarantined data at a path that is not empty.
func Open(dir, quarantined string, dropDamagedValues bool) (*datadir.Survivor, LostKeys, error) {
	switch {
	case dropDamagedValues:
		s, lost, err := OpenSalvage(dir, quarantined)
		if err != nil {
			return nil, lost, err
		}
		return &s.Survivor, lost, nil
	case quarantined != "":
		s, err := datadir.OpenQuarantined(dir, quarantined)
		return s, LostKeys{}, err
	}
	s, err := datadir.OpenSurvivor(dir)
	return s, LostKeys{}, err
}

// OpenSalvage reads a directory without its damaged values.
func OpenSalvage(dir, quarantined string) (*datadir.Salvage, LostKeys, error) {
	s, err := datadir.OpenSalvage(dir, quarantined)
	if err != nil {
		return nil, LostKeys{}, err
	}
	dropped, doubtful, err := inspect.Losses(cmp.Or(quarantined, dir), s)
	if err != nil {
		s.Close()
		return nil, LostKeys{}, err
	}
	return s, LostKeys{dropped, doubtful, s.InexactFrom != 0}, nil
}
