package command

import (
	"slices"

	"diskv/internal/redis/acl"
)

var (
	onlySearch  = []string{"@search"}
	searchReads = []string{"@search", "@read"}
)

// moduleCategories has the commands whose categories in the manual of Redis 8 do not follow from their flags. The forms
// for replicas are like their plain commands.
var moduleCategories = map[string][]string{
	"bf.scandump":      {"@bloom", "@write", "@slow"},
	"ft._aliasaddifnx": onlySearch,
	"ft._aliasdelifx":  onlySearch,
	"ft._alterifnx":    onlySearch,
	"ft._createifnx":   onlySearch,
	"ft._list":         {"@search", "@admin", "@slow"},
	"ft.aggregate":     {"@search", "@read", "@fast"},
	"ft.aliasadd":      onlySearch,
	"ft.aliasdel":      onlySearch,
	"ft.aliasupdate":   onlySearch,
	"ft.alter":         onlySearch,
	"ft.config":        {"@search", "@admin"},
	"ft.create":        onlySearch,
	"ft.cursor":        searchReads,
	"ft.explain":       onlySearch,
	"ft.explaincli":    onlySearch,
	"ft.info":          onlySearch,
	"ft.search":        searchReads,
}

// Categories returns the ACL categories of the command, as in Redis.
func (s *Spec) Categories() []string {
	if names, ok := moduleCategories[s.Name]; ok {
		return slices.Clone(names)
	}
	return s.impliedCategories()
}

// ForRules returns the command as ACL rules see it, without the name of a container. Its former categories are
// never nil, and tell whether it reads or writes data.
func ForRules(s *Spec) acl.Command {
	if s.rights.of == s {
		return s.rights.command
	}
	c := acl.Command{Name: s.Name, Categories: moduleCategories[s.Name], FormerCategories: s.impliedCategories()}
	if c.Categories == nil {
		c.Categories = c.FormerCategories
	}
	return c
}
