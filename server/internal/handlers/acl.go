package handlers

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/session"
)

// aclHandlers implement ACL.
var aclHandlers = append(container(&kv.Spec{Name: "acl", Arity: -2, Flags: kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "6.0.0",
	Complexity: "O(N) where N is the number of rules", Summary: "Shows and changes the users of the group."}, nil,
	subcommand{name: "cat", arity: -2, since: "6.0.0",
		syntax: "[category]", summary: "Lists categories, or their commands.", run: aclCat, usage: []string{
			"CAT [<category>]", "    List the categories, or the commands of one."}},
	subcommand{name: "deluser", flags: kv.Admin, arity: -3, since: "6.0.0",
		syntax: "username...", tips: "request_policy:all_nodes response_policy:all_succeeded",
		summary: "Deletes users.", run: aclDelUser, usage: []string{
			"DELUSER <username> [<username> ...]", "    Delete users, and close their connections at all members."}},
	subcommand{name: "dryrun", flags: kv.Admin, arity: -4, since: "7.0.0",
		syntax: "username command [arg...]", summary: "Checks a command for a user.", run: aclDryRun, usage: []string{
			"DRYRUN <username> <command> [<arg> ...]", "    Tell whether the rules of the user allow the command."}},
	subcommand{name: "genpass", arity: -2, since: "6.0.0",
		syntax: "[#bits]", summary: "Makes a random password.", run: aclGenPass, usage: []string{
			"GENPASS [<bits>]", "    Return a random password, by default of 256 bits."}},
	subcommand{name: "getuser", flags: kv.Admin, arity: 3, since: "6.0.0",
		syntax: "username", summary: "Describes a user.", run: aclGetUser, usage: []string{
			"GETUSER <username>", "    Return the flags, password hashes and permissions of a user."}},
	subcommand{name: "list", flags: kv.Admin, arity: 2, since: "6.0.0", summary: "Lists the rules of all users.", run: aclList, usage: []string{
		"LIST", "    Return one line of rules for each user."}},
	subcommand{name: "load", flags: kv.Admin, arity: 2, since: "6.0.0", summary: "Replaces the users by those of the ACL file.", run: aclLoad, usage: []string{
		"LOAD", "    Replace the users of the group by those of this member's ACL file."}},
	subcommand{name: "log", flags: kv.Admin, arity: -2, since: "6.0.0",
		syntax: "[#count|RESET]", summary: "Shows denied commands and logins.", run: aclLog, usage: []string{
			"LOG [<count> | RESET]", "    Return or drop the newest denials at this member."}},
	subcommand{name: "save", flags: kv.Admin, arity: 2, since: "6.0.0",
		tips: "request_policy:all_nodes response_policy:all_succeeded", summary: "Writes the users to the ACL file.", run: aclSave, usage: []string{
			"SAVE", "    Write the users of the group to this member's ACL file."}},
	subcommand{name: "setuser", flags: kv.Admin, arity: -3, since: "6.0.0",
		syntax: "username [rule...]", tips: "request_policy:all_nodes response_policy:all_succeeded",
		summary: "Creates or changes a user.", run: aclSetUser, usage: []string{
			"SETUSER <username> [<rule> ...]", "    Apply rules to a user, durably and at all members."}},
	subcommand{name: "users", flags: kv.Admin, arity: 2, since: "6.0.0", summary: "Lists the names of all users.", run: aclUsers, usage: []string{
		"USERS", "    Return the names of all users."}},
	subcommand{name: "whoami", arity: 2, since: "6.0.0", summary: "Returns the user of the connection.", run: aclWhoAmI, usage: []string{
		"WHOAMI", "    Return the name of this connection's user."}},
), handler{&kv.Spec{Name: "diskv.users", Arity: 1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
	Summary: "Returns the version of the leader's users."}, usersVersion})

// takesOne answers with an error if a subcommand has more than one argument.
func takesOne(c *Client, args [][]byte) bool {
	if len(args) > 3 {
		c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try ACL HELP.", args[1]))
	}
	return len(args) <= 3
}

func aclCat(c *Client, args [][]byte) {
	if !takesOne(c, args) {
		return
	}
	categories := acl.Categories()
	if len(args) == 2 {
		c.texts(categories...)
		return
	}
	category := strings.ToLower(string(args[2]))
	if !slices.Contains(categories, category) {
		c.fail(fmt.Sprintf("ERR Unknown category '%.128s'", args[2]))
		return
	}
	commands := c.member.Commands.Catalog.In(category)
	c.array(len(commands))
	for _, command := range commands {
		c.text(command.String())
	}
}

func aclSetUser(c *Client, args [][]byte) {
	c.member.Users.Sync()
	if refusal := c.member.Users.CheckEdit(args[1:]); refusal != "" { // the error quotes the client's own words
		c.fail(refusal)
		return
	}
	edit := slices.Clone(args[1:3])
	for _, rule := range args[3:] {
		edit = append(edit, []byte(acl.Conceal(string(rule))))
	}
	if reply := editUsers(c, kv.ForSetUser, edit); reply.Err() != nil {
		c.fail(string(reply.Str))
	} else {
		c.ok()
	}
}

func aclDelUser(c *Client, args [][]byte) {
	c.reply(resp.AppendValue(nil, editUsers(c, kv.ForDelUser, args[1:])))
}

func aclGetUser(c *Client, args [][]byte) {
	if u := c.member.Users.Newest().Named(string(args[2])); u != nil {
		c.reply(u.AppendReply(nil))
	} else {
		c.reply(resp.AppendNull(nil))
	}
}

func aclList(c *Client, _ [][]byte) { listUsers(c, (*acl.User).Line) }

func aclUsers(c *Client, _ [][]byte) { listUsers(c, func(u *acl.User) string { return u.Name }) }

func listUsers(c *Client, line func(*acl.User) string) {
	all := c.member.Users.Newest().All()
	c.array(len(all))
	for _, u := range all {
		c.text(line(u))
	}
}

func aclWhoAmI(c *Client, _ [][]byte) { c.text(c.session.State.UserName()) }

func aclDryRun(c *Client, args [][]byte) {
	u := c.member.Users.Newest().Named(string(args[2]))
	cmd := c.pipeline.Resolve(args[3:])
	switch {
	case u == nil:
		c.fail(fmt.Sprintf("ERR User '%.256s' not found", args[2]))
		return
	case cmd.Named == nil || strings.HasPrefix(cmd.Refusal, "ERR unknown subcommand"):
		c.fail(fmt.Sprintf("ERR Command '%.128s' not found", args[3]))
		return
	case cmd.Spec == nil:
		c.fail(cmd.Refusal)
		return
	}
	if d := cmd.Check(u, session.CheckWork); d.Reason != acl.Allowed {
		c.text(d.Explain())
		return
	}
	c.ok()
}

// optionalNumber returns the only argument of a subcommand, or answers with an error.
func optionalNumber(c *Client, args [][]byte, otherwise int64) (n int64, ok bool) {
	if len(args) != 3 {
		return otherwise, takesOne(c, args)
	}
	n, ok = resp.ParseInt(args[2])
	if !ok {
		c.fail("ERR value is not an integer or out of range")
	}
	return n, ok
}

func aclGenPass(c *Client, args [][]byte) {
	const most = 4096
	switch bits, ok := optionalNumber(c, args, 256); {
	case !ok:
	case bits < 1 || bits > most:
		c.fail(fmt.Sprintf("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d", most))
	default:
		random := make([]byte, (bits+7)/8)
		_, _ = rand.Read(random) // never fails
		c.text(hex.EncodeToString(random)[:(bits+3)/4])
	}
}

// aclLog implements ACL LOG [count | RESET].
func aclLog(c *Client, args [][]byte) {
	if len(args) == 3 && strings.EqualFold(string(args[2]), "RESET") {
		c.member.Denials.Reset()
		c.ok()
	} else if count, ok := optionalNumber(c, args, 10); ok {
		c.reply(c.member.Denials.Newest(count))
	}
}

func aclLoad(c *Client, _ [][]byte) { c.member.Admin.LoadUsers(adminConn{c}, c.member.Users.Newest()) }

func aclSave(c *Client, _ [][]byte) { c.member.Admin.SaveUsers(adminConn{c}, c.member.Users.Newest()) }
