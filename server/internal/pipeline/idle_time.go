package pipeline

import (
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/replica"
	"diskv/server/internal/barrier"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// Each member knows only the reads that it has answered. A job that deletes idle keys would thus delete those that clients use at another
// member. So before a batch with OBJECT IDLETIME runs, its member asks the others when they have last used these keys, and notes that in its
// store. The command then runs like any read. A pipeline asks once for each batch, and a forwarded command asks where it runs.

// maxUseKeys bounds the keys in one question.
const maxUseKeys = maxBatch

// catchUpForUses bounds the wait for the latest writes. Without a leader, the reads themselves wait on.
const catchUpForUses = time.Second

type databaseKey struct {
	db  uint8
	key []byte
}

// asksIdleTime reports whether a request needs the uses at the other members. A logged one sees no idle times.
func asksIdleTime(req *command.Request) bool { return req.AsksIdleTime() && !req.Write }

// fetchUses prepares the store for the requests that ask for idle times.
func (e *executor) fetchUses(reqs []request) {
	var keys []databaseKey
	for i := range reqs {
		if req := &reqs[i].Request; asksIdleTime(req) {
			req.IdleKeys(func(db uint8, key []byte) { keys = append(keys, databaseKey{db, key}) })
		}
	}
	for part := range slices.Chunk(keys, maxUseKeys) {
		e.member.fetchUses(part, e.batch.kind == staleReads)
	}
}

// fetchUses notes the uses of some keys. stale means that the reads will not wait for the latest writes.
func (m *Member) fetchUses(keys []databaseKey, stale bool) {
	others := m.Router.Siblings()
	if len(others) == 0 {
		return
	}
	question := command.Args("DISKV.MEMBER", "USES")
	for _, k := range keys {
		question = append(question, strconv.AppendUint(nil, uint64(k.db), 10), k.key)
	}
	replies := m.Router.AskMembers(others, question)
	replies = slices.DeleteFunc(replies, func(reply resp.Value) bool { return len(reply.Elems) != 2*len(keys) })
	if !stale { // a use counts only for its version of the key, which this member may yet lack
		barrier.Await(m.Node, catchUpForUses, nil)
	}
	_ = m.Node.DoBetweenCommands(func(r *replica.Replica) { // a member that has stopped refuses the batch too
		now, _ := r.LeaderTime()
		for _, reply := range replies {
			for i, k := range keys {
				node.StoreOf(r).NoteUse(k.db, k.key, uint64(reply.Elems[2*i].Int), reply.Elems[2*i+1].Int, now)
			}
		}
	})
}
