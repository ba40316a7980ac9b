package oncall

import (
	"slices"
	"time"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
)

const (
	// growthSpan is the time over which the growth of a queue is measured.
	growthSpan = 30 * time.Second
	// shortestSpan keeps the jitter of two close samples out of that growth.
	shortestSpan = 500 * time.Millisecond
	// queueMemory is the time for which a queue stays in the table after a scan has last found it, so that a drained one shows 0.
	queueMemory = 5 * time.Minute
	mostQueues  = 6 * census.LongestQueues
)

// queues follows the lengths of the queues that scans have found. The newest ones come first.
type queues []*queue

type queue struct {
	id      census.ID
	foundAt time.Time
	last    census.Key // without a name; an emptied queue keeps its type
	samples []sample   // the oldest first; none while its length is unknown
}

type sample struct {
	at      time.Time
	backlog int64
}

// follow takes the queues of a new scan.
func (all *queues) follow(found []census.ID, now time.Time) {
	var next queues
	for _, id := range found {
		q := &queue{id: id}
		if i := slices.IndexFunc(*all, func(q *queue) bool { return q.id == id }); i >= 0 {
			q = (*all)[i]
		}
		q.foundAt = now
		next = append(next, q)
	}
	for _, q := range *all {
		if len(next) < mostQueues && now.Sub(q.foundAt) < queueMemory && !slices.Contains(next, q) {
			next = append(next, q)
		}
	}
	*all = next
}

// take notes the present state of the queue's key.
func (q *queue) take(k census.Key, now time.Time) {
	if !k.Queue {
		k = census.Key{Type: q.last.Type, Counted: true}
	}
	k.Recall(&q.last)
	k.Name = nil
	q.last = k
	if !k.Counted {
		q.samples = nil
		return
	}
	if n := len(q.samples); n > 1 && q.samples[n-1].at.Sub(q.samples[n-2].at) < shortestSpan {
		q.samples = q.samples[:n-1] // readers may ask at any rate
	}
	q.samples = append(q.samples, sample{now, k.Backlog})
	for now.Sub(q.samples[0].at) > growthSpan {
		q.samples = q.samples[1:]
	}
}

func (q *queue) row() top.Queue {
	row := top.Queue{DB: q.id.DB, Name: top.Text(q.id.Name), Type: q.last.Type, Bytes: q.last.Bytes(), Disk: q.last.Disk}
	if len(q.samples) == 0 {
		return row
	}
	first, last := q.samples[0], q.samples[len(q.samples)-1]
	row.Length = &last.backlog
	span := last.at.Sub(first.at)
	if span < shortestSpan {
		return row
	}
	growth := float64(last.backlog-first.backlog) / span.Seconds()
	row.Growth = &growth
	if growth < 0 {
		row.EmptyIn = new(float64(last.backlog) / -growth)
	}
	return row
}

func (all *queues) rows() []top.Queue {
	rows := []top.Queue{}
	for _, q := range *all {
		if q.last.Type != "" { // otherwise it was gone before its first sample
			rows = append(rows, q.row())
		}
	}
	return rows
}

// longest returns the largest backlog of each type.
func (all *queues) longest() map[string]int64 {
	byType := map[string]int64{"list": 0, "zset": 0, "stream": 0}
	for _, q := range *all {
		if q.last.Queue {
			byType[q.last.Type] = max(byType[q.last.Type], q.last.Backlog)
		}
	}
	return byType
}

// onDisk returns the bytes on disk for each type.
func (all *queues) onDisk() map[string]int64 {
	byType := map[string]int64{"list": 0, "zset": 0, "stream": 0}
	for _, q := range *all {
		if q.last.Queue {
			byType[q.last.Type] += q.last.Disk
		}
	}
	return byType
}
