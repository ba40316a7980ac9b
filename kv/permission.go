package kv

import (
	"slices"

	"diskv/internal/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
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

// userAmong returns the user of a command, or nil if it was deleted.
func userAmong(users *acl.Users, cmd *Command) *acl.User {
	u := users.Get(cmd.User)
	if u != nil && cmd.UserBorn != 0 && cmd.UserBorn != BirthOf(u) {
		return nil
	}
	return u
}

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

// NewMatcher returns a matcher that works for about the given number of ns.
func NewMatcher(cost int) acl.Matcher { return &work.Budget{Left: cost} }

// Check is like [Spec.Check] for the command inside all wrappers, or for all parts of a
// transaction.
func (p *Prepared) Check(u *acl.User, m acl.Matcher) acl.Denial {
	at := command.Place{DB: int(p.Command.DB), Databases: p.Command.databases()}
	if p.transaction == nil {
		return at.Check(command.Of(p.Spec, p.Command.Args), u, p.Command.Args, m)
	}
	r := acl.Request{Command: acl.Command{Name: p.Spec.Name, Categories: []string{"@transaction", "@slow"}}}
	for _, w := range p.transaction.watched {
		r.Keys = append(r.Keys, acl.Key{Name: w.key})
		if !slices.Contains(r.Databases, int(w.since.db)) {
			r.Databases = append(r.Databases, int(w.since.db))
		}
	}
	d := u.Check(&r, m)
	for _, c := range p.transaction.commands {
		if d.Reason == acl.Allowed {
			d, at = at.Check(c.spec, u, c.args, m), at.After(c.spec, c.args)
		}
	}
	return d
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
	d := h.inner.Deny(spec, args)
	if d.Reason == acl.Allowed {
		return ""
	}
	if s := &storeOf(h.outer).scripting; h.outer.Spend(len(d.Object)) && len(s.denials) < maxMessages {
		s.denials = append(s.denials, ScriptDenial{d, h.outer.User.Name, h.outer.Spec.Name})
	}
	return d.InScript()
}

// Permits implements [script.Host].
func (h *scriptHost) Permits(args [][]byte) (permitted, known bool) {
	spec, known := h.find(args)
	if !known {
		return false, false
	}
	return h.inner.Deny(spec, args).Reason == acl.Allowed, true
}

// restricts reports whether the command needs a check against the rules of its user.
func (c *Command) restricts(u *acl.User) bool {
	return !u.Unrestricted() && c.User != Member && c.Purpose == 0
}
