package replica

import (
	"math/rand/v2"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// followerReads holds the reads of a follower that wait for a read index, or for its slot. The follower asks
// the leader for an index after the read has arrived, applies the log up to that index, and queries its
// own state. An index from an earlier request could lack a write that the client has seen since.
type followerReads struct {
	waiting []query // for an index
	indexed []query // for the slot after
	ballot  paxos.Ballot
	// Requests have consecutive ids. The first is random, because an answer to an earlier
	// process may arrive late.
	last, answered uint64
	askedAt        time.Duration
	settling       uint64 // first request for the present time entry; 0: none
}

// readAsker sends a follower's requests; see [paxos.Core.AskRead].
type readAsker interface {
	AskRead(id uint64, settle bool) bool
}

// openRequests is the number of unanswered requests from which further reads gather.
const openRequests = 2

func (f *followerReads) add(q query) { f.waiting = append(f.waiting, q) }

// askLeader sends one request for all reads that have arrived. After the time retry it also replaces a
// request that may be lost, because an answer serves all earlier requests too.
func (rs *reads) askLeader(now, retry time.Duration, leader readAsker, random *rand.Rand) {
	f := &rs.follower
	settle := len(rs.timeEntry.held) > 0 && rs.timeEntry.slot == 0
	if len(f.waiting) == 0 && !settle {
		return
	}
	unasked := len(f.waiting) > 0 && f.waiting[len(f.waiting)-1].request == 0 || settle && f.settling == 0
	overdue := now >= f.askedAt+retry
	if !overdue && (!unasked || f.last-f.answered >= openRequests) {
		return
	}
	if f.last == 0 {
		f.last = random.Uint64()>>1 + 1
		f.answered = f.last
	}
	settle = settle && (f.settling == 0 || overdue)
	if !leader.AskRead(f.last+1, settle) {
		return
	}
	f.last++
	f.askedAt = now
	if settle && f.settling == 0 {
		f.settling = f.last
	}
	for i := len(f.waiting) - 1; i >= 0 && f.waiting[i].request == 0; i-- {
		f.waiting[i].request = f.last
	}
}

// onReadIndex gives the index to the reads that arrived before its request.
func (rs *reads) onReadIndex(m paxos.ReadIndex) {
	f := &rs.follower
	if m.Ballot != f.ballot || m.ID > f.last {
		return
	}
	f.answered = max(f.answered, m.ID)
	n := 0
	for ; n < len(f.waiting) && f.waiting[n].request != 0 && f.waiting[n].request <= m.ID; n++ {
		f.waiting[n].at, f.waiting[n].after = m.Time, m.Slot
	}
	f.indexed = append(f.indexed, f.waiting[:n]...)
	f.waiting = reuse.DropFirst(f.waiting, n)
	if m.Settle && f.settling != 0 && m.ID >= f.settling {
		rs.timeEntry.slot, f.settling = m.Slot, 0
	}
}

// setBallot makes a follower ask again after a change of the ballot. The old leader's index may be a slot that
// stays empty.
func (rs *reads) setBallot(b paxos.Ballot, leading bool) {
	f := &rs.follower
	if f.ballot == b {
		return
	}
	rs.leased.pending.forget()
	f.ballot = b
	f.answered = f.last
	f.settling = 0
	f.waiting, f.indexed = slices.Concat(f.indexed, f.waiting), nil
	for i := range f.waiting {
		f.waiting[i].request = 0
	}
	if !leading {
		rs.timeEntry.slot = 0
	}
}

// expireAtFollower ends the reads that arrived before limit, and wait for an index or for its slot.
func (rs *reads) expireAtFollower(limit time.Duration, o Outcome) {
	for _, list := range []*[]query{&rs.follower.indexed, &rs.follower.waiting} {
		for len(*list) > 0 && (*list)[0].since < limit {
			rs.out.reply((*list)[0].token, o, nil)
			*list = reuse.DropFirst(*list, 1)
		}
	}
}
