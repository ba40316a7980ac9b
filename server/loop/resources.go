package loop

import (
	"diskv/paxos"
	"diskv/replica"
)

// diskJudge decides whether a member refuses growing writes. A full disk ends a process, so a member refuses them while its
// own disk is low, and a leader also while a disk that the majority needs is. A leader that is alone with a low disk
// would refuse for the whole group, so it transfers the leadership.
type diskJudge struct {
	low        bool
	member     paxos.ReplicaID // whose disk is low
	lowLeading int             // measurements in a row in which only the leader's disk was low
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
