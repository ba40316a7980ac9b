package deletions

import (
	"time"

	"diskv/internal/clienttag"
)

// maxConnections bounds the known connections of a program.
const maxConnections = 256

// newcomers keeps the workers on a host from paying for a shell loop there, which has a new connection for each DEL. Only
// the credit of connections that have written once pays for the first write of a connection. So a worker that is a shell loop
// still pays for itself.
type newcomers struct {
	earned map[string]int64 // by each known connection, if it has written once
	credit int64
	paid   series
}

// series is the last paid first writes that have followed each other without a pause.
type series struct {
	first            Position
	begunAt, endedAt time.Duration
	keys             int64
}

// meet counts a write that has taken some elements, and reports whether it is the first of its connection.
func (n *newcomers) meet(client clienttag.Tag, taken int64) (first bool) {
	if earned, known := n.earned[string(client)]; known {
		if earned > 0 {
			n.credit = max(n.credit-earned, 0)
			n.earned[string(client)] = 0
		}
		return false
	}
	if n.earned == nil || len(n.earned) >= maxConnections {
		n.earned = make(map[string]int64)
	}
	n.earned[string(client)] = taken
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
