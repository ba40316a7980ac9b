package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
)

// loginFile has the default user's login that a shardmaster has learned from its cluster. It has two lines, and then a
// checksum: the shardmasters' cluster id in hex, and the login.
const loginFile = "IDENTITY.login"

// StoreLogin durably replaces the login of a shardmaster, which is one line.
func (d *Dir) StoreLogin(login string) error {
	return vfs.WriteFile(d.fs, filepath.Join(d.o.Path, loginFile), seal(fmt.Appendf(nil, "%x\n%s\n", uint64(d.Identity().Cluster), login)))
}

// Login returns the stored login, or "". inherited means that it is from before a restore of the directory.
func (d *Dir) Login() (login string, inherited bool, _ error) {
	path := filepath.Join(d.o.Path, loginFile)
	content, err := vfs.ReadFile(d.fs, path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	if err == nil {
		content, err = unseal(content)
	}
	if err != nil {
		return "", false, fmt.Errorf("%s: %w", path, err)
	}
	id, login, _ := strings.Cut(strings.TrimSuffix(string(content), "\n"), "\n")
	cluster, _ := strconv.ParseUint(id, 16, 64)
	return login, paxos.ClusterID(cluster) != d.Identity().Cluster, nil
}

// keptUsersFile is empty. It marks a directory whose users a restore has taken from their latest state.
const keptUsersFile = "IDENTITY.users"

// NoteKeptUsers durably marks a restored directory.
func (d *Dir) NoteKeptUsers() error {
	return vfs.WriteFile(d.fs, filepath.Join(d.o.Path, keptUsersFile), nil)
}

// HasKeptUsers reports whether the directory has that mark.
func (d *Dir) HasKeptUsers() bool {
	_, err := vfs.ReadFile(d.fs, filepath.Join(d.o.Path, keptUsersFile))
	return err == nil
}
