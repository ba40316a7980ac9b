package undo

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"diskv/kv"
	"diskv/shard"
)

// An undo keeps no state, so a repeated one must find in the log which keys are done. Each transaction therefore has a
// mark that lists the writes which it takes back:
//
//	DISKV.EXEC diskv-import:{3560}:undo:18.1,19.4 ...
//
// The mark stands in the place of the key that routes the transaction. So it needs no permission, and the tag puts it
// into the shard of the keys. The prefix keeps the transaction out of the check for a conversion to a sharded cluster.

const markWord = ":undo:"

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

// markOf returns the mark of a transaction that takes some writes back in a shard.
func markOf(id shard.ID, writes []string) string {
	writes = slices.Compact(slices.Sorted(slices.Values(writes)))
	return fmt.Sprintf("%s{%d}%s%s", kv.ImportPrefix, shardTags()[id], markWord, strings.Join(writes, ","))
}

// readMark returns the sorted writes that a logged command takes back, or nil if it is not of an undo.
func readMark(args [][]byte) []string {
	if len(args) < 2 || !bytes.HasPrefix(args[1], []byte(kv.ImportPrefix)) || !bytes.EqualFold(args[0], []byte("DISKV.EXEC")) {
		return nil
	}
	_, writes, marked := strings.Cut(string(args[1]), markWord)
	if !marked {
		return nil
	}
	return slices.Sorted(strings.SplitSeq(writes, ","))
}

// draftOf returns the name under which a large value grows. A repeated undo finds and replaces the draft.
func draftOf(e *entry) string {
	sum := sha256.Sum256([]byte(e.key))
	return fmt.Sprintf("%s{%d}:draft:%x", kv.ImportPrefix, shardTags()[e.shard], sum[:16])
}

// isDraft reports whether a key of a marked transaction is a draft.
func isDraft(key []byte) bool {
	return bytes.HasPrefix(key, []byte(kv.ImportPrefix)) && bytes.Contains(key, []byte("}:draft:"))
}
