package handlers

import (
	"bytes"
	"strconv"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/internal/session"
	"diskv/shard"
	"diskv/shard/mark"
	"diskv/shard/migrate"
)

var migrationHandlers = []handler{
	{&kv.Spec{Name: "diskv.pull", Arity: -6, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(N)",
		Syntax: "#config #group cursor #bytes #offset [lineage [level]]", Summary: "Returns a piece of the shards that a config moves to another group."}, pull},
	{&kv.Spec{Name: "diskv.settled", Arity: -1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Syntax: "[#shard]", Summary: "Tells how far the group has come in taking configs."}, settled},
	positionHandler,
	programsHandler,
	setupHandler,
}

// positionHandler also exists on shardmasters.
var positionHandler = handler{&kv.Spec{Name: "diskv.position", Arity: -1, Flags: kv.Admin | kv.NoMulti, Group: "diskv", Since: "0.2.0", Complexity: "O(1)",
	Syntax: "[HOLD|RESUME]", Summary: "Returns the group's slot and a digest of its migrations, for a backup of the cluster."}, position}

const errNotSharded = "ERR this group has no shardmasters: it serves every shard, and moves none"

// pull implements DISKV.PULL config group cursor limit offset [lineage [level]].
func pull(c *Client, args [][]byte) {
	c.session.State.Member = c.session.IsMember()
	config, ok1 := resp.ParseInt(args[1])
	to, ok2 := resp.ParseInt(args[2])
	limit, ok3 := resp.ParseInt(args[4])
	offset, ok4 := resp.ParseInt(args[5])
	var lineage uint64
	var err error
	if len(args) > 6 {
		lineage, err = strconv.ParseUint(string(args[6]), 10, 64)
	}
	level := uint64(release.First)
	if len(args) > 7 && err == nil {
		level, err = strconv.ParseUint(string(args[7]), 10, 16)
	}
	if len(args) > 8 || err != nil || !ok1 || !ok2 || !ok3 || !ok4 || config < 1 || to < 1 || limit < 1 || offset < 0 {
		c.fail(migrate.BadPull + " the numbers of a config and of a group, a cursor, a size above 0, and an offset")
		return
	}
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	if !c.session.IsMember() {
		c.fail(session.ErrNoMember)
		return
	}
	piece, refusal := c.member.Router.PullAt(nil, release.Level(level), lineage, uint64(config), shard.GroupID(to), args[3], limit, offset)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.replies.Raw(piece)
}

// settled implements DISKV.SETTLED [shard]. It returns a [migrate.Report], and whether
// this group serves the shard. Applied commands are chosen, so any member may answer.
// Only the leader's answer about the shard is certain.
func settled(c *Client, args [][]byte) {
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	id, ok := int64(0), len(args) == 1
	if len(args) == 2 {
		id, ok = resp.ParseInt(args[1])
	}
	if !ok || id < 0 || id >= shard.Count {
		c.fail("ERR DISKV.SETTLED takes the number of a shard, 0 to 16383, or nothing")
		return
	}
	c.session.State.Member = c.session.IsMember()
	report, serves, err := c.member.Router.Report(shard.ID(id))
	if err != nil {
		c.stopped()
		return
	}
	c.replies.Raw(report.Append(nil, len(args)-1))
	if len(args) == 2 {
		c.integer(int64(boolInt(serves)))
	}
}

// position implements DISKV.POSITION [HOLD|RESUME].
func position(c *Client, args [][]byte) {
	order := mark.Look
	if len(args) == 2 {
		order = mark.Order(bytes.ToUpper(args[1]))
	}
	switch {
	case c.member.Router.View().Plain():
		c.fail(errNotSharded)
	case len(args) > 2 || order != mark.Look && order != mark.Hold && order != mark.Resume:
		c.fail("ERR DISKV.POSITION takes HOLD, RESUME or nothing")
	default:
		if p, refusal := c.member.Router.Position(order); refusal != "" {
			c.fail(refusal)
		} else {
			c.replies.Raw(p.Append(nil))
		}
	}
}
