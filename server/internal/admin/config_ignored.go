package admin

import (
	"slices"
	"strings"

	"diskv/internal/redis/acl"
)

// ignoredLines are the entries that a member has not given its group, because it began with an empty disk and so cannot tell a new file
// from an old one. An operator who has changed a password along with the machine must hear of that.
type ignoredLines struct {
	entries []entry
	users   func() *acl.Users
}

// names returns the settings in which the group still differs from these lines, and "user" for any user. l may be nil.
func (l *ignoredLines) names(s *Service) (names []string) {
	if l == nil {
		return nil
	}
	for _, e := range l.entries {
		name, _, _ := strings.Cut(e.key, ":")
		if !slices.Contains(names, name) && !s.holds(e, l.users()) {
			names = append(names, name)
		}
	}
	return names
}
