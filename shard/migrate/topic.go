package migrate

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// Topic is a part of the state that all groups of a cluster copy from each other. Each topic has its own
// ledger and its own questions.
type Topic struct {
	Command string // with which groups exchange it
	Noun    string // for messages

	shared  func(*kv.Store) bool
	version func(*kv.Store) uint64
	after   func(*kv.Store, uint64) kv.ProgramChanges
	merge   func(*kv.Store, []byte) ([]byte, error)
}

// The topics.
var (
	Programs = &Topic{
		Command: "DISKV.PROGRAMS", Noun: "functions and scripts", shared: (*kv.Store).SharesPrograms,
		version: (*kv.Store).ProgramsVersion, after: (*kv.Store).ProgramsAfter, merge: (*kv.Store).MergeCommand,
	}
	Setup = &Topic{
		Command: "DISKV.SETUP", Noun: "users and settings", shared: (*kv.Store).SharesSetup,
		version: (*kv.Store).SetupVersion, after: (*kv.Store).SetupAfter, merge: (*kv.Store).MergeSetupCommand,
	}
)

// SharedTopics returns the topics that a group exchanges now.
func SharedTopics(store *kv.Store) (topics []*Topic) {
	for _, t := range []*Topic{Programs, Setup} {
		if t.shared(store) {
			topics = append(topics, t)
		}
	}
	return topics
}

// Refuse returns the error reply of a group that does not exchange the topic with a caller, or "". The
// caller expects a group of some number and lineage.
func (t *Topic) Refuse(store *kv.Store, id shard.GroupID, lineage uint64) string {
	switch {
	case !t.shared(store):
		return fmt.Sprintf("ERR this group shares no %s: it has no config", t.Noun)
	case store.Migration().Group != id || store.Shards().Foreign(lineage):
		return fmt.Sprintf("ERR this member does not belong to group %d of the caller's cluster", id)
	}
	return ""
}

// AppendChanges appends the reply to READ: the group's incarnation, the version that the changes reach,
// whether more follow, and the changes. A version of another incarnation means nothing, so the changes
// then begin at the start.
func (t *Topic) AppendChanges(dst []byte, store *kv.Store, incarnation, knownIncarnation, knownVersion uint64) []byte {
	if knownIncarnation != incarnation || knownVersion > t.version(store) {
		knownVersion = 0
	}
	changes := t.after(store, knownVersion)
	dst = resp.AppendInt(resp.AppendArray(dst, 4), int64(incarnation))
	dst = appendBool(resp.AppendInt(dst, int64(changes.Last)), changes.More)
	return resp.AppendBulk(dst, changes.Encoded)
}
