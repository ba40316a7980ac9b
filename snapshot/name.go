package snapshot

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/sys/vfs"
)

// These names in a snapshot directory are on disk. Slots have 20 digits, so that names sort
// like slots.
//
//	00000000000000000042.snap                        complete
//	00000000000000000042.snap.tmp                    being written by Create
//	00000000000000000042-<digest>-<size>.part        being received from a peer
//	00000000000000000042-<deletion>-<until>.hold     empty; see Hold
const (
	suffixSnapshot = ".snap"
	suffixTemp     = ".snap.tmp"
	suffixPart     = ".part"
	suffixHold     = ".hold"
	slotDigits     = 20
)

// Path returns the path of the complete snapshot at slot in dir.
func Path(dir string, slot uint64) string {
	return filepath.Join(dir, slotName(slot)+suffixSnapshot)
}

func tempPath(dir string, slot uint64) string {
	return filepath.Join(dir, slotName(slot)+suffixTemp)
}

func partPath(dir string, slot uint64, digest [32]byte, size int64) string {
	name := slotName(slot) + "-" + hex.EncodeToString(digest[:]) + "-" + strconv.FormatInt(size, 10)
	return filepath.Join(dir, name+suffixPart)
}

func slotName(slot uint64) string { return fmt.Sprintf("%0*d", slotDigits, slot) }

// slotOf returns the slot of a file name with the given suffix.
func slotOf(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != slotDigits {
		return 0, false
	}
	slot, err := strconv.ParseUint(digits, 10, 64)
	return slot, err == nil
}

// isPart reports whether name is a transfer in progress of a slot up to through.
func isPart(name string, through uint64) bool {
	fields := strings.Split(name, "-")
	slot, ok := slotOf(fields[0], "")
	return ok && slot <= through && len(fields) == 3 && len(fields[1]) == 64 && strings.HasSuffix(name, suffixPart)
}

// List returns the slots of the complete snapshots in dir, lowest first. It reads only
// names; [Path] returns the file of each. The error for a missing directory matches
// fs.ErrNotExist.
func List(fsys vfs.FS, dir string) ([]uint64, error) {
	fsys = cmp.Or(fsys, vfs.OS)
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot directory: %w", err)
	}
	var slots []uint64
	for _, e := range entries {
		if slot, ok := slotOf(e.Name(), suffixSnapshot); ok && e.Type().IsRegular() {
			slots = append(slots, slot)
		}
	}
	return slots, nil
}

// Newest returns the complete snapshot with the highest slot in dir, or false if there is
// none. It ignores the remains of interrupted writes and transfers.
//
// Newest checks the header, the footer, the length and the slot. Reading the file, or
// [Verify], checks the rest. For a damaged file Newest returns a [*CorruptionError] and
// does not look for an older one. The error for a missing directory matches fs.ErrNotExist.
func Newest(fsys vfs.FS, dir string) (Info, bool, error) {
	slots, err := List(fsys, dir)
	if err != nil || len(slots) == 0 {
		return Info{}, false, err
	}
	slot := slots[len(slots)-1]
	path := Path(dir, slot)
	r, err := Open(fsys, path)
	if err != nil {
		return Info{}, false, err
	}
	defer r.Close()
	err = checkSlot(path, r.info, slot)
	return r.info, err == nil, err
}

// checkSlot compares the slot in the file with the slot in its name.
func checkSlot(path string, info Info, slot uint64) error {
	if info.Header.Slot != slot {
		return &CorruptionError{File: path, Reason: fmt.Sprintf("the name has slot %d, the header has slot %d", slot, info.Header.Slot)}
	}
	return nil
}

// Clean removes the snapshots below slot keep that have no [Hold], the remains of interrupted
// writes, and transfers at or below keep. Transfers above keep stay and can resume. Clean
// ignores files of other packages.
//
// If there are snapshots to remove but none at keep, Clean removes nothing. The error then
// matches fs.ErrNotExist. Clean does not sync the directory: if a crash restores a file,
// the next Clean removes it.
func Clean(fsys vfs.FS, dir string, keep uint64) error {
	fsys = cmp.Or(fsys, vfs.OS)
	slots, err := List(fsys, dir)
	if err != nil {
		return err
	}
	if len(slots) > 0 && slots[0] < keep && !slices.Contains(slots, keep) {
		return fmt.Errorf("no snapshot was removed, because the one to keep is missing: %s: %w", Path(dir, keep), fs.ErrNotExist)
	}
	holds, err := Holds(fsys, dir)
	if err != nil {
		return err
	}
	return removeIf(fsys, dir, func(name string) bool {
		slot, complete := slotOf(name, suffixSnapshot)
		_, temp := slotOf(name, suffixTemp)
		held := slices.ContainsFunc(holds, func(h Hold) bool { return h.Slot == slot })
		return complete && slot < keep && !held || temp || isPart(name, keep)
	})
}

// removeIf removes the files of dir with matching names.
func removeIf(fsys vfs.FS, dir string, match func(name string) bool) error {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if e.Type().IsRegular() && match(e.Name()) {
			err = errors.Join(err, vfs.RemoveAll(fsys, filepath.Join(dir, e.Name())))
		}
	}
	return err
}
