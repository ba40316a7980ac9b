package kv

import (
	"diskv/internal/acl"
	"diskv/kv/internal/keyspace"
)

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

var purposes = [...]acl.Command{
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
	r := acl.Request{Command: purposes[p], AnyFirst: true} // the member has checked the host of MIGRATE
	if p == ForMigrate {
		r.Keys = []acl.Key{{Name: key, Access: acl.Read | acl.Write}}
	}
	if p == ForMigrate && db != nil {
		r.DB, r.UsesDB = int(db.Number), true
	}
	return u.Check(&r, m)
}
