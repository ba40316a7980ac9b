package handlers

import (
	"bytes"
	"strconv"

	"diskv/kv"
	"diskv/server/internal/session"
	"diskv/shard"
	"diskv/shard/migrate"
)

var programsHandler = handler{&kv.Spec{Name: "diskv.programs", Arity: -4, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
	Syntax:  "(READ:(#group lineage #incarnation #version)|CATCHUP:(#group lineage [#source address...]))",
	Summary: "Copies functions and scripts between the groups of a cluster; only members send it."}, exchange(migrate.Programs)}

// exchange returns the handler for the command of a topic.
func exchange(topic *migrate.Topic) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) { exchangeChanges(c, topic, args) }
}

// exchangeChanges implements READ group lineage incarnation version, and CATCHUP group lineage [source address ...].
func exchangeChanges(c *Client, topic *migrate.Topic, args [][]byte) {
	valid := true
	number := func(i int) uint64 {
		n, err := strconv.ParseUint(string(args[i]), 10, 64)
		valid = valid && err == nil
		return n
	}
	id, lineage, router := shard.GroupID(number(2)), number(3), c.member.Router
	var run func() ([]byte, string)
	switch catchUp := bytes.EqualFold(args[1], []byte("CATCHUP")); {
	case bytes.EqualFold(args[1], []byte("READ")) && len(args) == 6:
		incarnation, version := number(4), number(5)
		run = func() ([]byte, string) { return router.ReadChanges(nil, topic, id, lineage, incarnation, version) }
	case catchUp && len(args) == 4:
		run = func() ([]byte, string) { return router.CatchUpOn(nil, topic, id, lineage, nil) }
	case catchUp:
		from := shard.Group{ID: shard.GroupID(number(4))}
		for _, address := range args[5:] {
			from.Servers = append(from.Servers, string(address))
		}
		valid = valid && from.ID != id && shard.CheckServers(from.Servers) == nil
		run = func() ([]byte, string) { return router.CatchUpOn(nil, topic, id, lineage, &from) }
	}
	var refusal string
	switch {
	case !c.session.IsMember():
		refusal = session.ErrNoMember
	case !c.member.Router.View().Sharded():
		refusal = errNotSharded
	case !valid || run == nil:
		refusal = "ERR " + topic.Command + " takes READ group lineage incarnation version, or CATCHUP group lineage [source address ...]"
	default:
		c.session.ShowAsMember()
		var reply []byte
		reply, refusal = run()
		c.replies.Raw(reply)
	}
	if refusal != "" {
		c.fail(refusal)
	}
}

var setupHandler = handler{&kv.Spec{Name: "diskv.setup", Arity: -4, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.3.0", Complexity: "O(N)",
	Syntax:  "(READ:(#group lineage #incarnation #version)|CATCHUP:(#group lineage [#source address...]))",
	Summary: "Copies users and settings between the groups of a cluster; only members send it."}, exchange(migrate.Setup)}
