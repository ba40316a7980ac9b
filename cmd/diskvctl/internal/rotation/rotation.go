// Package rotation changes the password of a user in the group and in a file.
//
// Clients, and diskvctl itself, may read that file at any moment. So it must always hold a password that works, also after
// an interruption. A new password therefore waits in a second file until the group accepts it, and the old one stays valid
// until the operator finishes the rotation. An interrupted step can be repeated.
package rotation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"diskv/cmd/diskvctl/internal/site"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/acl"
	"diskv/internal/sys/vfs"
)

// pendingSuffix names the second file.
const pendingSuffix = ".rotating"

// User is a user of a running group.
type User interface {
	// Hashes returns those of its passwords. There is at least one.
	Hashes() ([]string, error)
	// Edit applies rules of ACL SETUSER.
	Edit(rules ...string) error
}

// Rotation joins a user and the file with its password.
type Rotation struct {
	User User
	File string
}

// Begin gives the user a further password. generated is false if that is the one that the file had already.
func (r *Rotation) Begin() (generated bool, err error) {
	hashes, err := r.User.Hashes()
	if err != nil {
		return false, err
	}
	hash, err := hashIn(r.File)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return false, err
	}
	if !missing && !slices.Contains(hashes, hash) {
		return false, r.User.Edit("#" + hash)
	}
	path := r.File
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	_, err = os.Lstat(path + pendingSuffix)
	interrupted := err == nil
	if !missing && !interrupted && len(hashes) > 1 {
		return false, fmt.Errorf("the user has %d passwords, so a rotation is under way, and nothing was changed: end it with --finish, which keeps that in %s", len(hashes), r.File)
	}
	return true, r.generate(path)
}

// generate gives the user a random password, and then moves it into a file.
func (r *Rotation) generate(path string) error {
	former, err := os.Stat(path)
	exists := err == nil
	if exists && !former.Mode().IsRegular() {
		return fmt.Errorf("%s has the present password, and cannot take a new one: name a regular file", r.File)
	}
	pending := path + pendingSuffix
	if err := site.EnsurePassword(pending); err != nil {
		return err
	}
	if exists {
		if err := copyAccess(former, pending); err != nil {
			return fmt.Errorf("%w: run the command as the owner of %s", err, r.File)
		}
	}
	hash, err := hashIn(pending)
	if err != nil {
		return err
	}
	if err := r.User.Edit("#" + hash); err != nil {
		return fmt.Errorf("%w; %s is unchanged, so repeat the command", err, r.File)
	}
	return vfs.Move(vfs.OS, pending, path)
}

// copyAccess lets those who can read the former file read the new one.
func copyAccess(former fs.FileInfo, path string) error {
	if owner, ok := former.Sys().(*syscall.Stat_t); ok {
		if err := os.Chown(path, int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
	}
	return os.Chmod(path, former.Mode().Perm())
}

// Finish revokes all passwords except that of the file.
func (r *Rotation) Finish() error {
	hashes, err := r.User.Hashes()
	if err != nil {
		return err
	}
	hash, err := hashIn(r.File)
	if err != nil {
		return err
	}
	if !slices.Contains(hashes, hash) {
		return fmt.Errorf("the user does not accept the password in %s, so its clients would be locked out: run the command without --finish first", r.File)
	}
	return r.User.Edit("resetpass", "#"+hash)
}

func hashIn(path string) (string, error) {
	password, err := cli.PasswordIn(path)
	return acl.Hash(password), err
}
