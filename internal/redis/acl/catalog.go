package acl

import (
	"slices"
	"strings"

	"diskv/internal/data/datatype"
)

// Categories returns the categories of commands, in the order of ACL CAT. As in Redis, those of further
// types come last.
func Categories() []string {
	all := strings.Fields("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream " +
		"pubsub admin fast slow blocking dangerous connection transaction scripting")
	for _, row := range &datatype.Rows {
		if name := strings.TrimPrefix(row.Category, "@"); name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return append(all, "search")
}

// Catalog lists the commands of a server. Subcommands follow their container.
type Catalog []Command

// In returns the commands of a category.
func (known Catalog) In(category string) Catalog {
	category = "@" + category
	return slices.DeleteFunc(slices.Clone(known), func(c Command) bool { return !slices.Contains(c.Categories, category) })
}

func (known Catalog) has(full string) bool {
	name, sub, split := strings.Cut(full, "|")
	return split == (sub != "") && slices.ContainsFunc(known, func(c Command) bool { return c.Name == name && c.Sub == sub })
}

// check returns the reason against the name in a rule that begins with + or -.
func (known Catalog) check(rule string) string {
	full := rule[1:]
	category, isCategory := strings.CutPrefix(full, "@")
	switch {
	case known == nil, known.has(full), absentCommands.has(full), ofModule(full):
		return ""
	case isCategory && (slices.Contains(Categories(), category) || slices.Contains(absentCategories, category)):
		return ""
	}
	known = slices.Concat(known, absentCommands)
	switch bar := strings.LastIndexByte(full, '|'); {
	case bar < 0 || rule[0] == '-' || !known.has(full[:bar]):
		return errUnknown
	case strings.Contains(full[:bar], "|"):
		return errFirstArg
	case bar == len(full)-1:
		return errSyntax
	case slices.Contains(openCommands, full[:bar]):
	case slices.ContainsFunc(known, func(c Command) bool { return c.Name == full[:bar] && c.Sub != "" }):
		return errUnknown
	}
	return ""
}
