package replication

import (
	"strconv"
	"strings"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/feedqueue"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// runsAlone has the flags of a command that no transaction or script contains, so it needs no entry in the journal.
const runsAlone = command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti

// Commands are the commands of the feed and of the link, and those whose messages enter the feed.
var Commands = command.Group("server", []command.Entry{
	{Name: "diskv.feed", Arity: 2, Flags: runsAlone | command.ArityOnly, Run: renewFeed, Level: release.ReplicaFeed,
		Syntax: "seed", Since: "0.2.0", Complexity: "O(1)", Summary: "Keep the replication stream on; members send it"},
	{Name: feedqueue.Command, Arity: -4, Flags: runsAlone, Run: feedMessages, Level: release.ReplicatedMessages,
		Syntax: "((PUBLISH|SPUBLISH) channel message)...", Since: "0.7.0", Complexity: "O(N) where N is the number of messages.",
		Summary: "Add published messages to the replication stream; members send it"},
	{Name: "diskv.follow", Arity: 2, Flags: runsAlone, Run: follow, Level: release.ReplicaOf,
		Syntax: "address", Since: "0.2.0", Complexity: "O(1)", Summary: "Change the source of the group; REPLICAOF sends it"},
	{Name: "diskv.sourcelogin", Arity: 3, Flags: runsAlone | command.Secret,
		Run: changeLogin, Level: release.ReplicaOf,
		Syntax: "(USER:name|PASSWORD:password|TLS:(YES|NO))",
		Since:  "0.2.0", Complexity: "O(1)", Summary: "Change the login at the source; CONFIG SET sends it"},
	{Name: "diskv.switchover", Arity: 3, Flags: runsAlone | command.Secret | command.ArityOnly,
		Run: editSwitchover, Level: release.Switchover,
		Syntax: "phase edit", Since: "0.3.0", Complexity: "O(1)", Summary: "Change the state of a move; DISKV.MIGRATE sends it"},

	{Name: "publish", Arity: 3, Flags: command.PubSub | command.Loading | command.Stale | command.Fast, Run: publish,
		Syntax: "channel message",
		Group:  "pubsub", Since: "2.0.0", Complexity: "O(N+M) for N receivers and M patterns.", Summary: "Send a message to the subscribers of a channel"},
	{Name: "spublish", Arity: 3, Flags: command.PubSub | command.Loading | command.Stale | command.Fast, Keys: command.OneKey("not_key"), Run: publish,
		Syntax: "shardchannel message",
		Group:  "pubsub", Since: "7.0.0", Complexity: "O(N) for N receivers.", Summary: "Send a message to the subscribers of a shard channel"},
})

// Env is what these commands need of [command.Call.Env].
type Env interface {
	// Replication returns the feed and the link of the group.
	Replication() (*Feed, *Link, Facts)
	// AddWork counts work that no budget has paid for.
	AddWork(work int64)
	// ReviewWaiters makes all blocked clients try again.
	ReviewWaiters()
	// DiscardsReply reports whether the running script ignores the reply to its present command.
	DiscardsReply() bool
}

func envOf(c *command.Call) Env { return c.Env.(Env) }

func linkOf(c *command.Call) *Link {
	_, link, _ := envOf(c).Replication()
	return link
}

const (
	errShardedSource = "ERR a group of a sharded cluster cannot follow a source: use diskvctl import"
	// An empty primary would look healthy, and would empty its replicas, which may have the last data.
	errNoKeysToPromote = "ERR the group has dropped its keys for a full copy that is not whole yet, and would be empty: " +
		"wait for the copy, or first follow another server, such as a replica of this group or an empty one"
)

// editsSource checks a command that changes the source, and reports whether it goes on.
func editsSource(c *command.Call) bool {
	switch {
	case len(c.Args[len(c.Args)-1]) > upstream.MaxText:
		c.Fail("ERR the value is too long")
	case c.Checking():
	case c.Env.Sharded():
		c.Fail(errShardedSource)
	default:
		return c.Going()
	}
	return false
}

// follow implements DISKV.FOLLOW host:port. An empty address ends the following, and a move in any phase.
func follow(c *command.Call) {
	if address := string(c.Args[1]); address != "" && !isHostAndPort(address) {
		c.Fail("ERR invalid address of a source")
		return
	}
	if !editsSource(c) {
		return
	}
	l := linkOf(c)
	if l.State.Copies.Awaited && len(c.Args[1]) == 0 {
		c.Fail(errNoKeysToPromote)
		return
	}
	if move := &l.Move; move.Phase != switchover.None && len(c.Args[1]) == 0 {
		move.End()
		l.State.Login = upstream.Login{}
	} else if move.Phase != switchover.None && string(c.Args[1]) != move.Primary() {
		c.Fail(errMoveUnderWay)
		return
	}
	changed := l.State.Follow(string(c.Args[1]))
	if !changed && l.Following() {
		c.Out = resp.AppendSimple(c.Out, "OK Already connected to specified master")
		return
	}
	l.Staged = nil
	envOf(c).ReviewWaiters() // blocked writes get READONLY
	c.Space.AddEffect(l.State.Link ^ keyspace.Checksum(nil, c.Args[1])<<32)
	c.OK()
}

// isHostAndPort reports whether an address is one line that ends with a port.
func isHostAndPort(address string) bool {
	colon := strings.LastIndexByte(address, ':')
	_, err := strconv.ParseUint(address[colon+1:], 10, 16)
	return colon > 0 && err == nil && address == upstream.Line(address)
}

// changeLogin implements DISKV.SOURCELOGIN USER name | PASSWORD password | TLS yes|no. It holds from
// the next connection on.
func changeLogin(c *command.Call) {
	if !editsSource(c) {
		return
	}
	login, value := &linkOf(c).State.Login, c.Args[2]
	switch {
	case command.Is(c.Args[1], "USER"):
		login.User = string(value)
	case command.Is(c.Args[1], "PASSWORD"):
		login.Password = string(value)
	case command.Is(c.Args[1], "TLS") && (command.Is(value, "YES") || command.Is(value, "NO")):
		login.TLS = command.Is(value, "YES")
	default:
		c.Fail(command.ErrSyntax)
		return
	}
	c.Space.AddEffect(keyspace.Checksum(c.Args[1], nil)) // digests appear in logs, so the value stays out
	c.OK()
}

const (
	errMoveUnderWay = "ERR diskvctl migrate has named the source: name another one with diskvctl migrate start, or end the move with REPLICAOF NO ONE"
	errKeepsData    = "the source cannot continue the history that the group has handed back, so it may lack writes that the group holds: " +
		"compare both, and then take a full copy with diskvctl migrate start"
)

// editSwitchover implements DISKV.SWITCHOVER phase edit. The phase is only for readers of the log, who do
// not see the edit with its passwords.
func editSwitchover(c *command.Call) {
	if !c.Spend(len(c.Args[2])) {
		return
	}
	switch e, err := switchover.DecodeEdit(c.Args[2]); {
	case err != nil:
		c.Fail("ERR " + err.Error())
	case e.Guarded && !c.Has(release.GuardedWayBack):
		c.Fail(release.TooNew("--keep-way-back", release.GuardedWayBack, c.Level))
	case e.Source != "" && !isHostAndPort(e.Source):
		c.Fail("ERR invalid address of a source")
	case c.Env.Sharded():
		c.Fail(errShardedSource)
	default:
		applySwitchover(c, &e)
	}
}

func applySwitchover(c *command.Call, e *switchover.Edit) {
	feed, l, at := envOf(c).Replication()
	move := &l.Move
	e.PasswordBlind = c.Has(release.BackupsWithoutPasswords)
	forks, refusal := move.Apply(e, &l.State, feed.Image().End, c.Space.Slot)
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	if forks {
		feed.fork(backlog.Position{ID: move.Heir, Offset: move.Fork.Offset}, at)
	}
	l.dropUnusedCopy()
	if l.ReadOnly() {
		envOf(c).ReviewWaiters() // blocked writes get READONLY
	}
	c.Space.AddEffect(move.Version<<8 ^ uint64(move.Phase) ^ keyspace.Checksum(nil, []byte(move.Source))<<32)
	c.OK()
}
