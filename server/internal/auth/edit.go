package auth

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/kv"
	"diskv/shard/migrate"
)

// CheckEdit returns the error for DISKV.ACL with these arguments, if there is one.
func (u *Users) CheckEdit(args [][]byte) (refusal string) {
	next, refusal := kv.EditUsers(u.Roster().Users, args, u.catalog)
	if refusal == "" && u.exposes(next) {
		return "ERR the default user can be restricted only if members authenticate each other: start all of them with the same --cluster-secret-file"
	}
	return refusal
}

// AdmitsForwardedEdit protects a group without a secret from an edit that would stop it.
func (u *Users) AdmitsForwardedEdit(args [][]byte) bool {
	next, _ := kv.EditUsers(u.Roster().Users, args, nil)
	return next == nil || !u.exposes(next)
}

// Newest returns the users after all acknowledged edits.
func (u *Users) Newest() *acl.Users {
	u.Sync()
	return u.Roster().Users
}

// The groups of a cluster copy each other's users and settings, like programs. An operator who has
// revoked a right relies on the reply. So such an edit is no success until every group has confirmed it.

// AwaitCluster lets the group learn the edits that it has missed, because an edit replaces the whole
// user at all groups.
func (u *Users) AwaitCluster() (refusal string) {
	if !u.router.View().SharesPrograms() || u.router.HasPrograms() {
		return ""
	}
	if !u.router.AwaitPrograms() {
		return "CLUSTERDOWN the command was not executed: the group has no leader that knows the users of the cluster"
	}
	u.Sync()
	return ""
}

// revokes reports whether DISKV.ACL with these arguments may take a right from somebody. It does not
// compare rules, so the repetition of a revocation is one too. Another group may have a user that this one lacks.
func revokes(users *acl.Users, args [][]byte) bool {
	if bytes.EqualFold(args[0], []byte("SETUSER")) {
		disables := slices.ContainsFunc(args[2:], func(rule []byte) bool { return bytes.EqualFold(rule, []byte("off")) })
		return (users.Named(string(args[1])) != nil || disables) && !acl.OnlyGrants(args[2:])
	}
	return !bytes.EqualFold(args[0], []byte("CHANNELS"))
}

// includes reports whether some users have the effect of an edit, which has turned before into other users.
func includes(now, before *acl.Users, args [][]byte) bool {
	wanted, _ := kv.EditUsers(before, args, nil)
	again, refusal := kv.EditUsers(now, args, nil)
	if refusal != "" { // the password to remove is gone
		return true
	}
	return !slices.ContainsFunc(now.All(), func(user *acl.User) bool {
		is := func(all *acl.Users) bool { return all != nil && all.Named(user.Name).Definition() == user.Definition() }
		return !is(again) && !is(wanted) // a repeated selector is a second one
	})
}

// Spread gives an executed edit to the other groups and the shardmasters. before are the users without it. It returns an
// error reply if a group may lack a revocation.
func (u *Users) Spread(before *acl.Users, args [][]byte) (failure string) {
	if !u.router.View().SharesPrograms() {
		return ""
	}
	missing, err := u.router.Spread(migrate.Setup)
	atMasters := u.spreadLogin(args)
	if !revokes(before, args) {
		return ""
	}
	var names []string
	for _, id := range missing {
		names = append(names, fmt.Sprint("group ", id))
	}
	// A group that has edited the same user meanwhile confirms too, although its version may have won.
	unconfirmed := err != nil
	if err == nil && names == nil {
		unconfirmed = !u.router.CopyChanges()
	}
	if unconfirmed {
		names = []string{"the other groups"}
	}
	if !atMasters {
		names = append(names, "the shardmaster group")
	}
	if names != nil {
		return "ERR the edit holds in this group, but the old rights may still hold in " + strings.Join(names, ", ") +
			": see diskvctl status, and repeat the command when all groups are up"
	}
	u.Sync()
	if !includes(u.Roster().Users, before, args) {
		return "ERR another edit of the same user has replaced this one: check ACL GETUSER, and repeat the command"
	}
	return ""
}
