package replica

import (
	"time"

	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// leaderReads holds the reads that wait until a majority has confirmed the leadership. Without that round, a
// deposed leader would answer from a state that lacks its successor's writes. All reads of one turn share
// a round. The requests of followers take rounds, too.
type leaderReads struct {
	next   []query            // gather for the next round
	rounds map[uint64][]query // wait for the round with that id
	lastID uint64
	spare  [][]query // memory for next

	requests  map[uint64]readIndexRequest // wait for the round with that id
	confirmed []readIndexRequest
}

// readIndexRequest is a follower's request at the leader. As a token it belongs to a mark in the log.
type readIndexRequest struct {
	paxos.ReadRequest
	from  paxos.ReplicaID
	index paxos.Slot
}

// spareLists is the number of lists of queries that are kept for reuse.
const spareLists = 8

func (l *leaderReads) add(q query) { l.next = append(l.next, q) }

// confirmGathered returns the id of a new round for all queries that have gathered, if there are any.
func (l *leaderReads) confirmGathered() (id uint64, ok bool) {
	if len(l.next) == 0 {
		return 0, false
	}
	l.lastID++
	l.rounds[l.lastID] = l.next
	l.next = nil
	if last := len(l.spare) - 1; last >= 0 {
		l.next, l.spare[last] = l.spare[last], nil
		l.spare = l.spare[:last]
	}
	return l.lastID, true
}

// confirmRequest returns the id of a new round for a follower's request.
func (l *leaderReads) confirmRequest(q readIndexRequest) (id uint64) {
	l.lastID++
	l.requests[l.lastID] = q
	return l.lastID
}

// hasWork reports whether queries wait for the start of a round, or the index of a confirmed request is applied.
func (l *leaderReads) hasWork(applied paxos.Slot) bool {
	return len(l.next) > 0 || len(l.confirmed) > 0 && l.confirmed[0].index <= applied
}

// oldest returns the lowest id of a round with queries, or zero.
func (l *leaderReads) oldest() uint64 {
	var low uint64
	for id := range l.rounds {
		if low == 0 || id < low {
			low = id
		}
	}
	return low
}

// endRound takes the outcome of a round, with the leader's present log time and commit index.
func (rs *reads) endRound(st paxos.ReadState, now int64, commit paxos.Slot) {
	l := &rs.leader
	if q, ok := l.requests[st.ID]; ok {
		delete(l.requests, st.ID)
		q.index = commit
		if st.OK {
			l.confirmed = append(l.confirmed, q)
		}
		return
	}
	queries := l.rounds[st.ID]
	delete(l.rounds, st.ID)
	if !st.OK {
		rs.refuse(queries)
		return
	}
	for i := range queries {
		queries[i].at, queries[i].after = now, commit
		queries[i].early = rs.cold.overtaking
	}
	rs.ready.add(queries...)
	if len(l.spare) < spareLists {
		l.spare = append(l.spare, reuse.Emptied(queries))
	}
}

// expire refuses the queries that arrived before limit, and wait for a round, a time entry or the disk. A later
// confirmation then finds nothing to do.
func (rs *reads) expire(limit time.Duration) {
	keep := func(qs []query) []query {
		n := 0
		for n < len(qs) && qs[n].since < limit {
			n++
		}
		rs.refuse(qs[:n])
		return qs[n:]
	}
	l := &rs.leader
	for id := l.oldest(); id <= l.lastID && id != 0; id++ {
		queries, ok := l.rounds[id]
		if !ok {
			continue
		}
		queries = keep(queries)
		if len(queries) == 0 {
			delete(l.rounds, id)
			continue
		}
		l.rounds[id] = queries
		break // the other queries are younger
	}
	rs.timeEntry.held = keep(rs.timeEntry.held)
	rs.refuse(rs.cold.takeOlder(limit))
}
