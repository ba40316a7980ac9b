package acl

import (
	"slices"
	"strings"
)

// Grants describes the calls of a command that a user may make, without regard to the wording of its rules. Each text has the keys,
// channels and databases of one selector. Two users have the same right to a command if their results are equal.
func (u *User) Grants(c *Command) (all []string) {
	for i := range u.selectors {
		s := &u.selectors[i]
		scope := slices.Concat(s.keyRules("~"), s.channelRules(), s.databases.rules())
		slices.Sort(scope)
		text := strings.Join(scope, " ")
		if s.runs(c, nil) {
			all = append(all, text)
			continue
		}
		for _, r := range s.commands {
			if c.Sub == "" && r.name == c.Name && r.word != "" && s.runs(c, []byte(r.word)) {
				all = append(all, text+" "+r.String())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// KeyRules returns the patterns of keys of each selector.
func (u *User) KeyRules() (all [][]string) {
	for i := range u.selectors {
		all = append(all, u.selectors[i].keyRules("~"))
	}
	return all
}
