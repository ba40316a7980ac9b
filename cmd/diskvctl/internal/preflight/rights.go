package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
)

// Redis 6.2 and 7.0 reword the rules of a user, and any server keeps them in the order in which they came. So two users are
// compared by what they may do with each command that both sides have. Each side has its own categories.

// commandTable has the commands and subcommands of a server by their full names. It lacks a container that has subcommands.
type commandTable map[string]*acl.Command

// add takes entries of the reply to COMMAND.
func (t commandTable) add(entries []resp.Value) {
	const name, categories, subcommands = 0, 6, 9
	for _, entry := range entries {
		switch fields := entry.Elems; {
		case len(fields) > subcommands && len(fields[subcommands].Elems) > 0:
			t.add(fields[subcommands].Elems)
		case len(fields) > categories:
			c := new(acl.Command)
			c.Name, c.Sub, _ = strings.Cut(strings.ToLower(string(fields[name].Str)), "|")
			for _, category := range fields[categories].Elems {
				c.Categories = append(c.Categories, string(category.Str))
			}
			t[c.String()] = c
		}
	}
}

// rights compares users.
type rights struct {
	source, group commandTable
	err           error // a table is unknown
}

func rightsOf(source, target *side) rights {
	var r rights
	ask := func(s *side) commandTable {
		table := commandTable{}
		reply, err := s.ask("COMMAND")
		table.add(reply.Elems)
		if err == nil && len(table) == 0 {
			err = errors.New("the reply has no categories")
		}
		if err != nil {
			r.err = fmt.Errorf("%s does not answer COMMAND: %w", s.name, err)
		}
		return table
	}
	r.source = ask(source)
	r.group = ask(target)
	return r
}

// discovery returns the rules for Sentinel clients that the group's user has, as from diskvctl user add, and that the
// source's user has no rule for. They are no difference, and the advice must keep them. Either user may be nil.
func (r rights) discovery(theirs, own *acl.User) []string {
	if theirs == nil || own == nil {
		return nil
	}
	wanted, present := mainRules(theirs), mainRules(own)
	rules := slices.Clone(acl.DiscoveryCommands)
	if !slices.Contains(wanted, "&*") {
		rules = append(rules, acl.DiscoveryChannels...)
	}
	return slices.DeleteFunc(rules, func(rule string) bool {
		c := r.group[rule[1:]]
		revoked := c != nil && len(own.Grants(c)) == 0
		return revoked || !slices.Contains(present, rule) || slices.Contains(wanted, rule)
	})
}

// mainRules returns the rules of a user outside its selectors.
func mainRules(u *acl.User) []string {
	main, _, _ := strings.Cut(rulesOf(u), " (")
	return strings.Fields(main)
}

// compare allows for the further rules that own may keep.
func (r rights) compare(theirs, own *acl.User, kept []string, remedy string) []Finding {
	const shown = 5
	if r.err != nil {
		return []Finding{unanswered("allow it for this user", "the rights of user %q cannot be compared, because %v", own.Name, r.err)}
	}
	advised := cmp.Or(load(strings.Join(slices.Concat(strings.Fields(theirs.Line())[1:], kept), " "), false), theirs)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.group)), func(name string) bool {
		return r.equal(r.group[name], theirs, own) || r.equal(r.group[name], advised, own)
	})
	if len(names) == 0 {
		return nil
	}
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
	}
	return []Finding{found(Warn, remedy, "user %q has the rules %q at the source, and %q in the group, which differ for %s",
		own.Name, rulesOf(theirs), rulesOf(own), strings.Join(names, ", "))}
}

// equal reports whether two users have the same right to a command of the group.
func (r rights) equal(c *acl.Command, theirs, own *acl.User) bool {
	at := r.source[c.String()]
	if container := r.source[c.Name]; at == nil && container != nil { // Redis 6.2 has categories only for these
		at = &acl.Command{Name: c.Name, Sub: c.Sub, Categories: container.Categories}
	}
	if at == nil {
		return true
	}
	// Releases move commands between categories. The same rules under the source's categories count as equal too.
	wanted := theirs.Grants(at)
	return slices.Equal(wanted, own.Grants(c)) || slices.Equal(wanted, own.Grants(at))
}
