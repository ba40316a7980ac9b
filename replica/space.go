package replica

import "diskv/paxos"

// memberReportTimeout is the age at which a report no longer counts.
const memberReportTimeout = 5 * memberReportInterval

// LowDisk reports whether growing writes would fill a disk that the majority
// needs. In that case some member that answers has less free space than
// LeastDisk, and the members with room are no majority. A member that does not
// know its free space has room.
func (r *Replica) LowDisk() (member paxos.ReplicaID, low bool) {
	enough, voters := 0, r.Members().Voters
	for id := range voters.All() {
		switch heard := &r.reports.of[id]; {
		case !heard.known || r.now.Mono-heard.at > memberReportTimeout:
		case r.lacksRoom(heard.Report):
			member, low = id, true
		default:
			enough++
		}
	}
	return member, low && enough < voters.Quorum()
}

func (r *Replica) lacksRoom(report paxos.Report) bool {
	return report.FreeDisk != 0 && report.FreeDisk < r.reports.resources.LeastDisk
}

// spareDisks makes a leader send no entries to followers with low disks, as
// long as the majority does not need them. Their disks would fill up and end
// their processes.
func (r *Replica) spareDisks() {
	if !r.leading {
		return
	}
	for id := range r.Members().All().All() {
		heard := &r.reports.of[id]
		r.core.Spare(id, heard.known && r.lacksRoom(heard.Report))
	}
}
