package loop

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// handover moves the leadership away from a low disk. Such a leader would refuse growing writes for the whole group, although a
// majority without it has space. So each member notes since when that is the case, and refuses nothing for that disk at first.
//
//  1. The leader waits for reports of later measurements. Members that share its disk would otherwise pass the leadership round.
//  2. Meanwhile it takes writes as far as its disk allows. If it must hold them, it waits only for objections, because a client that
//     times out would repeat its write.
//  3. If it still leads after handoverPatience, all members refuse, and it tries again at that interval.
type handover struct {
	needed  bool
	excuses bool // no member refuses writes for the leader's disk
	leader  paxos.ReplicaID
	since   time.Duration
	tryAt   time.Duration // earliest time of the next transfer
}

const (
	// remeasuredAfter is the time after which each member has measured its disk again. They do that once a second.
	remeasuredAfter  = 1100 * time.Millisecond
	handoverPatience = 5 * time.Second
	// objectedAfter is the time in which a member measures its disk for the leader's report, and says that it is low too.
	objectedAfter = 300 * time.Millisecond
)

// measured takes a measurement. ownIsLow means that this member's disk is low.
func (h *handover) measured(rd *round, ownIsLow bool) {
	r := rd.replica
	leader, known, leading := r.Leader()
	isLow := known && r.ReportsLowDisk(leader)
	if leading {
		isLow = ownIsLow
	}
	if !isLow || r.MajorityWithSpace(leader, 0) == 0 {
		*h = handover{}
		return
	}
	if !h.needed || h.leader != leader {
		*h = handover{needed: true, leader: leader, since: rd.now}
	}
	h.excuses = rd.now < h.since+handoverPatience
}

// run begins the transfer when it is due. urgent means that writes wait for it.
func (h *handover) run(rd *round, urgent bool) {
	r := rd.replica
	if !h.needed || rd.now < h.tryAt || !rd.leading() || h.leader != r.Identity().Index {
		return
	}
	reportedSince := h.since + remeasuredAfter
	if urgent && rd.now >= h.since+objectedAfter {
		reportedSince = 0
	}
	successors := r.MajorityWithSpace(h.leader, reportedSince)
	if successors == 0 {
		return
	}
	begun := r.TransferLeadershipAmong(successors)
	if begun {
		h.tryAt = rd.now + handoverPatience
		rd.next.Events = append(rd.next.Events, replica.Event{Text: "transferring the leadership to a member with more disk space"})
	}
}
