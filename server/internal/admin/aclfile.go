package admin

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/sys/conf"
	"diskv/kv"
)

func readACLFile(path string) ([]conf.Directive, error) {
	lines, err := conf.ReadUsers(path)
	if errors.As(err, new(*fs.PathError)) {
		return nil, fmt.Errorf("aclfile: %w", err)
	}
	return lines, err
}

// allChannels reports whether the file gives new users all channels.
func (f *File) allChannels() bool {
	return strings.EqualFold(f.values[findSetting("acl-pubsub-default")], "allchannels")
}

// define checks the lines of users, and returns their definitions; see [acl.Define].
func (f *File) define(lines []conf.Directive, allChannels bool) (definitions []string, _ error) {
	seen, all := make(map[string]conf.Directive), acl.New().WithAllChannels(allChannels)
	var problems conf.Problems
	for _, d := range lines {
		if d.Name == "role" {
			problems.Add(d.Errorf("role: %s", refusedDirectives[d.Name]))
			continue
		}
		definition, wrong := acl.Define(d.Args, allChannels, f.known)
		if wrong != "" {
			problems.Add(d.Errorf("user: %s", wrong))
			continue
		}
		name := d.Args[0]
		if first, twice := seen[name]; twice {
			problems.Add(d.Errorf("Duplicate user '%s' found: join this line with %s", name, first.Place()))
			continue
		}
		next, wrong := kv.EditUsers(all, userEntry(definition).edit, nil)
		if wrong != "" {
			problems.Add(d.Errorf("user: %s", strings.TrimPrefix(wrong, "ERR ")))
			continue
		}
		all, seen[name], definitions = next, d, append(definitions, definition)
	}
	return definitions, problems.Err()
}

func userEntry(definition string) entry {
	words := strings.Split(definition, " ")
	return entry{key: userKey + words[0], value: definition, edit: arguments(slices.Concat([]string{"SETUSER", words[0], "reset"}, words[1:])...)}
}

// keepingPasswords returns a definition in which nopass leaves the default user its passwords.
// Many files have that word beside requirepass, so it must not open the group.
func keepingPasswords(definition string, users *acl.Users) string {
	if name, _, _ := strings.Cut(definition, " "); name != acl.Default {
		return definition
	}
	if next, _ := kv.EditUsers(users, userEntry(definition).edit, nil); next == nil || !next.Get("").NoPassword() {
		return definition
	}
	return strings.Join(append([]string{definition}, users.Get("").PasswordRules()...), " ")
}

const errNoACLFile = "ERR This instance is not configured to use an ACL file. ACL SETUSER already stores users durably at all members."

// LoadUsers implements ACL LOAD. It replaces all users of the group at one slot.
func (s *Service) LoadUsers(c Conn, users *acl.Users) {
	if s.opts.ACLFile == "" {
		c.Fail(errNoACLFile)
		return
	}
	s.note.mu.Lock()
	defer s.note.mu.Unlock()
	lines, err := readACLFile(s.opts.ACLFile)
	var definitions []string
	if err == nil {
		definitions, err = s.file.define(lines, s.Host.AllChannels())
	}
	if err != nil {
		c.Fail("ERR " + err.Error() + ". No user has changed")
		return
	}
	var changes []entry
	for _, u := range users.All() {
		if !slices.ContainsFunc(definitions, func(d string) bool { return strings.HasPrefix(d, u.Name+" ") }) && u.Name != acl.Default {
			changes = append(changes, removal(userKey+u.Name))
		}
	}
	edit := arguments("LOAD", "") // the command needs an argument
	for _, definition := range definitions {
		edit = append(edit, []byte(keepingPasswords(definition, users)))
		if e := userEntry(definition); !s.holds(e, users) {
			changes = append(changes, e)
		}
	}
	reply := c.EditUsers(kv.ForLoadUsers, edit)
	if reply.Err() != nil {
		c.Fail(string(reply.Str))
		return
	}
	s.noteUsers(definitions)
	s.reportChanges(changes)
	replyOK(c)
}

// SaveUsers implements ACL SAVE.
func (s *Service) SaveUsers(c Conn, users *acl.Users) {
	if s.opts.ACLFile == "" {
		c.Fail(errNoACLFile)
		return
	}
	s.note.mu.Lock()
	defer s.note.mu.Unlock()
	var content strings.Builder
	for _, u := range users.All() {
		content.WriteString("user " + conf.Quote(u.Name) + strings.TrimPrefix(u.Line(), "user "+u.Name) + "\n")
	}
	lines, err := conf.ParseUsers(s.opts.ACLFile, content.String())
	var definitions []string
	if err == nil { // the next start must accept the file
		definitions, err = s.file.define(lines, s.file.allChannels())
	}
	if err == nil {
		err = conf.Replace(s.opts.ACLFile, content.String())
	}
	if err != nil {
		c.Fail("ERR There was an error trying to save the ACLs: " + err.Error())
		return
	}
	s.noteUsers(definitions)
	replyOK(c)
}

// noteUsers notes that the group has the users of the ACL file. The caller holds the note's mutex.
func (s *Service) noteUsers(definitions []string) {
	maps.DeleteFunc(s.note.digests, func(key, _ string) bool { return strings.HasPrefix(key, userKey) })
	for _, definition := range definitions {
		e := userEntry(definition)
		s.note.digests[e.key] = e.digest()
	}
	s.writeNote()
}
