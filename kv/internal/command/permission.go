package command

import (
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// fixedRights holds the parts of an [acl.Request] that follow from a Spec alone.
type fixedRights struct {
	of      *Spec // a copy of it may differ, and must not use them
	command acl.Command
	access  []acl.Access // for each entry of KeyUse
}

func fixedRightsOf(s *Spec) fixedRights {
	r := fixedRights{of: s, command: ForRules(s)}
	for use := range strings.SplitSeq(s.KeyUse, ",") {
		r.access = append(r.access, accessOf(strings.Fields(use)))
	}
	return r
}

// keyAccess returns the permission for the n-th key of a command.
func (s *Spec) keyAccess(args [][]byte, n int) acl.Access {
	if s.rights.of != s || s.Flags&FieldOperations != 0 || s.reply == ValueIfGet && s.reply.values(args) > 0 {
		return accessOf(s.KeyFlags(args, n))
	}
	return s.rights.access[min(n, len(s.rights.access)-1)]
}

// needs returns the permissions for a call of a command that wraps no others.
func (s *Spec) needs(at Place, args [][]byte, keysOf func([][]byte) [][]byte) acl.Request {
	r := acl.Request{
		Command:    ForRules(s),
		AnyCommand: s.Flags&(NoAuth|AnyUser) != 0, ReadsAll: s.Flags&Ranges != 0,
	}
	if !strings.EqualFold(s.Name, string(args[0])) {
		r.Name, r.Sub = strings.ToLower(string(args[0])), s.Name
	}
	if len(args) > 1 {
		r.First = args[1]
	}
	switch {
	case !Fits(s, len(args)):
		return r
	case s.Flags&(Subscribes|SubscribesPatterns) != 0:
		r.Channels, r.Patterns = args[1:], s.Flags&SubscribesPatterns != 0
	case s.Flags&PubSub == 0:
		for i, key := range keysOf(args) {
			r.Keys = append(r.Keys, acl.Key{Name: key, Access: s.keyAccess(args, i)})
		}
	case s.IsWrite():
		r.Channels = args[1:2]
	}
	s.needDatabases(&r, at, args)
	return r
}

func accessOf(keyFlags []string) (access acl.Access) {
	for _, flag := range keyFlags {
		switch flag {
		case "access":
			access |= acl.Read
		case "insert", "update", "delete":
			access |= acl.Write
		}
	}
	return access
}

// Check is [Place.Check] in database 0.
func (s *Spec) Check(u *acl.User, args [][]byte, m acl.Matcher) acl.Denial {
	return Place{Databases: keyspace.MaxDatabases}.Check(s, u, args, m)
}

// Check decides whether a user may call a command with these arguments. It denies a call
// that exceeds the bound of the matcher. Only kv.Prepared.Check looks into wrapped commands.
func (p Place) Check(s *Spec, u *acl.User, args [][]byte, m acl.Matcher) acl.Denial {
	if !m.Visit((work.Command + work.Visit*len(args)) / work.Rule) {
		return acl.Denial{Reason: acl.NoCommand, Object: s.Name, User: u}
	}
	r := s.needs(p, args, s.Keys)
	return u.Check(&r, m)
}

// Deny checks a command of the call against the rules at this slot. The server has checked
// it before, but its rules may have been older.
func (c *Call) Deny(spec *Spec, args [][]byte) acl.Denial {
	if !c.Restricted {
		return acl.Denial{}
	}
	d := c.place().Check(spec, c.User, args, c.Budget)
	d.Dated = !c.Has(release.ValkeyErrors)
	return d
}

func (c *Call) place() Place { return Place{DB: int(c.DB.Number), Databases: c.Databases} }

// MayReadAll reports whether the command may read keys that it does not name.
func (c *Call) MayReadAll() bool {
	if !c.Restricted {
		return true
	}
	r := c.Spec.needs(c.place(), c.Args, c.Spec.ownKeys)
	r.ReadsAll = true
	return c.Spend(work.Command+work.Arg*len(c.Args)) && c.User.Check(&r, c.Budget).Reason == acl.Allowed
}

// groupCategories has the ACL categories of the groups of commands that no type has in its row.
var groupCategories = map[string]string{
	"generic": "@keyspace", "bitmap": "@bitmap", "hyperloglog": "@hyperloglog", "geo": "@geo",
	"connection": "@connection", "scripting": "@scripting", "transactions": "@transaction", "search": "@search",
	"subscribers": "@pubsub", // PUBSUB in scripts: the flag PubSub would make it a write
}

// categoryOf returns the ACL category of a group of commands, or "".
func categoryOf(group string) string {
	for i := range datatype.Rows {
		if row := &datatype.Rows[i]; row.Group == group {
			return row.Category
		}
	}
	return groupCategories[group]
}

// impliedCategories returns the ACL categories that follow from the group and the flags.
func (s *Spec) impliedCategories() []string {
	names := make([]string, 0, 4)
	add := func(f Flags, name string) {
		if s.Flags&f != 0 {
			names = append(names, name)
		}
	}
	if s.layout == SortOptions {
		names = append(names, "@set", "@sortedset", "@list")
	} else if name := categoryOf(s.Group); name != "" && s.Flags&InConnection == 0 && len(s.Subcommands) == 0 {
		names = append(names, name) // a container does nothing itself
	}
	add(InConnection, "@connection")
	add(InKeyspace, "@keyspace")
	if s.Flags&(NoData|RunsScript) == 0 {
		add(Write, "@write")
		if s.Group != "scripting" && s.Group != "cluster" && !strings.HasSuffix(s.Name, "help") {
			add(ReadOnly, "@read")
		}
	}
	add(Admin|InAdmin, "@admin")
	add(Admin|InAdmin|InDangerous, "@dangerous")
	add(PubSub, "@pubsub")
	add(Blocking, "@blocking")
	if s.Flags&Fast != 0 {
		return append(names, "@fast")
	}
	return append(names, "@slow")
}

// Permits returns the check of the user's access to a key that the command does not name, or nil if the user has it to all keys.
func (c *Call) Permits(access acl.Access) func(key []byte) bool {
	if !c.Restricted || access == acl.Read && c.MayReadAll() {
		return nil
	}
	r := c.Spec.needs(c.place(), c.Args, c.Spec.ownKeys)
	r.Keys = []acl.Key{{Access: access}}
	return func(key []byte) bool {
		r.Keys[0].Name = key
		return c.User.Check(&r, c.Budget).Reason == acl.Allowed
	}
}
