package kv

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// groupEnv is what DISKV.WATCH needs of [command.Call.Env].
type groupEnv interface{ Group() shard.GroupID }

func (e storeEnv) Group() shard.GroupID { return e.shards.Group() }

// watch implements DISKV.WATCH key ... and returns a token of the present
// state. It is only a query: a token from the middle of a slot would miss
// changes by the rest of the slot.
func watch(c *command.Call) {
	for _, key := range c.Args[1:] {
		if !c.Spend(c.Budget.Find(key)) {
			return
		}
		it, _ := c.DB.Get(c.ShardOf(key), key)
		c.Exists(it) // a key or field that has just expired leaves before the watch begins
	}
	c.Out = resp.AppendBulkString(c.Out, request.Token{Group: c.Env.(groupEnv).Group(), Slot: c.Space.Slot, DB: c.DB.Number}.String())
}

// checkConditions implements DISKV.IF condition ... It replies whether all of them hold.
func checkConditions(c *command.Call) {
	if !command.AreConditions(c.Args[1:]) {
		c.Fail("ERR invalid check condition syntax")
		return
	}
	if c.Checking() {
		return
	}
	all := true
	for rest := c.Args[1:]; all && len(rest) > 0 && c.Spend(work.Arg); {
		var condition [][]byte
		condition, rest = command.CutCondition(rest)
		all = holds(c, condition)
	}
	c.Yes(all)
}

// holds looks up the key of a condition, and applies that.
func holds(c *command.Call, condition [][]byte) bool {
	word, key := condition[0], condition[1]
	if len(condition) == 2 {
		_, found := c.Peek(key)
		return found == command.Is(word, "XX")
	}
	it, found := c.GetString(key)
	equal := found && c.Equals(it, condition[2])
	return equal == command.Is(word, "IFEQ")
}

// tombstoneWork is the price of reading a tombstone. It belongs to the log format.
const tombstoneWork = 16

// unchanged reports whether no watched key has changed. For an absent key it may return false
// without a change: after a flush of a large database, or if the tombstones do not reach back to its watch.
func (s *Store) unchanged(c *command.Call, watched []request.WatchedKey) bool {
	var suspects map[keyspace.Fingerprint]uint64
	for i := range watched {
		w := &watched[i]
		if !c.Spend(work.Key) || w.Since.Group != s.shards.Group() || w.Since.Slot > s.space.Slot {
			return false
		}
		db, id := &s.space.DBs[w.Since.DB], c.ShardOf(w.Key)
		switch it, ok := db.Get(id, w.Key); {
		case ok:
			if !c.Alive(it.Due()) || db.LastChange(it) > w.Since.Slot { // it may have expired shortly before the watch
				return false
			}
		case db.Removed[id] <= w.Since.Slot:
		case !s.has(release.Tombstones):
			return false
		default:
			if suspects == nil {
				suspects = make(map[keyspace.Fingerprint]uint64)
			}
			for _, f := range db.Fingerprints(id, w.Key) {
				if since, known := suspects[f]; !known || w.Since.Slot < since {
					suspects[f] = w.Since.Slot
				}
			}
		}
	}
	if suspects == nil {
		return true
	}
	proven, read := s.space.Tombstones.Clear(suspects)
	return c.Spend(tombstoneWork*read) && proven
}

// Watched is a watched key of a transaction.
type Watched = request.Watched

// TransactionArgs returns the arguments of DISKV.EXEC for a transaction. Clients route by the key.
func TransactionArgs(key []byte, watched []Watched, commands [][][]byte) [][]byte {
	return request.TransactionArgs(key, watched, commands)
}

// ReadTransaction is the inverse of [TransactionArgs]. ok is false if the arguments are no valid transaction.
func ReadTransaction(args [][]byte) (watched []Watched, parts [][][]byte, ok bool) {
	return request.ReadTransaction(commands, args)
}

var transactionSpec, _ = commands.Lookup([]byte("diskv.exec"))

// The table cannot name the function for the keys, which searches the table.
func init() {
	command.MarkTransaction(transactionSpec, func(args [][]byte) [][]byte { return request.TransactionKeys(commands, args) })
}
