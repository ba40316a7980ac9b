package admin

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
)

// The files of one member change the whole group, and a failed deployment can damage them. So the
// member names each change that they cause, and files without any user delete nobody.

// namesUsers reports whether the member's files define a user.
func (f *File) namesUsers() bool {
	return slices.ContainsFunc(f.shared, func(e entry) bool { return e.setting == nil })
}

// warnOfSpared names the users that have left the files together with all others.
func (s *Service) warnOfSpared(users *acl.Users) {
	spared := slices.DeleteFunc(slices.Clone(s.note.spared), func(name string) bool { return users.Named(name) == nil })
	if len(spared) > 0 {
		s.Node.Logger().Warn("the files of this member name no user any more, so they delete nobody: put the users back, or send ACL DELUSER",
			"users", strings.Join(spared, " "))
	}
}

// reportChanges logs the entries that have changed the group, and adds an event to the status page. That
// page may be public, so it only counts the users.
func (s *Service) reportChanges(applied []entry) {
	var changes []string
	set, deleted := 0, 0
	for _, e := range applied {
		switch name, isUser := strings.CutPrefix(e.key, userKey); {
		case isUser && e.gone:
			deleted++
			s.Node.Logger().Warn("the files of this member have deleted a user of the group", "user", name)
		case isUser:
			set++
			s.Node.Logger().Info("the files of this member have changed a user of the group", "user", name)
		case e.setting.secret:
			changes = append(changes, "changed "+e.key)
			s.Node.Logger().Info("the files of this member have changed a setting of the group", "setting", e.key)
		case e.gone:
			changes = append(changes, "reset "+e.key)
			s.Node.Logger().Warn("a line has left the files of this member, so the group has the default again", "setting", e.key, "value", e.value)
		default:
			changes = append(changes, "changed "+e.key)
			s.Node.Logger().Info("the files of this member have changed a setting of the group", "setting", e.key, "value", e.value)
		}
	}
	if set > 0 {
		changes = append(changes, fmt.Sprintf("changed %d of the users", set))
	}
	if deleted > 0 {
		changes = append(changes, fmt.Sprintf("deleted %d of the users", deleted))
	}
	if len(changes) > 0 {
		s.Metrics.NoteFiles(s.opts.Index, changes)
	}
}
