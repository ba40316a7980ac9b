package session

import "sync/atomic"

// Queues is the memory of the open transactions of a member. Each has a limit of its own, but many clients that never send
// EXEC would together end the member. So a transaction may grow only while the others leave memory. Any goroutine may use it.
type Queues struct {
	// Limit returns the bytes for all transactions beside the one that grows. nil means no limit. Set it before the first session.
	Limit func() int64
	// Most returns the bytes for all of them. Set it with Limit.
	Most func() int64
	// MostWatched returns the bytes for their watched keys, which may stay for as long as their connections. Set it with Limit.
	MostWatched func() int64

	bytes   atomic.Int64
	watched atomic.Int64 // the part of bytes for watched keys
}

// smallTransaction is the memory in bytes up to which a transaction counts as a part of its connection.
const smallTransaction = 16 << 10

const (
	errQueuesFull  = "OOM the open transactions of other clients have filled their memory: send smaller ones, or raise --max-memory"
	errNoMemory    = "OOM the transaction does not fit into the memory that the data leaves free: send smaller ones, or raise --max-memory"
	errWatchesFull = "OOM the watched keys of all clients have filled their memory: watch fewer keys, or raise --max-memory"
)

// Bytes returns the memory of the transactions that are not small.
func (q *Queues) Bytes() int64 { return q.bytes.Load() }

// grow counts a transaction with a new size, unless it refuses that.
func (q *Queues) grow(tx *Transaction, size int) (refusal string) {
	if size <= smallTransaction {
		return ""
	}
	if q.Limit != nil && q.Bytes()-tx.counted > q.Limit() {
		return errQueuesFull
	}
	if q.Most != nil && q.Bytes()-tx.counted+int64(size) > q.Most() {
		return errNoMemory
	}
	q.bytes.Add(int64(size) - tx.counted)
	tx.counted = int64(size)
	return ""
}

// watch is grow for a transaction that consists of watched keys.
func (q *Queues) watch(tx *Transaction, size int) (refusal string) {
	if size <= smallTransaction {
		return ""
	}
	growth := int64(size) - tx.countedWatches
	if q.MostWatched != nil && q.watched.Load()+growth > q.MostWatched() {
		return errWatchesFull
	}
	if refusal := q.grow(tx, size); refusal != "" {
		return refusal
	}
	q.watched.Add(growth)
	tx.countedWatches = int64(size)
	return ""
}

// release ends the count of a transaction.
func (q *Queues) release(tx *Transaction) {
	q.bytes.Add(-tx.counted)
	tx.counted = 0
	q.watched.Add(-tx.countedWatches)
	tx.countedWatches = 0
}
