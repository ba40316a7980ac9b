package deletions

import (
	"bytes"

	"diskv/internal/state/clienttag"
)

const (
	// keysPerJob is the most keys that one taken element pays for.
	keysPerJob = 8
	// keysPerBatch is the most keys that a worker deletes with one write which takes nothing.
	keysPerBatch = 1000
	maxCredit    = keysPerBatch
	// maxConnections bounds the known connections of a program.
	maxConnections = 256
)

// credit has the jobs that a program has taken, and whose keys it may still delete.
//
// The workers on a host must not pay for a mistake there. So only the credit of connections that have written once pays for a
// newcomer, such as each DEL of a shell loop. A worker that is a shell loop then still pays for itself.
type credit struct {
	jobs      int64
	newcomers int64 // the part that connections have earned with their only write
	known     map[string]connection

	// regular is the last known connection about which a further write tells nothing. It spares a pipeline of pops its look-ups.
	regular    clienttag.Tag
	hasRegular bool
}

// connection is what the first write of a connection has told.
type connection struct {
	earned int64 // 0 from its second write on
	slot   uint64
	// stranger means that it takes no jobs, and has come when the credit had piled up. Workers that never spend theirs have
	// no connection for deletions.
	stranger bool
}

// meet counts a write that has taken some elements. It returns whether the write is a newcomer's: the first of its connection,
// one of the first pipeline of a deleter, or a stranger's.
func (c *credit) meet(write *Write, taken int64) (newcomer bool) {
	client := write.Client
	if conn, known := c.known[string(client)]; known {
		if conn.earned > 0 || conn.stranger && taken > 0 {
			c.newcomers = max(c.newcomers-conn.earned, 0)
			c.known[string(client)] = connection{slot: conn.slot}
		} else if !conn.stranger {
			c.regular = append(c.regular[:0], client...)
			c.hasRegular = true
		}
		return conn.stranger || client.IsDeleter() && conn.slot == write.Slot
	}
	if c.known == nil || len(c.known) >= maxConnections {
		c.known = make(map[string]connection)
		c.hasRegular = false
	}
	c.known[string(client)] = connection{earned: taken, slot: write.Slot, stranger: taken == 0 && c.jobs >= maxCredit/2}
	c.newcomers = min(c.newcomers+taken, maxCredit)
	return true
}

// earn adds the credit of a write that has deleted no keys.
func (c *credit) earn(write *Write, taken int64) {
	if !c.hasRegular || !bytes.Equal(write.Client, c.regular) {
		c.meet(write, taken)
	}
	c.jobs = min(c.jobs+taken, maxCredit)
}

// pay adds the credit of a write that has deleted keys, and spends credit on them. It returns false if there is too little.
func (c *credit) pay(write *Write, e *Effect) (paid bool) {
	if e.clearsQueue() {
		return false
	}
	if newcomer := c.meet(write, e.Taken); newcomer && e.Taken == 0 {
		if c.newcomers == 0 {
			return false
		}
		c.newcomers--
	}
	c.jobs += e.Taken
	price := e.deleted()
	paid = price <= keysPerJob*c.jobs && price <= max(keysPerJob*e.Taken, keysPerBatch)
	if price <= keysPerJob {
		price = 1
	}
	c.jobs = min(max(c.jobs-price, 0), maxCredit)
	return paid
}
