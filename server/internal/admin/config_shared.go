package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/vfs"
)

// The files of all members may name users and settings of the group. If each start applied them,
// an old file would undo newer edits. So a member notes the lines that it has seen, and applies
// only those that are new, changed or gone.

// noteFile has a line with the key and the digest of each noted entry. Every release tolerates a
// name with this prefix.
const noteFile = "IDENTITY.config"

// entry is a user or a setting of the group in the files of a member.
type entry struct {
	key     string   // the name of the setting, or userKey and the name of the user
	value   string   // in one spelling, and without a password; empty for a line that is gone
	setting *setting // nil for a user
	edit    [][]byte // of the users; nil for a setting of the store
	gone    bool
}

const userKey = "user:"

func (e entry) digest() string { return acl.Hash(e.value) }

// editOf returns the entry's edit for the present users.
func (e entry) editOf(users *acl.Users) [][]byte {
	if e.setting != nil || e.gone {
		return e.edit
	}
	return userEntry(keepingPasswords(e.value, users)).edit
}

const standaloneReplies = "standalone-replies"

// note is the state of noteFile.
type note struct {
	mu       sync.Mutex
	digests  map[string]string       // by key
	pending  atomic.Pointer[[]entry] // not yet applied; nil: none
	ignored  atomic.Pointer[ignoredLines]
	sharedAt atomic.Int64 // uptime at which they were applied; 0: there were none
}

// settingEntry returns the entry for a valid value of a setting of the group.
func settingEntry(p *setting, value string) entry {
	if p.group != nil {
		v, _ := p.group.Parse([]byte(value))
		return entry{key: p.name, value: p.group.Format(v), setting: p}
	}
	edit := p.edit(value)
	return entry{key: p.name, value: strings.ToLower(string(edit[len(edit)-1])), setting: p, edit: edit}
}

// settingEntries returns the file's settings of the group.
func (f *File) settingEntries() (all []entry) {
	for i := range allSettings {
		p := &allSettings[i]
		if value, named := f.values[p]; named && (p.group != nil || p.edit != nil) && !f.opts.Shardmaster() {
			all = append(all, settingEntry(p, value))
		}
	}
	return all
}

// readNote finds the entries that the group has yet to get. A start without a file changes no setting. It does delete
// the noted users, because a deployment may drop the file together with its last line.
func (s *Service) readNote() {
	n := &s.note
	n.digests = make(map[string]string)
	if s.opts.Shardmaster() {
		return
	}
	content, err := vfs.ReadFile(s.disk(), s.notePath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Node.Logger().Warn("cannot read which lines of the config file the group has, so it gets all again", "error", err)
	}
	for line := range strings.Lines(string(content)) {
		key, digest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		n.digests[key] = digest
	}
	if errors.Is(err, fs.ErrNotExist) && s.Node.Dir().HasKeptUsers() {
		s.noteUsersAsSeen()
	}
	var pending []entry
	hasFiles := s.opts.ConfigFile != "" || s.opts.ACLFile != "" || len(s.opts.Directives) > 0
	for _, key := range slices.Sorted(maps.Keys(n.digests)) {
		gone := !slices.ContainsFunc(s.file.shared, func(e entry) bool { return e.key == key })
		if gone && (hasFiles || strings.HasPrefix(key, userKey)) {
			pending = append(pending, removal(key))
		}
	}
	for _, e := range s.file.shared {
		if n.digests[e.key] != e.digest() {
			pending = append(pending, e)
		}
	}
	if len(pending) > 0 {
		n.pending.Store(&pending)
	}
}

// noteUsersAsSeen begins the note after a restore onto a new disk. The files may have passwords that the group has revoked.
func (s *Service) noteUsersAsSeen() {
	for _, e := range s.file.shared {
		if e.edit != nil {
			s.note.digests[e.key] = e.digest()
		}
	}
	s.writeNote()
}

// removal returns the entry for a line that is gone. The default user keeps its password and rules. A setting keeps
// its value if its default depends on the release that formed the group.
func removal(key string) entry {
	e := entry{key: key}
	name, isUser := strings.CutPrefix(key, userKey)
	switch p := findSetting(key); {
	case isUser && name != acl.Default:
		e.edit = arguments("DELUSER", name)
	case p != nil && !p.secret && (p.group != nil || p.edit != nil) && p.def.Former == "":
		e = settingEntry(p, p.def.Default)
	}
	e.gone = true
	return e
}

func (s *Service) notePath() string { return filepath.Join(s.opts.Dir, noteFile) }

func (s *Service) disk() vfs.FS {
	if s.opts.FS != nil {
		return s.opts.FS
	}
	return vfs.OS
}

// writeNote stores the note. The caller holds its mutex.
func (s *Service) writeNote() {
	var content []byte
	for _, key := range slices.Sorted(maps.Keys(s.note.digests)) {
		content = fmt.Appendf(content, "%s %s\n", key, s.note.digests[key])
	}
	if err := vfs.WriteFile(s.disk(), s.notePath(), content); err != nil {
		s.Node.Logger().Warn("cannot note which lines of the config file the group has, so the next start applies them again", "error", err)
	}
}

// Pending reports whether the group has yet to get anything from the member's files.
func (s *Service) Pending() bool { return s.note.pending.Load() != nil }

// Foresee returns the users as they will be after that. Any goroutine may call it.
func (s *Service) Foresee(users *acl.Users) *acl.Users {
	if entries := s.note.pending.Load(); entries != nil {
		return edited(users, *entries)
	}
	return users
}

// Shares reports whether the member's files have or had entries for the group.
func (s *Service) Shares() bool {
	return len(s.file.shared) > 0 || s.Pending()
}

// Share sends the pending entries through the log, and warns of the other ones that differ from
// the group. The member must have caught up. One that has lost its disk sends nothing, because its
// files may be old. execute returns the final reply of a command, or false if the member stops.
//
// After an error the member must not serve, because a user lacks its restrictions.
func (s *Service) Share(lostDisk bool, users func() *acl.Users, execute func([][]byte) (resp.Value, bool)) error {
	n := &s.note
	n.mu.Lock()
	defer n.mu.Unlock()
	if pending := n.pending.Load(); pending != nil {
		var applied []entry
		defer func() { s.reportChanges(applied) }()
		for _, e := range *pending {
			reply, running := resp.Value{}, true
			if command := s.commandFor(e, users()); command != nil && !lostDisk {
				reply, running = execute(command)
				if reply.Kind != 0 && reply.Err() == nil {
					applied = append(applied, e)
				}
			}
			switch {
			case !running:
				return nil
			case reply.Err() != nil && e.edit != nil:
				return fmt.Errorf("the group refuses %s of the config file: %w", e.key, reply.Err())
			case reply.Err() != nil:
				s.refused(e, reply.Err())
			case e.gone:
				delete(n.digests, e.key)
			default:
				n.digests[e.key] = e.digest()
			}
		}
		if lostDisk {
			n.ignored.Store(&ignoredLines{entries: slices.DeleteFunc(slices.Clone(*pending), func(e entry) bool { return e.gone || s.holds(e, users()) }), users: users})
		}
		s.writeNote()
		n.sharedAt.Store(int64(s.Node.Uptime()))
		n.pending.Store(nil)
	}
	var differing []string
	for _, e := range s.file.shared {
		if n.digests[e.key] == e.digest() && !s.holds(e, users()) {
			differing = append(differing, e.key)
		}
	}
	if len(differing) > 0 {
		s.Node.Logger().Warn("the group has other values than this member's files, and keeps them: update the files, or send CONFIG SET or ACL LOAD",
			"differing", strings.Join(differing, " "))
	}
	return nil
}

// commandFor returns the command of the store for a pending entry, or nil if there is nothing to do.
func (s *Service) commandFor(e entry, users *acl.Users) [][]byte {
	switch {
	case e.edit == nil && e.setting == nil:
		return nil
	case e.setting != nil && s.followsForward(e.setting):
		if wrong := s.checkScope(e.setting, []byte(e.value)); wrong != "" && !e.gone {
			s.Node.Logger().Error("remove this directive from the config file", "directive", e.key, "error", wrong)
		}
		return nil
	case s.holds(e, users) && (e.key != standaloneReplies || s.opts.SentinelListen == ""): // the first command may yet change it
		return nil
	case e.edit != nil:
		return append(arguments("DISKV.ACL"), e.editOf(users)...)
	case e.gone && acl.Hash(e.setting.group.Format(s.applied(e.setting.group))) != s.note.digests[e.key]:
		return nil // somebody else has set the present value
	}
	return arguments("DISKV.SETTINGS", e.key, e.value)
}

// holds reports whether an entry would change nothing.
func (s *Service) holds(e entry, users *acl.Users) bool {
	if e.edit == nil && s.followsForward(e.setting) {
		return s.checkScope(e.setting, []byte(e.value)) == ""
	}
	if e.edit == nil {
		return e.setting.group.Format(s.applied(e.setting.group)) == e.value
	}
	next, name := edited(users, []entry{e}), string(e.edit[1])
	before, after := users.Named(name), next.Named(name)
	return next != users && next.AllChannels == users.AllChannels && (before == after || before != nil && after != nil && before.Line() == after.Line())
}

// refused reports a setting that the group cannot log yet. The next start tries it again.
func (s *Service) refused(e entry, err error) {
	s.Node.Logger().Warn("a directive has no effect yet: restart the member after the upgrade", "directive", e.key, "error", cmp.Or(s.lacks(e.setting.group), err.Error()))
}
