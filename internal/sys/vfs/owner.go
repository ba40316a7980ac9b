package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// One start with sudo must not leave files that the service's user cannot read. So what root creates through [OS]
// gets the owner and the group of its directory. A system that refuses this, as NFS may, keeps its own choice.

var isRoot = os.Geteuid() == 0

// heir returns the owner for a new file, if that is not this process.
func heir(path string) (uid, gid int, other bool) {
	if !isRoot {
		return 0, 0, false
	}
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil || dir.Mode()&fs.ModeSticky != 0 { // a directory like /tmp belongs to all
		return 0, 0, false
	}
	st := dir.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid), st.Uid != 0
}

// OpenOwned is [os.OpenFile], but a file that root creates belongs to the owner of its directory.
func OpenOwned(path string, flag int, mode fs.FileMode) (*os.File, error) {
	if flag&os.O_CREATE == 0 {
		return os.OpenFile(path, flag, mode)
	}
	uid, gid, other := heir(path)
	if !other {
		return os.OpenFile(path, flag, mode)
	}
	// Only a new file changes its owner. An existing name may be a link to any file of the machine.
	f, err := os.OpenFile(path, flag|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return os.OpenFile(path, flag, mode)
	}
	if err == nil {
		_ = f.Chown(uid, gid)
	}
	return f, err
}

// mkdirOwned is OpenOwned for a directory.
func mkdirOwned(path string, mode fs.FileMode) error {
	err := os.Mkdir(path, mode)
	uid, gid, other := heir(path)
	if err != nil || !other {
		return err
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	_ = dir.Chown(uid, gid)
	return dir.Close()
}
