package pipeline

import (
	"fmt"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
	"diskv/shard/master"
)

// prepareShards prepares the request of a command at a shardmaster, or returns its
// refusal.
func (m *Member) prepareShards(cmd *command.Command) (refusal string) {
	switch cmd.Named {
	case command.Shards:
	case nil:
		return m.holdsNoData(cmd.Args)
	default:
		return cmd.Refusal
	}
	p, reply := master.Prepare(cmd.Args)
	if p.Internal {
		return "ERR the shardmasters ask the groups themselves how far they are"
	}
	cmd.Request = command.Request{
		Prepared: kv.Prepared{Spec: command.Shards, Command: kv.Command{Args: cmd.Args}, Write: p.Write, Grows: p.Growing},
		Encoded:  p.Encoded, Fixed: p.Fixed,
	}
	return command.ErrorText(reply)
}

// holdsNoData returns the error for a data command, with the place of the data.
func (m *Member) holdsNoData(args [][]byte) string {
	p, refusal := kv.Prepare(args)
	if refusal != nil {
		return command.ErrorText(refusal) // not a valid command
	}
	if p.Crossed {
		return command.ErrCrossSlot
	}
	where := "CLUSTER SLOTS says where the groups are"
	if c := m.Router.View().Placed; c == nil || len(c.Groups) == 0 {
		where = "no group has joined yet; DISKV.SHARDS JOIN adds one"
	} else if g, ok := c.Group(c.Owner[p.Shard]); p.Keyed && ok {
		where = fmt.Sprintf("shard %d is with group %d at %s", p.Shard, g.ID, g.Servers[0])
	}
	return fmt.Sprintf(verdict.ShardmasterFormat, where)
}

// answerFixed answers a query for a numbered config, if this member has the config.
func (e *executor) answerFixed(req *command.Request) bool {
	e.finishBatch()
	answered, known := &request{Request: *req}, false
	err := e.member.Node.Do(func(r *replica.Replica) { answered.reply, known = node.ConfigsOf(r).Known(nil, answered.Encoded) })
	if err != nil || !known {
		return false
	}
	e.replies.complete(answered, e.member.Node.Uptime())
	return true
}
