package crashstates

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"diskv/internal/sys/vfs"
)

// Failure reports a state with a wrong recovery.
type Failure struct {
	Seed    uint64
	Prefix  int // number of operations before the power cut
	Variant vfs.Variant
	Last    string // description of the last operation
	Dir     string // directory with the state and the recording
	Err     error
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d, power cut after operation %d (%s), variant %s: %v\n"+
		"the directory is kept in %s; to build it again: crashreplay enumerate --rebuild %s --prefix %d --variant %s --out DIR",
		f.Seed, f.Prefix, f.Last, f.Variant, f.Err, filepath.Join(f.Dir, stateDir), filepath.Join(f.Dir, recordingFile), f.Prefix, f.Variant)
}

func (f *Failure) Unwrap() error { return f.Err }

// The files in the directory of a failure.
const (
	stateDir      = "state"
	recordingFile = "recording"
)

// save writes the recording and the state to dir, or to a new directory if dir is empty.
func (f *Failure) save(dir string, ops []vfs.Op) (err error) {
	if f.Last = "none"; f.Prefix > 0 {
		f.Last = ops[f.Prefix-1].String()
	}
	if f.Dir = dir; dir == "" {
		if f.Dir, err = os.MkdirTemp("", "diskv-crashstates-"); err != nil {
			return err
		}
	}
	var b strings.Builder
	if err := gob.NewEncoder(&b).Encode(ops); err != nil {
		return err
	}
	if err := (vfs.Tree{recordingFile: b.String()}).Write(vfs.OS, f.Dir); err != nil {
		return err
	}
	return Rebuild(filepath.Join(f.Dir, recordingFile), f.Prefix, f.Variant, filepath.Join(f.Dir, stateDir))
}

// Rebuild writes the state after a power cut at a prefix of a saved recording to the
// directory out.
func Rebuild(recording string, prefix int, v vfs.Variant, out string) error {
	b, err := os.ReadFile(recording)
	if err != nil {
		return err
	}
	var ops []vfs.Op
	if err := gob.NewDecoder(bytes.NewReader(b)).Decode(&ops); err != nil {
		return fmt.Errorf("%s is not a recording of operations: %w", recording, err)
	}
	for at, disk := range vfs.Replay(ops) {
		if at == prefix {
			tree, err := vfs.ReadTree(disk.CrashClone(v), "/")
			return errors.Join(err, tree.Write(vfs.OS, out))
		}
	}
	return fmt.Errorf("--prefix %d: %s has %d operations", prefix, recording, len(ops))
}
