package kv

import (
	"slices"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// A member checks the permissions of its clients, but its copy of the users may be outdated, and it cannot see
// into a script. A revoked right would then still work. So a logged command names its user, and the store checks again
// at the slot of the command.

// BirthOf returns the number of the edit that created a user, for [Command.UserBorn].
func BirthOf(u *acl.User) uint64 { return request.BirthOf(u) }

// NewMatcher returns a matcher that works for about the given number of ns.
func NewMatcher(cost int) acl.Matcher { return &work.Budget{Left: cost} }

// Check is like [Spec.Check] for the command inside all wrappers, or for all parts of a
// transaction.
func (p *Prepared) Check(u *acl.User, m acl.Matcher) acl.Denial {
	at := command.Place{DB: int(p.Command.DB), Databases: p.Command.DatabaseCount()}
	if p.transaction == nil {
		return at.Check(command.Of(p.Spec, p.Command.Args), u, p.Command.Args, m)
	}
	r := acl.Request{Command: acl.Command{Name: p.Spec.Name, Categories: []string{"@transaction", "@slow"}}}
	for _, w := range p.transaction.Watched {
		r.Keys = append(r.Keys, acl.Key{Name: w.Key})
		if !slices.Contains(r.Databases, int(w.Since.DB)) {
			r.Databases = append(r.Databases, int(w.Since.DB))
		}
	}
	d := u.Check(&r, m)
	for _, c := range p.transaction.Commands {
		if d.Reason == acl.Allowed {
			d, at = at.Check(c.Spec, u, c.Args, m), at.After(c.Spec, c.Args)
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
	if !h.needLog() { // the ACL LOG of every member shows it
		return d.InScript()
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
