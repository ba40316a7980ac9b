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
