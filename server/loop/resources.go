package loop

import (
	"cmp"

	"diskv/paxos"
	"diskv/replica"
)

// diskJudge decides whether a member refuses growing writes. A full disk ends a process, so a member refuses them while its
// own disk is low, or one that the leader or its majority needs. A leader that is alone with a low disk
// would refuse for the whole group, so it transfers the leadership.
type diskJudge struct {
	low        bool
	member     paxos.ReplicaID // whose disk is low
	lowLeading int             // measurements in a row in which only the leader's disk was low
	fullest    int64           // the free bytes of the fullest disk that a write needs; 0: not known
}

// lowLeadingTurns is the number of measurements in a row before a leader with low disk
// space transfers the leadership. Enough other members must have space. On a shared
// disk, all members find it low by then.
const lowLeadingTurns = 5

func (d *diskJudge) judge(rd *round, free, least int64) {
	r := rd.replica
	own := free != 0 && free < least
	needed, group := r.LowDisk()
	d.member, d.low = r.Identity().Index, own
	if rd.leading() && group && !own {
		d.member, d.low = needed, true
	}
	d.fullest = free
	if member, available := r.NeededDisk(); available != 0 && member != r.Identity().Index {
		theirs := int64(available) + r.ReservedDisk() // all members reserve about the same
		d.fullest = min(cmp.Or(free, theirs), theirs)
		if !rd.leading() && !own && theirs < least { // the leader's refusals would go through the log
			d.member, d.low = member, true
		}
	}
	if !rd.leading() || !own || group {
		d.lowLeading = 0
		return
	}
	d.lowLeading++
	if d.lowLeading%lowLeadingTurns != 0 {
		return
	}
	begun := r.TransferLeadership()
	if begun {
		rd.next.Events = append(rd.next.Events, replica.Event{Text: "transferring the leadership to a member with more disk space"})
	}
}

// judgeSize ends a member that is too small for the data of its group. The kernel would otherwise kill it, and tell no remedy.
func judgeSize(rd *round) {
	if rd.replica.Outgrown() {
		rd.next.Outgrown = true
	}
}
