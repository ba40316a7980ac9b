package deletions

import "time"

// maxConnections bounds the known connections of a program.
const maxConnections = 256

// newcomers keeps the workers on a host from paying for a shell loop there, which has a new connection for each DEL. Only
// the credit of connections that have written once pays for the first write of a connection. So a worker that is a shell loop
// still pays for itself.
type newcomers struct {
	known  map[string]connection
	credit int64
	paid   series
}

// connection is what the first write of a connection has told.
type connection struct {
	earned int64 // 0 from its second write on
	slot   uint64
	// stranger means that it only deletes, and has come when the credit of its program had piled up. Workers that never
	// spend theirs have no connection for deletions.
	stranger bool
}

// series is the last paid first writes that have followed each other without a pause.
type series struct {
	first            Position
	begunAt, endedAt time.Duration
	keys             int64
}

// meet counts a write that has taken some elements, in a program with some credit. It reports whether the write is a newcomer's:
// the first of its connection, one of the first pipeline of a deleter, or a stranger's.
func (n *newcomers) meet(write *Write, taken, credit int64) (newcomer bool) {
	client := write.Client
	if c, known := n.known[string(client)]; known {
		if c.earned > 0 {
			n.credit = max(n.credit-c.earned, 0)
			c.earned = 0
			n.known[string(client)] = c
		}
		return client.IsDeleter() && (c.stranger || c.slot == write.Slot)
	}
	if n.known == nil || len(n.known) >= maxConnections {
		n.known = make(map[string]connection)
	}
	n.known[string(client)] = connection{earned: taken, slot: write.Slot, stranger: credit >= maxCredit/2}
	n.credit = min(n.credit+taken, maxCredit)
	return true
}

// pay spends credit on the first write of a connection. It returns false if there is none.
func (n *newcomers) pay(write *Write, keys int64) (paid bool) {
	if n.credit == 0 {
		return false
	}
	n.credit--
	if n.paid.keys == 0 || write.Time-n.paid.endedAt > pause {
		n.paid = series{first: write.Position, begunAt: write.Time}
	}
	n.paid.endedAt = write.Time
	n.paid.keys += keys
	return true
}

// prepend moves the start of a new run back over a short series. The first jobs of a worker's threads have paid for that.
func (n *newcomers) prepend(r *run, next *Write) {
	if n.paid.keys > 0 && n.paid.first != next.Position && r.begunAt-n.paid.begunAt <= pause {
		r.writes = writes{first: n.paid.first, manyConnections: true, deleted: n.paid.keys}
		r.keys += n.paid.keys
		if next.Client.IsDeleter() {
			r.deleters = r.writes
		}
	}
	n.paid = series{}
}
