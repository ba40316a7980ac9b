package replication

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// publish implements PUBLISH and SPUBLISH channel message in transactions and scripts.
func publish(c *command.Call) {
	channel, payload, scope := c.Args[1], c.Args[2], exec.ToCluster
	if len(channel) > keyspace.MaxKey {
		c.Fail(verdict.ChannelTooLarge)
		return
	}
	if !c.Fits(len(payload)) || c.Checking() {
		return
	}
	if c.Spec.FirstKey != 0 {
		scope = exec.ToShard
	}
	env, e, size := c.Env.(Env), exec.Of(c), len(channel)+len(payload)
	if c.Spend(work.Publish+size) && c.Budget.Keep(command.PublicationBytes+size) {
		e.Publisher.Add(c.Budget, scope, channel, payload)
	}
	f, link, _ := env.Replication()
	if f.On() && c.Logged && !link.Frozen() && c.Going() {
		f.RecordMessage(strings.ToUpper(c.Spec.Name), scope == exec.ToShard, channel, payload)
	}
	if c.InScript && c.Has(release.DiscardedCounts) && env.DiscardsReply() {
		c.Number(0) // asking for the count could undo the script
		return
	}
	c.Out = resp.AppendInt(c.Out, e.Receivers(c, scope, channel))
}
