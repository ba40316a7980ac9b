package admin

import (
	"fmt"
	"strings"
)

// The files of one member change the whole group, and a failed deployment can damage them. So the
// member names each change that they cause.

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
