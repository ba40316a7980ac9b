package generic

import (
	"math"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// parseInt32 parses an argument that Redis reads into an int.
func parseInt32(arg []byte) (n int, refusal string) {
	switch n, ok := resp.ParseInt(arg); {
	case !ok:
		return 0, command.ErrNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, command.ErrNotInt32
	default:
		return int(n), ""
	}
}

// ParseDatabase parses the argument of SELECT for a group with count databases. The
// refusal is empty for a valid one.
func ParseDatabase(arg []byte, count int, sharded bool) (number uint8, refusal string) {
	n, refusal := parseInt32(arg)
	switch {
	case n != 0 && sharded:
		return 0, command.ErrSelectSharded
	case n < 0 || n >= count:
		return 0, command.ErrDBIndex
	}
	return uint8(n), refusal
}

// parseDatabaseAt returns the database that argument i names, or nil during a check. If there is
// none, it fails the call and returns nil. inCluster is the error of a sharded group.
func parseDatabaseAt(c *command.Call, i int, inCluster string) *keyspace.Database {
	if c.Checking() {
		return nil // the errors and their order depend on the group
	}
	n, refusal := ParseDatabase(c.Args[i], c.Databases, c.Env.Sharded())
	switch refusal {
	case "":
		if n != 0 {
			c.Env.CountClusterRefusal(c, command.OtherDatabase, c.Args[i])
		}
		return &c.DBs[n]
	case command.ErrSelectSharded:
		refusal = inCluster
	}
	c.Fail(refusal)
	return nil
}

// selectDatabase implements SELECT index for the rest of a transaction or script.
func selectDatabase(c *command.Call) {
	if db := parseDatabaseAt(c, 1, command.ErrSelectSharded); db != nil {
		c.Use(db)
		c.OK()
	}
}

// move implements MOVE key db [REPLACE]. The key keeps its time to live.
func move(c *command.Call) {
	replace := len(c.Args) == 4 && command.Is(c.Args[3], "REPLACE")
	if len(c.Args) > 3 && !replace {
		c.Fail(command.ErrSyntax)
		return
	}
	if !plain(c, "MOVE") {
		return
	}
	to := parseDatabaseAt(c, 2, command.ErrSelectSharded)
	if to == nil {
		return
	}
	if to == c.DB {
		c.Fail(command.ErrSameKey)
		return
	}
	defer c.Space.NetLosses(c.Space.Journal.Len())
	key := c.Args[1]
	moved := copyTo(c, key, to, key, replace)
	if moved {
		c.Remove(key)
		c.Notify(command.GenericEvents, "move_from", key)
		c.NotifyIn(to, command.GenericEvents, "move_to", key)
	}
	c.Yes(moved)
}

// asPlainMove deletes the key at the target in place of REPLACE, which only Valkey 9.2 has.
var asPlainMove command.Echo = func(c *command.Call, key []byte) [][]byte {
	if len(c.Args) > 3 {
		target, _ := ParseDatabase(c.Args[2], c.Databases, false)
		c.EchoDeletion(target, key)
	}
	return c.Args[:3]
}

// swapDatabases implements SWAPDB index1 index2.
func swapDatabases(c *command.Call) {
	if !plain(c, "SWAPDB") {
		return
	}
	var n [2]int
	for i, which := range []string{"first", "second"} {
		var refusal string
		n[i], refusal = parseInt32(c.Args[1+i])
		if refusal != "" {
			c.Fail("ERR invalid " + which + " DB index")
			return
		}
	}
	if min(n[0], n[1]) < 0 || max(n[0], n[1]) >= c.Databases {
		c.Fail(command.ErrDBIndex)
		return
	}
	c.Env.CountClusterRefusal(c, command.OtherDatabase, c.Args[1])
	if a, b := &c.DBs[n[0]], &c.DBs[n[1]]; a != b && c.Spend(vacateWork(c, a)+vacateWork(c, b)) {
		for f := range c.Followers {
			f.Swapping(a.Number, b.Number)
		}
		c.Space.Swap(a, b)
		c.Budget.ForgetKeys()
	}
	c.OK()
}

// plain reports whether the group is a plain one. If not, it fails the call.
func plain(c *command.Call, command string) bool {
	if c.Env.Sharded() {
		c.Fail("ERR " + command + " is not allowed in cluster mode")
	}
	return !c.Env.Sharded()
}
