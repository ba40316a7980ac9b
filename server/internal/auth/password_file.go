package auth

import (
	"io/fs"
	"os"
	"slices"

	"diskv/internal/acl"
	"diskv/internal/input"
)

// --password-file sets only the first password of a group. An operator who edits that file after a leak would believe
// that he has changed the password. So a member reports a file whose password does not work.

// maxPasswordFile is the size of the largest file that is read again.
const maxPasswordFile = 64 << 10

// PasswordFileIgnored reports whether the default user lacks the password that --password-file has now.
func (u *Users) PasswordFileIgnored() bool {
	roster := u.Roster()
	if u.opts.PasswordFile == "" || !roster.Loaded {
		return false
	}
	return !slices.ContainsFunc(u.passwordsInFile(), roster.hasPassword)
}

// passwordsInFile returns the readings of the file. A pipe or an unreadable file counts with its content at the start.
func (u *Users) passwordsInFile() []string {
	atStart := []string{u.opts.Password}
	if info, err := os.Stat(u.opts.PasswordFile); err != nil || info.Mode()&fs.ModeType != 0 || info.Size() > maxPasswordFile {
		return atStart
	}
	content, err := os.ReadFile(u.opts.PasswordFile)
	if err != nil || len(content) == 0 { // an editor is writing it
		return atStart
	}
	s := input.SecretOfFile(u.opts.PasswordFile, string(content), 1)
	return []string{s.Meant, s.Literal}
}

// hasPassword reports whether the default user has a password, even if that user is off.
func (r *Roster) hasPassword(password string) bool {
	return slices.Contains(r.Get("").PasswordRules(), "#"+acl.Hash(password))
}

// warnOfIgnoredPassword logs that the group lacks the password with which this member has started.
func (u *Users) warnOfIgnoredPassword(first *Roster) {
	if u.opts.Password != "" && !first.hasPassword(u.opts.Password) {
		u.node.Logger().Warn("the password of --password-file or DISKV_PASSWORD has no effect, because it sets only the first one of a group: " +
			"change a password with diskvctl user rotate default FILE")
	}
}
