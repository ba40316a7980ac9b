package setup

import (
	"bytes"
	"hash/crc32"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// EditUsers returns the users after DISKV.ACL with these arguments, of which there are at
// least two:
//
//	SETUSER name [rule ...]
//	DELUSER name ...
//	CHANNELS allchannels | resetchannels
//	FIRST hash
//	LOAD definition ...
func EditUsers(users *acl.Users, args [][]byte, known acl.Catalog) (_ *acl.Users, refusal string) {
	return editUsersAt(release.Current, users, args, known)
}

func editUsersAt(l release.Level, users *acl.Users, args [][]byte, known acl.Catalog) (_ *acl.Users, refusal string) {
	next, refusal := applyUserEdit(l, users, args, known)
	if refusal == "" && l >= release.ModuleCategories {
		next.ReviseNewRules(users)
	}
	return next, refusal
}

// userFits reports whether a group of a level can hold a user of another group.
func userFits(u *acl.User, l release.Level) bool {
	return l >= release.ModuleCategories || !u.HasRevisedRules()
}

func applyUserEdit(l release.Level, users *acl.Users, args [][]byte, known acl.Catalog) (_ *acl.Users, refusal string) {
	words := make([]string, len(args)-1)
	for i, arg := range args[1:] {
		words[i] = string(arg)
	}
	switch {
	case command.Is(args[0], "LOAD") && l >= release.UserFiles:
		return users.Load(words)
	case command.Is(args[0], "SETUSER") && l < release.UserFiles:
		return users.SetDated(words[0], words[1:])
	case command.Is(args[0], "SETUSER"):
		return users.Set(words[0], words[1:], known)
	case command.Is(args[0], "DELUSER"):
		return users.Delete(words)
	case command.Is(args[0], "CHANNELS"):
		return users.WithAllChannels(command.Is(args[1], "ALLCHANNELS")), ""
	case command.Is(args[0], "FIRST"):
		return users.WithFirstPassword(words[0]), ""
	}
	return nil, command.ErrSyntax
}

// editUsers implements DISKV.ACL. It replies with the new version and the number of deleted
// users. No transaction or script contains it, so it needs no journal.
func editUsers(c *command.Call) {
	cost := work.Users
	for _, arg := range c.Args {
		cost += work.Visit + work.Hash*len(arg)
	}
	if command.Is(c.Args[1], "LOAD") && c.Has(release.UserFiles) {
		cost += loadCost(c.Args[2:])
	}
	if !c.Spend(cost) {
		return
	}
	g, at := envOf(c).Setup()
	next, refusal := editUsersAt(c.Level, g.Users, c.Args[1:], nil)
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	deleted := max(len(g.Users.All())-len(next.All()), 0)
	if at.Shares {
		envOf(c).AddWork(g.share(userEdits(g.Users, next, c.Args[1:]), at))
	}
	g.Users = next
	c.Space.AddEffect(next.Version<<32 ^ uint64(next.Bytes()) ^ uint64(crc32.Checksum(c.Args[2], castagnoli)))
	c.Out = resp.AppendInt(resp.AppendInt(resp.AppendArray(c.Out, 2), int64(next.Version)), int64(deleted))
}

// loadCost returns the work for the users of LOAD. Each rule looks at the earlier ones of its user.
func loadCost(definitions [][]byte) (cost int) {
	for _, definition := range definitions {
		rules := 1 + bytes.Count(definition, []byte(" "))
		cost += rules * (work.Command + work.Rule*rules)
	}
	return cost
}
