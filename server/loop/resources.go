package loop

import (
	"cmp"
	"math"

	"diskv/paxos"
	"diskv/replica"
)

// diskJudge decides whether a member refuses growing writes. A full disk ends a process, so a member refuses them while its
// own disk is low, or one that the leader or its majority needs. A leader that is alone with a low disk
// would refuse for the whole group, so it transfers the leadership.
//
// The other writes still fill the log, perhaps faster than the members measure. So the judge counts the log between the measurements,
// and tells the dispatcher when the last space must be kept for deletions.
type diskJudge struct {
	low        bool
	member     paxos.ReplicaID // whose disk is low
	lowLeading int             // measurements in a row in which only the leader's disk was low

	logSpace int64    // bytes that the log may take before a disk is nearly full
	logged   [2]int64 // [kv.Store.LoggedBytes] at the last two measurements; the report of another member may be as old as the first
}

// A disk is nearly full with less than this share of --min-free-bytes, and at most these bytes.
const lastSpaceShare, maxLastSpace = 16, 16 << 20

// nearlyFull reports whether only deletions may still write.
func (d *diskJudge) nearlyFull(rd *round) bool {
	return d.low && rd.store != nil && rd.store.LoggedBytes()-d.logged[0] >= d.logSpace
}

// measureLog takes the free bytes of the fullest disk that matters.
func (d *diskJudge) measureLog(rd *round, free, least int64) {
	d.logSpace = free - min((least-rd.replica.ReservedDisk())/lastSpaceShare, maxLastSpace)
	if rd.store != nil {
		logged := rd.store.LoggedBytes()
		d.logged[0] = cmp.Or(min(d.logged[1], logged), logged) // a new store counts anew
		d.logged[1] = logged
	}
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
	fullest := cmp.Or(free, math.MaxInt64)
	if member, available := r.NeededDisk(); available != 0 && member != r.Identity().Index {
		theirs := int64(available) + r.ReservedDisk() // all members reserve about the same
		fullest = min(fullest, theirs)
		if !rd.leading() && !own && theirs < least { // the leader's refusals would go through the log
			d.member, d.low = member, true
		}
	}
	d.measureLog(rd, fullest, least)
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
