package acl

import (
	"slices"
	"strings"
)

// Release 0.3 put some commands of modules into other categories than Redis 8 does: its +@write allows FT.CREATE. Rules that
// come from Redis must not grant more here, but an upgrade must not take a command from an application either. So a rule keeps
// the meaning that it had when its user got it. An edit that repeats the rule, such as the load of an unchanged file, keeps it too.

// revisedCategories have gained or lost commands at feature level 0.4.
var revisedCategories = []string{"@admin", "@fast", "@read", "@slow", "@write"}

// hasInCategory reports whether the rule names a category of a command.
func (r commandRule) hasInCategory(c *Command) bool {
	if !r.revised && c.FormerCategories != nil {
		return slices.Contains(c.FormerCategories, r.name)
	}
	return slices.Contains(c.Categories, r.name)
}

// ReviseNewRules gives the present categories to the rules that an edit of before has added. Nobody else may have the set yet.
func (all *Users) ReviseNewRules(before *Users) {
	for _, u := range all.sorted {
		if old := before.Named(u.Name); old != u {
			u.reviseExcept(old.formerRules())
		}
	}
}

// formerRules returns the rules that have the categories of release 0.3. The user may be nil.
func (u *User) formerRules() map[commandRule]bool {
	if u == nil {
		return nil
	}
	former := map[commandRule]bool{}
	for _, s := range u.selectors {
		for _, r := range s.commands {
			if r.isFormer() {
				former[r] = true
			}
		}
	}
	return former
}

func (r commandRule) isFormer() bool {
	return !r.revised && r.word == "" && slices.Contains(revisedCategories, r.name)
}

func (u *User) reviseExcept(former map[commandRule]bool) {
	for i := range u.selectors {
		rules := slices.Clone(u.selectors[i].commands) // the old user may share them
		for k, r := range rules {
			if r.isFormer() && !former[r] {
				rules[k].revised = true
			}
		}
		u.selectors[i].commands = rules
	}
}

// HasRevisedRules reports whether the encoding of the user needs feature level 0.4.
func (u *User) HasRevisedRules() bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool {
		return slices.ContainsFunc(s.commands, func(r commandRule) bool { return r.revised })
	})
}

// encodedCommandRules is commandRules with each revised rule in upper case.
func (s *selector) encodedCommandRules() []string {
	rules := s.commandRules()
	for i, r := range s.commands {
		if r.revised {
			rules[1+i] = strings.ToUpper(rules[1+i])
		}
	}
	return rules
}

// applyEncoded applies a rule of the encoding.
func (s *selector) applyEncoded(rule string) {
	s.apply(rule, grammar{})
	if len(s.commands) == 0 {
		return
	}
	last := &s.commands[len(s.commands)-1]
	if last.isFormer() && rule == strings.ToUpper(last.String()) {
		last.revised = true
	}
}
