package node

import (
	"time"

	"diskv/datadir"
	"diskv/replica"
	"diskv/wal"
)

// pendingSync is a batch of records whose sync has not finished.
type pendingSync struct {
	index uint64 // of its last record in the log
	sync  uint64 // the replica's number for it
	slots slotRange
	bytes int
	begun time.Duration // uptime at the start of its round
}

// maxAppend is the maximum number of bytes that one call of Append passes to the log. A
// single larger record is allowed.
const maxAppend = wal.MaxBatch / 4

// appendRecords queues records for the log and returns the index of the last, and their size.
func (n *Node) appendRecords(records []replica.Record) (last uint64, bytes int) {
	recs := make([]wal.Record, 0, len(records))
	size := 0
	for _, rec := range records {
		size += len(rec.Head) + len(rec.Payload)
		if size > maxAppend && len(recs) > 0 {
			last = n.log.Append(recs)
			recs, size = recs[:0], len(rec.Head)+len(rec.Payload)
		}
		recs, bytes = append(recs, datadir.ToLog(rec)), bytes+len(rec.Head)+len(rec.Payload)
	}
	if len(recs) > 0 {
		last = n.log.Append(recs)
	}
	n.appended.Store(last)
	return last, bytes
}

// onDurable runs on the log's writer. The writer runs the round only if no further records wait for it.
func (n *Node) onDurable(index uint64) {
	n.sendVotes(func(h *heldBack) bool { return h.index <= index })
	in := func(r *replica.Replica) { n.logDurable(r, index) }
	if index < n.appended.Load() {
		n.Post(in)
	} else {
		n.Run(in)
	}
}

// logDurable tells the replica that its records up to a log index are durable. It first
// sends the votes that the loop has held back only after their sync, because LogDurable may apply many commands.
func (n *Node) logDurable(r *replica.Replica, index uint64) {
	done := 0
	for done < len(n.syncs) && n.syncs[done].index <= index {
		n.stopwatch.noteDurable(n.syncs[done].slots)
		done++
	}
	if done == 0 {
		return
	}
	sync := n.syncs[done-1].sync
	n.syncs = n.syncs[done:]
	n.sendVotes(func(h *heldBack) bool { return h.sync <= sync })
	r.LogDurable(sync)
}
