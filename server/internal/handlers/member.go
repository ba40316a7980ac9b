package handlers

import (
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/auth"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
	"diskv/server/node"
)

// memberHandlers implement DISKV.MEMBER, with which members ask each other about matters
// outside the state.
var memberHandlers = container(&kv.Spec{Name: "diskv.member", Arity: -2, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.2.0",
	Complexity: "O(N) where N is the number of connections", Summary: "Answers another member."}, nil,
	subcommand{name: "after", arity: 3, since: "0.6.0",
		syntax: "#slot", summary: "Holds relayed messages until a slot is applied.", run: membersOnly(memberAfter), usage: []string{
			"AFTER <slot>", "    Hold the next messages of this link until the slot is applied here."}},
	subcommand{name: "calls", arity: 2, since: "0.6.0", summary: "Waits for the scripts that have counted subscribers.", run: membersOnly(memberCalls), usage: []string{
		"CALLS", "    Wait briefly until the present calls of scripts at this member have ended."}},
	subcommand{name: "count", arity: -3, since: "0.6.0",
		syntax: "channel...", summary: "Counts the subscribers of this group.", run: membersOnly(memberCount), usage: []string{
			"COUNT <channel> [<channel> ...]", "    Return the subscribers of channels and of their patterns, at all members of this group."}},
	subcommand{name: "for", arity: -5, since: "0.2.0",
		syntax: "user #birth command [arg...]", summary: "Applies CLIENT or MONITOR to this member's clients.", run: membersOnly(runFor), usage: []string{
			"FOR <user> <birth> <command> [<arg> ...]", "    Run CLIENT or MONITOR here, for a client of another member."}},
	subcommand{name: "forget", arity: 3, since: "0.6.0",
		syntax: "#microseconds", summary: "Follows a SCRIPT FLUSH at another member.", run: membersOnly(memberForget), usage: []string{
			"FORGET <microseconds>", "    Forget the scripts that clients sent with EVAL before a SCRIPT FLUSH of that age."}},
	subcommand{name: "health", arity: 2, since: "0.2.0", summary: "Tells which members have failed.", run: membersOnly(memberHealth), usage: []string{
		"HEALTH", "    Return the group, and at a leader the health of each member."}},
	subcommand{name: "keep", arity: 2, since: "0.7.0", summary: "Keeps messages for the subscribers of proxies.", run: membersOnly(memberKeep), usage: []string{
		"KEEP", "    Keep the messages of the next seconds, and return the id of this member's last one."}},
	subcommand{name: "login", arity: -2, since: "0.8.0",
		syntax: "[login]", summary: "Exchanges the default user's login with a shardmaster.", run: membersOnly(memberLogin), usage: []string{
			"LOGIN [<login>]", "    Take this login of the default user if it is newer, and return the present one."}},
	subcommand{name: "members", arity: -3, since: "0.2.0",
		syntax: "subcommand [arg...]", summary: "Takes a step of DISKV.MEMBERS.", run: membersOnly(leadMembers), usage: []string{
			"MEMBERS <subcommand> [<arg> ...]", "    Take the next step of DISKV.MEMBERS, if this member leads."}},
	subcommand{name: "messages", arity: 3, since: "0.8.0",
		syntax: "id", summary: "Returns the messages that another member has missed.", run: membersOnly(memberMessages), usage: []string{
			"MESSAGES <id>", "    Return the next kept messages behind this id."}},
	subcommand{name: "option", arity: 4, since: "0.8.0",
		syntax: "name value", summary: "Takes an option of the cluster.", run: membersOnly(leadOption), usage: []string{
			"OPTION <name> <value>", "    Set the archive, its retention or the backup key, if this member leads."}},
	subcommand{name: "published", arity: 3, since: "0.7.0",
		syntax: "id", summary: "Names the last message of another member.", run: membersOnly(memberPublished), usage: []string{
			"PUBLISHED <id>", "    Note that the messages up to this id should have arrived."}},
	subcommand{name: "sentinel", arity: 2, since: "0.2.0", summary: "Names the Sentinel port.", run: membersOnly(memberSentinel), usage: []string{
		"SENTINEL", "    Return the address of --sentinel-listen for clients, or an empty string."}},
	subcommand{name: "sightings", arity: 2, since: "0.8.0", summary: "Names the last message of each member.", run: membersOnly(memberSightings), usage: []string{
		"SIGHTINGS", "    Keep the messages of the next seconds, and return the id of the last one from each source."}},
	subcommand{name: "source", arity: 3, since: "0.6.0",
		syntax: "sha1", summary: "Returns a script of this group.", run: membersOnly(memberSource), usage: []string{
			"SOURCE <sha1>", "    Return the reply of SCRIPT SHOW and the time of the last SCRIPT FLUSH, or null at a follower."}},
	subcommand{name: "uses", arity: -4, since: "0.8.0",
		syntax: "(#database name)...", summary: "Tells when this member has last used some keys.", run: membersOnly(memberUses), usage: []string{
			"USES <database> <key> [<database> <key> ...]", "    Return for each key the slot of its last change, and the second of its last use at this member."}},
)

func membersOnly(run func(*Client, [][]byte)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if !c.session.IsMember() {
			c.fail(session.ErrNoMember)
			return
		}
		c.session.ShowAsMember()
		run(c, args)
	}
}

func memberForget(c *Client, args [][]byte) {
	age, err := strconv.ParseUint(string(args[2]), 10, 48)
	if err != nil {
		c.fail("ERR DISKV.MEMBER FORGET needs a number of microseconds")
		return
	}
	if c.conn.Gone() { // the other member has given up, so the age is wrong
		c.member.Pipelines.DoubtScripts()
	} else {
		c.member.Pipelines.ForgetScripts(time.Duration(age) * time.Microsecond)
	}
	c.ok()
}

// memberSource implements DISKV.MEMBER SOURCE. A follower may have a script that was flushed, and a redirect would close the link.
func memberSource(c *Client, args [][]byte) {
	if !c.member.Router.View().Leading {
		c.replies.Raw(resp.AppendNull(nil))
		return
	}
	source := c.pipeline.Ask(append(command.Args("SCRIPT", "SHOW"), args[2]))
	var flushed int64
	if err := c.member.Node.DoBetweenCommands(func(r *replica.Replica) { flushed = node.StoreOf(r).Programs().Flushed }); err != nil {
		c.stopped()
		return
	}
	c.replies.Raw(resp.AppendInt(resp.AppendValue(resp.AppendArray(nil, 2), source), flushed))
}

// memberUses implements DISKV.MEMBER USES. It does not wait for a long command, because the other member would take that for silence.
func memberUses(c *Client, args [][]byte) {
	const errUses = "ERR DISKV.MEMBER USES needs pairs of a database and a key, at a member with keys"
	pairs := args[2:]
	if len(pairs)%2 != 0 || c.member.Node.Options().Shardmaster() {
		c.fail(errUses)
		return
	}
	databases := make([]uint8, len(pairs)/2)
	for i := range databases {
		db, refusal := kv.ParseDatabase(pairs[2*i], kv.MaxDatabases, false)
		if refusal != "" {
			c.fail(errUses)
			return
		}
		databases[i] = db
	}
	out := resp.AppendArray(nil, len(pairs))
	err := c.member.Node.Do(func(r *replica.Replica) {
		now, _ := r.LeaderTime()
		for i, db := range databases {
			changed, second := node.StoreOf(r).LastUse(db, pairs[2*i+1], now)
			out = resp.AppendInt(resp.AppendInt(out, int64(changed)), second)
		}
	})
	if err != nil {
		c.stopped()
		return
	}
	c.replies.Raw(out)
}

func memberCount(c *Client, args [][]byte) {
	counts := c.member.Subscribers
	counts.Tell()
	c.replies.Raw(counts.Directory.AppendGroupCounts(nil, int64(c.member.Node.Options().Group), args[2:], c.member.Broker.Match))
}

func memberCalls(c *Client, _ [][]byte) {
	c.member.Subscribers.Directory.Calls.AwaitPresent()
	c.ok()
}

func memberHealth(c *Client, _ [][]byte) { c.replies.Raw(c.member.Router.AppendVerdict(nil)) }

func leadMembers(c *Client, args [][]byte) {
	c.replies.Raw(resp.AppendValue(nil, c.member.Admin.LeadMembers(args[2:])))
}

func leadOption(c *Client, args [][]byte) {
	c.replies.Raw(resp.AppendValue(nil, c.member.Admin.LeadOption(string(args[2]), string(args[3]))))
}

func memberLogin(c *Client, args [][]byte) {
	login, err := c.member.Users.ExchangeLogin(args[2:])
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.replies.Bulk([]byte(login))
}

// speaksForGroup reports whether a pause or a monitor at this member covers all members. Clients
// of a cluster expect that of a master only. Any goroutine may call it.
func (m *Member) speaksForGroup() bool {
	return m.Router.View().Plain() || m.Router.View().Leading
}

// delegated returns the command with which another member acts for this client.
func delegated(c *Client, args [][]byte) [][]byte {
	return delegatedTo(c, c.session.State.UserBorn, args)
}

// delegatedTo is delegated with the birth of the user. Another group counts its own births, so it gets 0.
func delegatedTo(c *Client, born uint64, args [][]byte) [][]byte {
	return slices.Concat(command.Args("DISKV.MEMBER", "FOR", c.session.State.UserName(), strconv.FormatUint(born, 10)), args)
}

// askOthers has the other members of a plain group run a command on their clients, because
// such a group appears as one server. It returns the replies.
func askOthers(c *Client, args [][]byte) []resp.Value {
	if !c.member.Router.View().Plain() || !c.session.MayAskGroup() {
		return nil
	}
	return c.member.Router.AskGroup(delegated(c, args))
}

// runFor implements DISKV.MEMBER FOR. It checks the user's permission again, because the other
// member's copy of the users may be outdated.
func runFor(c *Client, args [][]byte) {
	r, refusal := c.session.Table.Resolve(args[4:])
	born, err := strconv.ParseUint(string(args[3]), 10, 64)
	if !c.session.Forwarded || err != nil || refusal != "" || r.Named != command.Client && r.Named != monitorSpec || r.Spec.Flags&kv.Admin == 0 {
		c.fail("ERR DISKV.MEMBER FOR needs the link of a member, a user, its birth, and MONITOR or a CLIENT command of operators")
		return
	}
	permitted := func(users *auth.Roster) bool {
		u := users.Named(string(args[2]))
		return users.Loaded && u != nil && (born == 0 || kv.BirthOf(u) == born) && r.Spec.Check(u, r.Args, kv.NewMatcher(session.CheckWork)).Reason == acl.Allowed
	}
	if !permitted(c.member.Users.Roster()) {
		c.member.Users.Sync() // the leader may just have granted the permission
	}
	switch users := c.member.Users.Roster(); {
	case !permitted(users):
		c.fail("NOPERM this member's users do not allow the command")
	case c.conn.Gone(): // the other member has given up, and this command may have overtaken a later one
		c.conn.Quit()
	case r.Named == monitorSpec:
		c.session.State.Link = false                          // the connection now carries messages
		c.session.Become(users, users.Named(string(args[2]))) // and ends with its user
		fallthrough
	default:
		c.Run(r.Spec, r.Args)
	}
}
