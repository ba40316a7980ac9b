package kv

import (
	"slices"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// A member checks the permissions of its clients, but its copy of the users may be outdated, and it cannot see
// into a script. A revoked right would then still work. So a logged command names its user, and the store checks again
// at the slot of the command.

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

// restricts reports whether the command needs a check against the rules of its user.
func (c *Command) restricts(u *acl.User) bool {
	return !u.Unrestricted() && c.User != Member && c.Purpose == 0
}

// Purpose is a client's command that a member executes in steps of the store. The store
// checks the user's permission for that command at the slot of each step, in place of the
// permission for the step. The member's own copy of the users may be outdated. The numbers
// belong to the log format, and 0 means none.
type Purpose uint8

// The clientCommands.
const (
	ForSetUser Purpose = 1 + iota
	ForDelUser
	ForConfigSet
	ForMigrate
	// ForRefund returns elements that were popped for a client that has left. It needs no
	// permission, and passes the memory limit.
	ForRefund
	ForLoadUsers
	ForReplicaOf
	ForSlaveOf
)

var adminCategories = []string{"@admin", "@dangerous", "@slow"}

var clientCommands = [...]acl.Command{
	ForSetUser:   {Name: "acl", Sub: "setuser", Categories: adminCategories},
	ForDelUser:   {Name: "acl", Sub: "deluser", Categories: adminCategories},
	ForConfigSet: {Name: "config", Sub: "set", Categories: adminCategories},
	ForLoadUsers: {Name: "acl", Sub: "load", Categories: adminCategories},
	ForReplicaOf: {Name: "replicaof", Categories: adminCategories},
	ForSlaveOf:   {Name: "slaveof", Categories: adminCategories},
	ForMigrate:   {Name: "migrate", Categories: []string{"@keyspace", "@write", "@dangerous", "@slow"}},
}

// IsValid reports whether p is a known purpose, or none.
func (p Purpose) IsValid() bool { return p <= ForSlaveOf }

// Check decides whether a user may pursue the purpose. key is the key of a step of MIGRATE.
func (p Purpose) Check(u *acl.User, key []byte, m acl.Matcher) acl.Denial {
	return p.checkIn(nil, u, key, m)
}

// checkIn is Check for a step in a database, unless that is nil.
func (p Purpose) checkIn(db *keyspace.Database, u *acl.User, key []byte, m acl.Matcher) acl.Denial {
	if p == 0 || p == ForRefund {
		return acl.Denial{}
	}
	r := acl.Request{Command: clientCommands[p], AnyFirst: true} // the member has checked the host of MIGRATE
	if p == ForMigrate {
		r.Keys = []acl.Key{{Name: key, Access: acl.Read | acl.Write}}
	}
	if p == ForMigrate && db != nil {
		r.DB, r.UsesDB = int(db.Number), true
	}
	return u.Check(&r, m)
}
