package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/sys/vfs"
)

// Hold protects the snapshot of a slot from [Clean]. On disk it is an empty file, whose name
// has all three numbers. Only the caller knows the meaning of the last two. Removing the file of a stopped
// member ends the hold early, and the next snapshot frees the space.
type Hold struct {
	Slot     uint64 // need not have a snapshot
	Deletion uint64
	Until    int64 // positive
}

func (h Hold) name() string {
	return slotName(h.Slot) + "-" + slotName(h.Deletion) + "-" + strconv.FormatInt(h.Until, 10) + suffixHold
}

// holdOf is the inverse of Hold.name.
func holdOf(name string) (Hold, bool) {
	slot, rest, _ := strings.Cut(strings.TrimSuffix(name, suffixHold), "-")
	deletion, until, _ := strings.Cut(rest, "-")
	var h Hold
	h.Slot, _ = strconv.ParseUint(slot, 10, 64)
	h.Deletion, _ = strconv.ParseUint(deletion, 10, 64)
	h.Until, _ = strconv.ParseInt(until, 10, 64)
	return h, h.Until > 0 && h.name() == name
}

// Holds returns the holds in dir, lowest slot first. After a crash a slot may have two.
func Holds(fsys vfs.FS, dir string) ([]Hold, error) {
	fsys = cmp.Or(fsys, vfs.OS)
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot directory: %w", err)
	}
	var holds []Hold
	for _, e := range entries {
		if h, ok := holdOf(e.Name()); ok && e.Type().IsRegular() {
			holds = append(holds, h)
		}
	}
	return holds, nil
}

// SetHolds replaces the holds in dir. The new ones are durable before it removes the others,
// which a crash may restore.
func SetHolds(fsys vfs.FS, dir string, holds []Hold) error {
	fsys = cmp.Or(fsys, vfs.OS)
	old, err := Holds(fsys, dir)
	if err != nil {
		return err
	}
	for _, h := range holds {
		if !slices.Contains(old, h) {
			err = errors.Join(err, createEmpty(fsys, filepath.Join(dir, h.name())))
		}
	}
	err = errors.Join(err, fsys.SyncDir(dir))
	if err != nil {
		return err
	}
	return removeIf(fsys, dir, func(name string) bool {
		h, ok := holdOf(name)
		return ok && !slices.Contains(holds, h)
	})
}

func createEmpty(fsys vfs.FS, path string) error {
	f, err := vfs.Create(fsys, path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
