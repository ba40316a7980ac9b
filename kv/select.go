package kv

import (
	"math"

	"diskv/internal/resp"
)

// parseInt32 parses an argument that Redis reads into an int.
func parseInt32(arg []byte) (n int, refusal string) {
	switch n, ok := resp.ParseInt(arg); {
	case !ok:
		return 0, errNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, errNotInt32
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
		return 0, errSelectSharded
	case n < 0 || n >= count:
		return 0, errDBIndex
	}
	return uint8(n), refusal
}

// database returns the database that argument i names, or nil during a check. If there is
// none, it fails the call and returns nil. inCluster is the error of a sharded group.
func (c *call) database(i int, inCluster string) *database {
	if c.checking() {
		return nil // the errors and their order depend on the group
	}
	n, refusal := ParseDatabase(c.args[i], c.databases, c.s.group != 0)
	switch refusal {
	case "":
		return &c.s.dbs[n]
	case errSelectSharded:
		refusal = inCluster
	}
	c.fail(refusal)
	return nil
}

// use makes the call continue in a database.
func (c *call) use(db *database) {
	if c.db != db {
		c.db = db
		c.budget.forgetKeys()
	}
}

// selectDatabase implements SELECT index for the rest of a transaction or script.
func selectDatabase(c *call) {
	if db := c.database(1, errSelectSharded); db != nil {
		c.use(db)
		c.ok()
	}
}

// move implements MOVE key db. The key keeps its time to live.
func move(c *call) {
	if c.checking() || !c.plain("MOVE") {
		return
	}
	to := c.database(2, errSelectSharded)
	if to == nil {
		return
	}
	if to == c.db {
		c.fail(errSameKey)
		return
	}
	defer c.s.netLosses(len(c.s.journal))
	key := c.args[1]
	moved := c.copyTo(key, to, key, false)
	if moved {
		c.remove(key)
		c.notify(genericEvents, "move_from", key)
		c.notifyIn(to, genericEvents, "move_to", key)
	}
	c.yes(moved)
}

// swapDatabases implements SWAPDB index1 index2.
func swapDatabases(c *call) {
	if c.checking() || !c.plain("SWAPDB") {
		return
	}
	var n [2]int
	for i, which := range []string{"first", "second"} {
		var refusal string
		if n[i], refusal = parseInt32(c.args[1+i]); refusal != "" {
			c.fail("ERR invalid " + which + " DB index")
			return
		}
	}
	if min(n[0], n[1]) < 0 || max(n[0], n[1]) >= c.databases {
		c.fail(errDBIndex)
		return
	}
	if a, b := &c.s.dbs[n[0]], &c.s.dbs[n[1]]; a != b && c.spend(2*workVacate) {
		first, _ := c.s.vacate(a)
		second, _ := c.s.vacate(b)
		a.content, b.content = second, first
		a.swapped, b.swapped = c.s.slot, c.s.slot
		c.budget.forgetKeys()
	}
	c.ok()
}

// plain reports whether the group is a plain one. If not, it fails the call.
func (c *call) plain(command string) bool {
	if c.s.group != 0 {
		c.fail("ERR " + command + " is not allowed in cluster mode")
	}
	return c.s.group == 0
}
