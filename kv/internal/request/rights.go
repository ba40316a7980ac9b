package request

import (
	"cmp"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/keyspace"
)

// Member is the [Command.User] of a command that a server makes itself. It needs no
// permission. No user can have this name.
const Member = " member"

// Owner tells to whom the session of a command belongs. The first operation with an owner
// claims the session. The store then refuses the operations of every other owner. The
// numbers belong to the log format.
type Owner uint8

// The owners.
const (
	// Unowned marks an operation that a leader accepted at feature level 0.1.
	Unowned Owner = iota
	// OwnedByUser marks a session of the command's user.
	OwnedByUser
	// OwnedByMembers marks a session in which a member forwards the writes of any user.
	OwnedByMembers
	// OwnedByProxy is OwnedByUser for an operation of diskvd proxy, whose reply stays until the proxy acknowledges it. It needs
	// feature level 0.6.
	OwnedByProxy
)

// SessionOwner returns the name with which a session remembers the owner of the command.
// It is empty for none.
func (c *Command) SessionOwner() string {
	switch c.Owner {
	case OwnedByUser, OwnedByProxy:
		return cmp.Or(c.User, acl.Default)
	case OwnedByMembers:
		return Member
	default:
		return ""
	}
}

// Restricts reports whether the command needs a check against the rules of its user.
func (c *Command) Restricts(u *acl.User) bool {
	return !u.Unrestricted() && c.User != Member && c.Purpose == 0
}

// Purpose is a client's command that a member executes in steps of the store. The store
// checks the user's permission for that command at the slot of each step, in place of the
// permission for the step. The member's own copy of the users may be outdated. The numbers
// belong to the log format, and 0 means none.
type Purpose uint8

// The purposes.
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
	return p.CheckIn(nil, u, key, m)
}

// CheckIn is Check for a step in a database, unless that is nil.
func (p Purpose) CheckIn(db *keyspace.Database, u *acl.User, key []byte, m acl.Matcher) acl.Denial {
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

// BirthOf returns the number of the edit that created a user. It is 0 for the default user,
// which nobody can delete, and for nil.
func BirthOf(u *acl.User) uint64 {
	if u == nil || u.Name == acl.Default {
		return 0
	}
	return u.Born + 1
}

// UserAmong returns the user of the command, or nil if it was deleted.
func (c *Command) UserAmong(users *acl.Users) *acl.User {
	u := users.Get(c.User)
	if u != nil && c.UserBorn != 0 && c.UserBorn != BirthOf(u) {
		return nil
	}
	return u
}
