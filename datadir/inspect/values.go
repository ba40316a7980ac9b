package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"diskv/datadir"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// ValueFile describes a file with cold values.
type ValueFile struct {
	File    string `json:"file"`
	Bytes   int64  `json:"bytes"`
	Problem string `json:"problem,omitempty"` // the file is missing or too short
}

// Key names a key.
type Key struct {
	DB  uint8 `json:"db"`
	Key Text  `json:"key"`
	// Elements is the number of the lost elements in the middle of a list that keeps its other ones. 0 stands for the whole value.
	Elements int `json:"elements,omitempty"`
}

func keyOf(db uint8, key []byte) Key { return Key{DB: db, Key: (&describer{show: -1}).text(key)} }

func (k Key) String() string {
	if k.DB == 0 {
		return k.Key.String() + lostPart(k.Elements)
	}
	return fmt.Sprintf("%v in database %d", k.Key, k.DB) + lostPart(k.Elements)
}

// lostPart returns the end of the text on a list that has lost some elements, and "" for a whole value.
func lostPart(elements int) string {
	if elements == 0 {
		return ""
	}
	return fmt.Sprintf(" (in the middle of the list, only %d of its elements)", elements)
}

// keyName is a key as that of a map.
type keyName struct {
	db  uint8
	key string
}

// byKey returns the keys of some lost values, each once, and the elements that each list has lost in all its blocks.
func byKey(lost []datadir.LostKey) (names []keyName, elements map[keyName]int) {
	elements = map[keyName]int{}
	for _, k := range lost {
		name := keyName{k.DB, k.Key}
		if _, known := elements[name]; !known {
			names = append(names, name)
		}
		elements[name] += k.Elements
	}
	return names, elements
}

func (n keyName) lacking(elements int) Key {
	k := keyOf(n.db, []byte(n.key))
	k.Elements = elements
	return k
}

// gone reports whether a running member has removed a snapshot, and so may have removed its value files.
func gone(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// listValueFiles fills in ValueFiles.
func (s *Snapshot) listValueFiles() {
	dir := filepath.Dir(s.File)
	files, _ := valuefile.NamedBy(vfs.OS, s.File) // whoever reads the records reports their damage
	for _, info := range files {
		f := ValueFile{File: valuefile.Path(dir, info.ID), Bytes: info.Size}
		if err := valuefile.CheckPresent(vfs.OS, dir, info); err != nil && !gone(s.File) {
			f.Problem = err.Error()
		}
		s.ValueFiles = s.ValueFiles.with(f)
	}
}

// valueFault turns the error of a damaged value in dir into a *Fault. It returns other errors unchanged.
func valueFault(err error, dir string) error {
	lost, ok := errors.AsType[*cold.DamageError](err)
	if !ok {
		return err
	}
	reason := fmt.Sprintf("the value of key %.200q is damaged (%v)", lost.Name.Key, lost.Cause)
	return &Fault{File: valuefile.Path(dir, lost.File), Offset: lost.Offset, Reason: reason}
}

func (d *Directory) valueRemedy() string {
	if d.Path == "" {
		return "a member's snapshot needs the value files beside it: run diskvlog verify on the data directory"
	}
	if d.Identity.Alone() || datadir.ReadPlace(nil, d.Path).Last() {
		return "put the file back, restore a backup, or stop diskvd and see how to go on without these keys: diskvlog repair " + d.Path
	}
	return fmt.Sprintf("start member %d normally, and run diskvctl scrub: it gets the values from the other members", d.Identity.Index)
}

// lostKey describes a key of record n whose value is damaged, or a block with some elements of a list.
func (d *describer) lostKey(n uint64, lost *cold.DamageError, elements int) *Record {
	if d.lostValue == nil {
		d.lostValue = lost
	}
	return &Record{Kind: KindUnknown, Index: n, Bytes: int(lost.Name.Length), Problem: lost.Error() + lostPart(elements), key: lost.Name.Key}
}

// readValuesEarly verifies the value files before the snapshots are listed. That may take an hour, in which a running
// member would drop the log after them.
func (c *Check) readValuesEarly(progress Progress) {
	if info, ok, _ := snapshot.Newest(vfs.OS, c.dir.snapshotPath()); ok {
		_ = c.readValues(info.Path, progress) // checkValues meets the error again
	}
}

// readValues verifies the value files of a snapshot, each only once, and returns the first error.
func (c *Check) readValues(path string, progress Progress) error {
	files, first := valuefile.NamedBy(vfs.OS, path)
	c.ValueFiles = 0 // the newest snapshot comes last
	advance := progress.counter(valuefile.TotalBytes(files))
	for _, info := range files {
		err, known := c.verified[info.ID]
		if !known {
			err = valuefile.Verify(vfs.OS, filepath.Dir(path), info)
			c.verified[info.ID] = err
		}
		if err == nil {
			c.ValueFiles++
		}
		advance(int(info.Size))
		first = cmp.Or(first, err)
	}
	return first
}

// checkValues returns the first fault in the value files of a snapshot, with the keys that all faults affect.
func (c *Check) checkValues(path string, newest bool, progress Progress) error {
	err := c.readValues(path, progress)
	if !errors.As(err, new(*valuefile.CorruptionError)) {
		return err
	}
	fault, _ := faultOf(err)
	lost, err := datadir.LostKeys(path) // fails for a snapshot that was dropped meanwhile
	if err != nil {
		return err
	}
	if !newest {
		c.note("the older snapshot %s has lost %d of its values, which only an undo needs: %s: %s", path, len(lost), fault.File, fault.Reason)
		return nil
	}
	names, elements := byKey(lost)
	for _, name := range names {
		fault.Keys = fault.Keys.with(name.lacking(elements[name]))
	}
	return fault
}

// Losses divides the keys that a salvage of the data in dir affects. The dropped ones are missing, or lack some elements. The doubtful ones may be
// missing or wrong, because a logged command has named them together with a lost or doubtful key, in any database.
func Losses(dir string, s *datadir.Salvage) (dropped, doubtful []Key, _ error) {
	tainted := map[string]bool{}
	for _, k := range s.Lost {
		tainted[k.Key] = true
	}
	names, elements := byKey(s.Lost)
	named := map[keyName]bool{}
	follow := func(r *Record) error {
		for _, c := range r.Commands {
			if !slices.ContainsFunc(c.keys, func(key []byte) bool { return tainted[string(key)] }) {
				continue
			}
			for _, key := range c.keys {
				k := keyName{c.DB, string(key)}
				if !named[k] {
					doubtful = append(doubtful, k.lacking(elements[k]))
				}
				named[k] = true
				tainted[k.key] = true
			}
		}
		return nil
	}
	if s.InexactFrom != 0 {
		report, _, err := scanLog(filepath.Join(dir, "wal"), nil, newDumper(Filter{FirstSlot: uint64(s.InexactFrom)}, follow).frame)
		if err != nil && !report.Unlisted {
			return nil, nil, err
		}
	}
	for _, name := range names {
		if !named[name] {
			dropped = append(dropped, name.lacking(elements[name]))
		}
	}
	return dropped, doubtful, nil
}

// List is a slice for a struct that programs may compare, and which therefore holds a pointer to it. nil is the empty list.
type List[T any] []T

// All returns the elements.
func (l *List[T]) All() []T {
	if l == nil {
		return nil
	}
	return *l
}

func (l *List[T]) with(element T) *List[T] { return new(List[T](append(l.All(), element))) }
