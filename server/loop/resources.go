package loop

import (
	"cmp"

	"diskv/paxos"
)

// diskJudge decides whether a member refuses growing writes. A full disk ends a process, so a member refuses them while its
// own disk is low, or one that the leader or its majority needs. The leader's disk does not count during a [handover].
type diskJudge struct {
	low      bool
	member   paxos.ReplicaID // whose disk is low
	fullest  int64           // the free bytes of the fullest disk that a write needs; 0: not known
	handover handover
}

func (d *diskJudge) judge(rd *round, free, least int64) {
	r := rd.replica
	own := free != 0 && free < least
	needed, group := r.LowDisk()
	d.member, d.low = r.Identity().Index, own
	if rd.leading() && group && !own {
		d.member, d.low = needed, true
	}
	d.fullest = free
	d.handover.measured(rd, own)
	if d.handover.excuses {
		d.low = own && !rd.leading()
		return
	}
	if member, available := r.NeededDisk(); available != 0 && member != r.Identity().Index {
		theirs := int64(available) + r.ReservedDisk() // all members reserve about the same
		d.fullest = min(cmp.Or(free, theirs), theirs)
		if !rd.leading() && !own && theirs < least { // the leader's refusals would go through the log
			d.member, d.low = member, true
		}
	}
}

// judgeSize ends a member that is too small for the data of its group. The kernel would otherwise kill it, and tell no remedy.
func judgeSize(rd *round) {
	if rd.replica.Outgrown() {
		rd.next.Outgrown = true
	}
}
