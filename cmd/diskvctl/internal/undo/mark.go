package undo

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"sync"

	"diskv/internal/state/undomark"
	"diskv/kv"
	"diskv/shard"
)

// shardTags has a hash tag for each shard.
var shardTags = sync.OnceValue(func() *[shard.Count]int32 {
	tags := new([shard.Count]int32)
	for n, left := int32(1), shard.Count; left > 0; n++ {
		if id := shard.Of(strconv.AppendInt(nil, int64(n), 10)); tags[id] == 0 {
			tags[id] = n
			left--
		}
	}
	return tags
})

// markOf returns the mark of a transaction with which a run takes some writes back in a shard.
func markOf(run uint64, id shard.ID, kind undomark.Kind, writes []string) string {
	return undomark.Key(run, shardTags()[id], kind, writes)
}

// helperPrefix begins the names of the drafts, the receipt and the claim of a key.
func helperPrefix(e *entry) string {
	sum := sha256.Sum256([]byte(e.key))
	return fmt.Sprintf("%s{%d}:draft:%x", kv.ImportPrefix, shardTags()[e.shard], sum[:16])
}

// draftOf returns the name under which a large value grows. No other run adds to it or publishes it.
func draftOf(e *entry) string { return helperPrefix(e) + draftInfix + e.runID() }

// draftInfix precedes the id of the run in the name of a draft.
const draftInfix = ":run:"
