package auth

import (
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/sys/input"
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
	passwords := u.passwordFile.get(u.passwordsInFile)
	return passwords != nil && !slices.ContainsFunc(passwords, roster.hasPassword)
}

// fileReading keeps a disk that hangs from blocking INFO, which must report that very disk.
type fileReading struct {
	mu      sync.Mutex
	running bool
	last    []string
}

// readPatience is the longest wait for the file.
const readPatience = 500 * time.Millisecond

// get calls read, unless an earlier call still runs. It returns the newest result, or nil without one.
func (f *fileReading) get(read func() []string) []string {
	f.mu.Lock()
	running := f.running
	f.running = true
	f.mu.Unlock()
	if !running {
		done := make(chan struct{})
		go f.run(read, done)
		select {
		case <-done:
		case <-time.After(readPatience):
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

func (f *fileReading) run(read func() []string, done chan<- struct{}) {
	defer close(done)
	passwords := read()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = passwords
	f.running = false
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
