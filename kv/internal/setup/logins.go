package setup

import (
	"math"
	"slices"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/internal/wire"
)

// Logins are the users of a group without the rest of its state. A restore takes the data from one moment and the logins
// from a later one. Otherwise it would revive a leaked password, and lock the present one out.
type Logins struct {
	users  *acl.Users
	ledger Ledger
}

// Logins returns the present users.
func (g *Group) Logins() Logins { return Logins{g.Users, g.Ledger} }

// Edited reports whether anybody has ever changed the users.
func (l Logins) Edited() bool { return l.users.Version != 0 }

// Default returns the default user, and the rank of its last change in a cluster. A later change has a higher rank.
func (l Logins) Default() (_ *acl.User, rank [3]int64) {
	c, _ := l.ledger.Find(User, acl.Default)
	return l.users.Named(acl.Default), [3]int64{c.Revoked, c.Date, int64(c.Group)}
}

// UserChange tells how a user differs between two moments.
type UserChange struct {
	Name   string `json:"name"`
	Change string `json:"change"` // created, deleted, passwords, permissions, or passwords and permissions
}

// ChangesSince returns the users that differ from earlier ones, by name.
func (l Logins) ChangesSince(earlier Logins) (all []UserChange) {
	for _, u := range l.users.All() {
		if old := earlier.users.Named(u.Name); old.Definition() != u.Definition() {
			all = append(all, UserChange{u.Name, describeUserChange(old, u)})
		}
	}
	for _, old := range earlier.users.All() {
		if l.users.Named(old.Name) == nil {
			all = append(all, UserChange{old.Name, "deleted"})
		}
	}
	slices.SortFunc(all, func(a, b UserChange) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func describeUserChange(old, u *acl.User) string {
	if old == nil {
		return "created"
	}
	permissions := func(u *acl.User) []string {
		return slices.DeleteFunc(strings.Fields(u.Line()), func(rule string) bool { return rule == "nopass" || rule[0] == '#' })
	}
	switch {
	case old.NoPassword() == u.NoPassword() && slices.Equal(old.PasswordRules(), u.PasswordRules()):
		return "permissions"
	case slices.Equal(permissions(old), permissions(u)):
		return "passwords"
	}
	return "passwords and permissions"
}

// AdoptLogins replaces the users of a restored state by later ones, all or none. The result does not depend on the slot from
// which they come, so members that find the same users restore the same state.
func (g *Group) AdoptLogins(later Logins, at Facts) error {
	var deleted []string
	var changed []*acl.User
	for _, c := range later.ChangesSince(g.Logins()) {
		switch u := later.users.Named(c.Name); {
		case u == nil:
			deleted = append(deleted, c.Name)
		case !userFits(u, at.Level), at.Level < release.UserFiles && limitsDatabases(u):
			return quoted.Errorf("feature level %v of this moment cannot hold the rules of user %q", at.Level, c.Name)
		default:
			changed = append(changed, u)
		}
	}
	if len(deleted)+len(changed) == 0 {
		return nil
	}
	g.Users = g.Users.Adopt(deleted, changed)
	if at.Shares { // or an older entry of another group would replace such a user
		g.Ledger.Add(later.usersLackingIn(&g.Ledger, at.Level))
	}
	return nil
}

// usersLackingIn returns the changes of users that an earlier ledger lacks.
func (l Logins) usersLackingIn(earlier *Ledger, level release.Level) (changes []Change) {
	encoded, _, _ := l.ledger.After(0, math.MaxInt)
	for in := wire.NewReader(encoded); in.Len() > 0 && in.Err() == nil; {
		if c := ReadChange(in); c.Kind == User && earlier.Lacks(&c) && validChange(&c, level) {
			changes = append(changes, c)
		}
	}
	return changes
}
