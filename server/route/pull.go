package route

import (
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/migrate"
)

// Pull appends the next chunk, or a part of it, of the shards that a config moves from
// this group to another. free, which may be nil, and level are those of the asking group. An heir gets only
// sealed batches. The refusal is empty, or an error reply.
//
// The keys of a frozen batch never change, so any member that has it may answer, even for
// different parts. Only the leader freezes a batch.
func (rt *Router) Pull(dst []byte, free *kv.ShardSize, heir bool, level release.Level, lineage, config uint64, to shard.GroupID, cursor []byte, limit, offset int64) (out []byte, refusal string) {
	batch, err := kv.MigrationFormat.CursorBatch(cursor)
	if err != nil {
		return dst, "ERR " + err.Error()
	}
	chunkBytes := int(min(limit, kv.MaxChunk))
	var frozen *kv.Outgoing
	var foreign, found, waits, leading, applied bool
	var logTime int64
	for deadline := time.Now().Add(pullWait); ; {
		shown := rt.View()
		if rt.node.Do(func(r *replica.Replica) {
			store := node.StoreOf(r)
			foreign = store.Shards().Foreign(lineage)
			if foreign || r.Level() < release.Floor { // the asking group repeats its request
				return
			}
			frozen, found = store.Shards().Outgoing(config, to, batch)
			logTime, leading = r.LeaderTime() // the estimate of a follower may lag, but cannot outrun real time
			if found {
				waits = false
				if heir {
					waits = rt.node.Loop().Mover().Withholds(frozen, config, to, leading)
				}
				return
			}
			h := store.Migration()
			applied = h.Config != nil && h.Config.Num >= config
			waits = store.Shards().MayFreeze(config, to, batch)
			if waits && leading {
				rt.node.Loop().Mover().Wanted(level, config, to, batch, chunkBytes)
			}
			if waits && leading && free != nil {
				rt.node.Loop().Mover().Offered(config, to, *free)
			}
		}) != nil {
			return dst, "CLUSTERDOWN " + node.ErrStopped.Error()
		}
		// After the freeze, no group serves the batch until it is fetched. So the
		// request waits here instead of being repeated later.
		if !waits || !leading || !rt.awaitChange(shown, deadline) {
			break
		}
	}
	switch v := rt.View(); {
	case foreign:
		return dst, "ERR this group belongs to another copy of the cluster: restore all groups to the same mark"
	case waits && v.following:
		return dst, "MOVED 0 " + v.LeaderAddr // the leader freezes it
	case waits:
		return dst, migrate.CodeNotYet + " the batch is not frozen here yet"
	case found:
		chunk, err := rt.chunk(frozen, min(level, v.Level), cursor, chunkBytes)
		if err == nil {
			out, err = migrate.AppendPart(dst, chunk, offset, maxPart, logTime)
		}
		if err != nil {
			return dst, migrate.ChunkRefusal(v.group, err)
		}
		rt.Migrated.Out.Add(int64(len(out) - len(dst)))
		return out, ""
	case applied:
		return dst, migrate.Gone(v.group)
	default:
		return dst, fmt.Sprintf("%s config %d has not been applied here", migrate.CodeNotYet, config)
	}
}

// pullWait is the time that a request waits for a batch to be frozen. It is shorter
// than maxSilence.
const pullWait = time.Second

// maxPart is the maximum number of bytes of a chunk in one reply. Only a chunk with a
// large value is longer.
const maxPart = 1 << 20

type cutChunk struct {
	of     *kv.Outgoing
	cursor string
	level  release.Level
	limit  int
	chunk  []byte
}

// chunk returns a chunk of a frozen batch. The node keeps a large chunk for requests of
// its other parts, until the next step of the migration.
func (rt *Router) chunk(of *kv.Outgoing, level release.Level, cursor []byte, limit int) ([]byte, error) {
	if last := rt.cut.Load(); last != nil && last.of == of && last.cursor == string(cursor) && last.level == level && last.limit == limit {
		return last.chunk, nil
	}
	chunk, err := of.ChunkAt(level, cursor, limit)
	if err == nil && len(chunk) > maxPart {
		rt.cut.Store(&cutChunk{of: of, cursor: string(cursor), level: level, limit: limit, chunk: chunk})
	}
	return chunk, err
}
