// Package feedqueue collects the messages of plain PUBLISH and SPUBLISH commands for the replication stream.
//
// A plain PUBLISH bypasses the log, so that it waits for no fsync. But subscribers at a replica expect its message, and all members
// derive the replication stream from the log. So the leader logs such messages afterwards, many in one command.
// That command only appends them to the stream. Without the queue, each message would take a slot and an fsync of its own.
//
// Only the leader logs them, and never repeats a command. A copy that waited at another member, or for the next leader, could
// arrive after the later messages of its publisher.
package feedqueue

import "slices"

// The words of the logged command: DISKV.MESSAGES (publish|spublish) channel message ... They belong to the log format.
// The stream has them in this lower case, and the messages of scripts and transactions in upper case.
const (
	Command      = "diskv.messages"
	Publish      = "publish"
	ShardPublish = "spublish"
)

// WordsPerMessage is the number of arguments that each message adds to the command.
const WordsPerMessage = 3

const (
	// batchBytes bounds a batch of several messages, so that the lowest command-time-limit covers it.
	batchBytes = 128 << 10
	// overhead is the memory of a message beside its channel and its payload.
	overhead = 128
)

// Batch is one logged command.
type Batch struct {
	Args  [][]byte
	Bytes int64 // the sum of [Size] for its messages
}

// Messages returns the number of messages in the batch.
func (b *Batch) Messages() int { return len(b.Args) / WordsPerMessage }

// Size returns the memory of one copy of a message.
func Size(channel, payload []byte) int64 { return int64(overhead + len(channel) + len(payload)) }

// Queue holds the messages that a leader has yet to propose. The zero value is empty. It is not safe for concurrent use.
type Queue struct {
	waiting []*Batch // the oldest first
}

var commandWord, publishWord, shardPublishWord = []byte(Command), []byte(Publish), []byte(ShardPublish)

// Add copies a message into the queue.
func (q *Queue) Add(toShard bool, channel, payload []byte) {
	size := Size(channel, payload)
	if len(q.waiting) == 0 || q.last().Bytes+size > batchBytes {
		q.waiting = append(q.waiting, &Batch{Args: [][]byte{commandWord}})
	}
	name := publishWord
	if toShard {
		name = shardPublishWord
	}
	both := slices.Concat(channel, payload)
	b := q.last()
	b.Args = append(b.Args, name, both[:len(channel)], both[len(channel):])
	b.Bytes += size
}

func (q *Queue) last() *Batch { return q.waiting[len(q.waiting)-1] }

// Take removes and returns all batches, the oldest first.
func (q *Queue) Take() []*Batch {
	batches := q.waiting
	q.waiting = nil
	return batches
}
