package kv

import (
	"strings"

	"diskv/internal/acl"
)

// Member is the [Command.User] of a command that a server makes itself. It needs no
// permission. No user can have this name.
const Member = " member"

// BirthOf returns the number of the edit that created a user. It is 0 for the default user,
// which nobody can delete, and for nil.
func BirthOf(u *acl.User) uint64 {
	if u == nil || u.Name == acl.Default {
		return 0
	}
	return u.Born + 1
}

// userOf returns the user of a command, or nil if it was deleted.
func (s *Store) userOf(cmd *Command) *acl.User {
	u := s.users.Get(cmd.User)
	if u != nil && cmd.UserBorn != 0 && cmd.UserBorn != BirthOf(u) {
		return nil
	}
	return u
}

// workRule is the work to look at one rule of a user.
const workRule = 32

// Catalog lists the commands for the rules of users.
func (t *Table) Catalog() (known acl.Catalog) {
	for _, s := range t.specs {
		known = append(known, acl.Command{Name: s.Name, Categories: s.Categories()})
		for _, sub := range s.Subcommands {
			known = append(known, acl.Command{Name: s.Name, Sub: sub.Name, Categories: sub.Categories()})
		}
	}
	return known
}

// Match implements [acl.Matcher].
func (b *budget) Match(pattern, name []byte) bool {
	g := glob{pattern: pattern, budget: b}
	return g.match(name) && !b.overdrawn()
}

// Visit implements [acl.Matcher].
func (b *budget) Visit(rules int) bool { return b.spend(workRule * rules) }

// NewMatcher returns a matcher that works for about the given number of ns.
func NewMatcher(work int) acl.Matcher { return &budget{left: work} }

// needs returns the permissions for a call of a command that wraps no others.
func (s *Spec) needs(args [][]byte, keysOf func([][]byte) [][]byte) acl.Request {
	r := acl.Request{
		Command:    acl.Command{Name: s.Name, Categories: s.Categories()},
		AnyCommand: s.Flags&(NoAuth|AnyUser) != 0, ReadsAll: s.Flags&ranges != 0,
	}
	if !strings.EqualFold(s.Name, string(args[0])) {
		r.Name, r.Sub = strings.ToLower(string(args[0])), s.Name
	}
	if len(args) > 1 {
		r.First = args[1]
	}
	switch {
	case !s.fits(len(args)):
	case s.Flags&(Subscribes|SubscribesPatterns) != 0:
		r.Channels, r.Patterns = args[1:], s.Flags&SubscribesPatterns != 0
	case s.Flags&PubSub == 0:
		for i, key := range keysOf(args) {
			r.Keys = append(r.Keys, acl.Key{Name: key, Access: accessOf(s.KeyFlags(args, i))})
		}
	case s.IsWrite():
		r.Channels = args[1:2]
	}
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

// Check decides whether a user may call the command with these arguments. It denies a call
// that exceeds the bound of the matcher. [Prepared.Check] also looks into wrapped commands.
func (s *Spec) Check(u *acl.User, args [][]byte, m acl.Matcher) acl.Denial {
	if !m.Visit((workCommand + workVisit*len(args)) / workRule) {
		return acl.Denial{Reason: acl.NoCommand, Object: s.Name}
	}
	r := s.needs(args, s.Keys)
	return u.Check(&r, m)
}

// Check is like [Spec.Check] for the command inside all wrappers, or for all parts of a
// transaction.
func (p *Prepared) Check(u *acl.User, m acl.Matcher) acl.Denial {
	if p.transaction == nil {
		return p.Spec.of(p.Command.Args).Check(u, p.Command.Args, m)
	}
	r := acl.Request{Command: acl.Command{Name: p.Spec.Name, Categories: []string{"@transaction", "@slow"}}}
	for _, w := range p.transaction.watched {
		r.Keys = append(r.Keys, acl.Key{Name: w.key})
	}
	d := u.Check(&r, m)
	for _, c := range p.transaction.commands {
		if d.Reason == acl.Allowed {
			d = c.spec.Check(u, c.args, m)
		}
	}
	return d
}

// deny checks a command of the call against the rules at this slot. The server has checked
// it before, but its rules may have been older.
func (c *call) deny(spec *Spec, args [][]byte) acl.Denial {
	if !c.restricted {
		return acl.Denial{}
	}
	return spec.Check(c.user, args, c.budget)
}

// mayReadAll reports whether the command may read keys that it does not name.
func (c *call) mayReadAll() bool {
	if !c.restricted {
		return true
	}
	r := c.spec.needs(c.args, c.spec.ownKeys)
	r.ReadsAll = true
	return c.spend(workCommand+workArg*len(c.args)) && c.user.Check(&r, c.budget).Reason == acl.Allowed
}

// ScriptDenial is a command that a script could not execute for lack of a permission.
type ScriptDenial struct {
	acl.Denial
	User   string
	Script string // the command that ran the script
}

// TakeDenials returns the first denials in scripts since the last call.
func (s *Store) TakeDenials() (denials []ScriptDenial) {
	denials, s.scripting.denials = s.scripting.denials, nil
	return denials
}

// permit returns the error for a command of the script that its user may not execute.
func (h *scriptHost) permit(spec *Spec, args [][]byte) (refusal string) {
	d := h.outer.deny(spec, args)
	if d.Reason == acl.Allowed {
		return ""
	}
	if s := &h.outer.s.scripting; h.outer.spend(len(d.Object)) && len(s.denials) < maxMessages {
		s.denials = append(s.denials, ScriptDenial{d, h.outer.user.Name, h.outer.spec.Name})
	}
	return d.InScript()
}

// Permits implements [script.Host].
func (h *scriptHost) Permits(args [][]byte) (permitted, known bool) {
	spec, ok := h.outer.s.scripting.commands.Find(args)
	if !ok || !h.knows(spec) {
		return false, false
	}
	return h.outer.deny(spec, args).Reason == acl.Allowed, true
}
