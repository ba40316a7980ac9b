package volume

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
)

// lacking returns a machine that has everything but one thing.
func lacking(thing string) machine {
	has := func(name string) bool { return name != thing }
	return machine{root: has("root"), hasProgram: has, hasDriver: has, opens: func(device string) error {
		if has(device) {
			return nil
		}
		return &fs.PathError{Op: "open", Path: device, Err: fs.ErrNotExist}
	}}
}

func TestEachLackNamesTheNextStep(t *testing.T) {
	xfs, err := Find("xfs")
	require.NoError(t, err)
	require.NoError(t, xfs.availableOn(lacking("mkfs.btrfs")))
	for thing, want := range map[string]string{
		"root":              "needs root: run this command with sudo",
		"/dev/fuse":         "open /dev/fuse: file does not exist: run modprobe fuse",
		"/dev/loop-control": "run modprobe loop",
		"mount":             "install the package mount",
		"mkfs.xfs":          "mkfs.xfs is not in the PATH: install the package xfsprogs",
		"xfs":               "this kernel cannot mount xfs",
	} {
		require.ErrorContains(t, xfs.availableOn(lacking(thing)), want)
	}
}
