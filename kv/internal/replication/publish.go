package replication

import (
	"slices"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/feedqueue"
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

// WantsMessages reports whether the feed wants the messages of plain PUBLISH and SPUBLISH commands. Like a replica of Redis,
// a group that follows a source passes on only the messages of that source.
func (f *Feed) WantsMessages(link *Link, level release.Level, s *command.Settings) bool {
	return f.On() && level >= release.ReplicatedMessages && s.ReplicatePublish != 0 && !link.ReadOnly()
}

// feedMessages implements DISKV.MESSAGES (publish|spublish) channel message ... The subscribers of the group have these messages
// already, so only the feed gets them. The command always runs alone, and pays first, so nothing can undo it. It can therefore
// commit each message by itself, and replicas see no transaction.
func feedMessages(c *command.Call) {
	words := c.Args[1:]
	size := 0
	for message := range slices.Chunk(words, feedqueue.WordsPerMessage) {
		name := message[0]
		if len(message) < feedqueue.WordsPerMessage || string(name) != feedqueue.Publish && string(name) != feedqueue.ShardPublish {
			c.Fail(command.ErrSyntax)
			return
		}
		size += work.Publish + len(message[1]) + len(message[2])
	}
	if c.Checking() || !c.Spend(size) {
		return
	}
	f, link, at := envOf(c).Replication()
	for message := range slices.Chunk(words, feedqueue.WordsPerMessage) {
		if !c.Logged || !f.WantsMessages(link, at.Level, at.Settings) {
			break
		}
		name := string(message[0])
		f.Charge(false)
		f.RecordMessage(name, name == feedqueue.ShardPublish, message[1], message[2])
		envOf(c).AddWork(f.Commit(at.Programs, at.Settings.FeedBacklog))
	}
	c.OK()
}

// RecordMessage records a message under the name of its command, unless the dialect of the replicas lacks that.
func (f *Feed) RecordMessage(name string, toShard bool, channel, payload []byte) {
	if toShard {
		offered := f.recorder.Offer(rdb.ShardMessages, func() string { return quoted.Sprintf("channel %.200q", channel) })
		if !offered {
			return
		}
	}
	f.recorder.Add(name, channel, payload)
}
