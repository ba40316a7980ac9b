// Package allkeys executes a command on all keys, such as KEYS, for a whole cluster.
//
// It is not enough to ask each group once. A shard may move from a group that has not been asked to one
// that has, and for a moment no group serves it. So this package goes by shards. It sends the command to
// whoever serves the first shard that is still open, in one transaction with DISKV.SERVED. That reply names
// the shards which the command has covered. The transaction is routed by a key in the open shard, so it
// follows migrations and failovers like any other, and a write runs once.
package allkeys

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// Cluster is the way to all groups.
type Cluster struct {
	// Execute returns the final reply to a command with a key.
	Execute func(args [][]byte) resp.Value
	// MaxReply bounds the memory for the reply to KEYS, in bytes.
	MaxReply int64
}

// combiners has the implementation of each command for which [kv.Prepared.OnAllKeys] holds, except those of search.
var combiners = map[string]func(Cluster, [][]byte) resp.Value{
	"dbsize": Cluster.count, "flushall": Cluster.flush, "flushdb": Cluster.flush,
	"keys": Cluster.keys, "randomkey": Cluster.randomKey, "scan": Cluster.scan,
}

// OnShard reports whether a request to the store is CLUSTER COUNTKEYSINSLOT or GETKEYSINSLOT. The slot map may show that shard at any group.
func OnShard(spec *kv.Spec) bool { return spec.Name == "cluster" }

// Run returns the reply to a valid command on all keys. It covers every shard, or is an error.
func (c Cluster) Run(spec *kv.Spec, args [][]byte) resp.Value {
	if OnShard(spec) {
		return c.inShard(args)
	}
	if combine := combiners[spec.Name]; combine != nil {
		return combine(c, args)
	}
	return failure("ERR search is not supported in a sharded cluster, because an index would see only the keys of one group: keep indexed keys in a plain group")
}

// shards is a set in the form of DISKV.SERVED.
type shards [shard.Count / 8]byte

func (s *shards) has(id shard.ID) bool { return s[id/8]&(0x80>>(id%8)) != 0 }

// add adds another set, and reports whether both had a shard in common.
func (s *shards) add(other *shards) (overlap bool) {
	for i, bits := range other {
		overlap = overlap || s[i]&bits != 0
		s[i] |= bits
	}
	return overlap
}

// firstMissing returns the first shard from some shard on that the set lacks, or shard.Count.
func (s *shards) firstMissing(from shard.ID) shard.ID {
	for from < shard.Count && s.has(from) {
		from++
	}
	return from
}

// routingKeys has a number for each shard whose digits are a key in it.
var routingKeys = sync.OnceValue(func() *[shard.Count]int32 {
	keys := new([shard.Count]int32)
	for n, left := int32(1), shard.Count; left > 0; n++ {
		if id := shard.Of(strconv.AppendInt(make([]byte, 0, 8), int64(n), 10)); keys[id] == 0 {
			keys[id], left = n, left-1
		}
	}
	return keys
})

var askServed = [][]byte{[]byte("DISKV.SERVED")}

func failure(format string, args ...any) resp.Value {
	return resp.Value{Kind: resp.KindError, Str: fmt.Appendf(nil, format, args...)}
}

// at executes a command at the group that serves a shard. served is nil if the reply is an error.
func (c Cluster) at(id shard.ID, args [][]byte) (reply resp.Value, served *shards) {
	reply, served = withServed(c.Execute, strconv.AppendInt(nil, int64(routingKeys()[id]), 10), args)
	if served != nil && !served.has(id) {
		return failure("ERR the group of shard %d has sent a malformed reply", id), nil
	}
	return reply, served
}

// withServed executes a command at the group of a key, and also returns the shards that it has covered. served is nil if the
// reply is an error. Without a key, it is the own group.
func withServed(execute func([][]byte) resp.Value, key []byte, args [][]byte) (reply resp.Value, served *shards) {
	v := execute(kv.TransactionArgs(key, nil, [][][]byte{askServed, args}))
	for _, part := range append(v.Elems, v) {
		if part.Err() != nil {
			return part, nil
		}
	}
	if len(v.Elems) != 2 || len(v.Elems[0].Str) != len(shards{}) {
		return failure("ERR a group has sent a malformed reply to %s", askServed[0]), nil
	}
	return v.Elems[1], (*shards)(v.Elems[0].Str)
}

// cover executes a command until it has covered every shard, or visit returns false. It begins at a shard.
// visit gets each reply with its shards and those of the earlier replies. The result is zero, or an error.
func (c Cluster) cover(first shard.ID, args [][]byte, visit func(reply resp.Value, served, before *shards) bool) resp.Value {
	var covered shards
	for id := first; id < shard.Count; id = covered.firstMissing(0) {
		reply, served := c.at(id, args)
		if served == nil {
			return reply
		}
		if !visit(reply, served, &covered) {
			break
		}
		covered.add(served)
	}
	return resp.Value{}
}

// maxCounts bounds the attempts of DBSIZE.
const maxCounts = 16

// count implements DBSIZE. It begins again if a shard has moved to a later group, which would count its keys twice.
func (c Cluster) count(args [][]byte) resp.Value {
	for range maxCounts {
		sum, twice := resp.Value{Kind: resp.KindInt}, false
		failed := c.cover(0, args, func(reply resp.Value, served, before *shards) bool {
			sum.Int, twice = sum.Int+reply.Int, before.add(served)
			return !twice
		})
		if failed.Err() != nil {
			return failed
		}
		if !twice {
			return sum
		}
	}
	return failure("TRYAGAIN shards have moved during each attempt to count their keys")
}

// valueBytes is the memory of a key in a parsed reply, beside its name.
const valueBytes = 128

func (c Cluster) keys(args [][]byte) resp.Value {
	all, bytes := resp.Value{Kind: resp.KindArray}, int64(0)
	failed := c.cover(0, args, func(reply resp.Value, _, before *shards) bool {
		for _, key := range reply.Elems {
			if !before.has(shard.Of(key.Str)) {
				all.Elems, bytes = append(all.Elems, key), bytes+int64(valueBytes+len(key.Str))
			}
		}
		return bytes <= c.MaxReply
	})
	switch {
	case failed.Err() != nil:
		return failed
	case bytes > c.MaxReply:
		return failure("ERR the keys of all groups need more than %d bytes at this member: use SCAN", c.MaxReply)
	}
	return all
}

// randomKey implements RANDOMKEY. It begins at a random shard, so the chance of a group is its share of the shards.
func (c Cluster) randomKey(args [][]byte) (key resp.Value) {
	failed := c.cover(rand.N[shard.ID](shard.Count), args, func(reply resp.Value, _, _ *shards) bool {
		key = reply
		return key.IsNull()
	})
	if failed.Err() != nil {
		return failed
	}
	return key
}

// inShard implements the commands for which [OnShard] holds.
func (c Cluster) inShard(args [][]byte) resp.Value {
	id, ok := resp.ParseInt(args[2])
	if !ok || id < 0 || id >= shard.Count {
		id = 0 // any group has the error
	}
	reply, _ := c.at(shard.ID(id), args)
	return reply
}

// flush implements FLUSHALL and FLUSHDB. A read comes first, so that no key goes while a group is known to be down.
func (c Cluster) flush(args [][]byte) (ok resp.Value) {
	if failed := c.cover(0, askServed, func(resp.Value, *shards, *shards) bool { return true }); failed.Err() != nil {
		return failed
	}
	failed := c.cover(0, args, func(reply resp.Value, _, _ *shards) bool {
		ok = reply
		return true
	})
	switch {
	case failed.Err() == nil:
		return ok
	case ok.Kind == 0:
		return failed
	}
	return failure("UNKNOWNRESULT some groups are empty now, and others may not be: repeat the command; %s", failed.Str)
}

// scan implements SCAN. A cursor names a shard, and means the same in every group. A group passes over the
// shards of others, so the page ends before the first of them.
func (c Cluster) scan(args [][]byte) resp.Value {
	from := shardOfCursor(args[1])
	page, served := c.at(from, args)
	if served == nil {
		return page
	}
	if len(page.Elems) != 2 {
		return failure("ERR the group of shard %d has sent a malformed page", from)
	}
	next, keys, end := &page.Elems[0], &page.Elems[1], served.firstMissing(from)
	if string(next.Str) == "0" || shardOfCursor(next.Str) >= end {
		next.Str = strconv.AppendUint(nil, uint64(end%shard.Count), 10)
		keys.Elems = slices.DeleteFunc(keys.Elems, func(key resp.Value) bool { return shard.Of(key.Str) >= end })
	}
	return page
}

func shardOfCursor(text []byte) shard.ID {
	cursor, _ := strconv.ParseUint(string(text), 10, 64)
	return shard.ID(cursor % shard.Count)
}
