package kv

import (
	"slices"

	"diskv/internal/quoted"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/internal/state/feedqueue"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// ReplicatesMessages reports whether the feed wants the messages of plain PUBLISH and SPUBLISH commands. Like a replica of Redis,
// a group that follows a source passes on only the messages of that source.
func (s *Store) ReplicatesMessages() bool {
	return s.feed.on() && s.has(release.ReplicatedMessages) && s.setup.settings.ReplicatePublish != 0 && !s.replicaOf.readOnly()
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
	s := storeOf(c)
	for message := range slices.Chunk(words, feedqueue.WordsPerMessage) {
		if !c.Logged || !s.ReplicatesMessages() {
			break
		}
		name, scope := feedqueue.Publish, ToCluster
		if string(message[0]) == feedqueue.ShardPublish {
			name, scope = feedqueue.ShardPublish, ToShard
		}
		s.feed.recorder.Charge(false)
		s.feed.recordMessage(name, Publication{scope, message[1], message[2]})
		s.commitFeed()
	}
	c.OK()
}

// recordMessage records a message under the name of its command, unless the dialect of the replicas lacks that.
func (f *feed) recordMessage(name string, p Publication) {
	if p.Scope == ToShard {
		offered := f.recorder.Offer(rdb.ShardMessages, func() string { return quoted.Sprintf("channel %.200q", p.Channel) })
		if !offered {
			return
		}
	}
	f.recorder.Add(name, p.Channel, p.Payload)
}
