package health

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"diskv/internal/bytesize"
	"diskv/internal/state/cold"
)

// A member that answers is not always one that could vote. It counts toward the failures that its group can
// survive only while its disk takes writes, and it has the slots of ten seconds ago. One that gets no entries for its low disk must have all.

// Progress describes what keeps members from voting although they run.
type Progress struct {
	DiskError string // why the member's own disk takes no writes

	CopyError   string // of its copy of the data
	CopyLacks   int64  // bytes of free disk space
	FitsInPlace bool   // the copy would fit without the member's own data
	ToKeepUp    int64  // bytes to free, so that a low disk is not low again after the copy

	// What a leader knows of the others, by their ids.
	Behind       map[int]string
	Stalled      map[int]string // their disks take no writes
	CopyProblems map[int]string
	AwaitsPermit map[int]string // the id of the member that has the permit
}

func (r *reader) progress() Progress {
	return Progress{
		DiskError: r.text("disk_error"),
		CopyError: r.text("copy_error"), CopyLacks: r.number("copy_lacking_bytes"), FitsInPlace: r.flag("copy_fits_in_place"),
		ToKeepUp: r.number("copy_bytes_to_keep_up"),
		Behind:   r.ofPlaces("_behind"), Stalled: r.ofPlaces("_stalled"), CopyProblems: r.ofPlaces("_copy_problem"),
		AwaitsPermit: r.ofPlaces("_awaits_permit_of"),
	}
}

// Copy is the progress of a snapshot on its way to a member.
type Copy struct {
	Bytes, Total int64
	Throughput   int64 // bytes per second; 0: not known
}

// String completes a sentence about the member.
func (c Copy) String() string {
	if c.Bytes >= c.Total {
		return "loads a snapshot of " + bytesize.Format(c.Total)
	}
	text := fmt.Sprintf("copies a snapshot: %s of %s (%d %%)", bytesize.Format(c.Bytes), bytesize.Format(c.Total), 100*c.Bytes/c.Total)
	if c.Throughput <= 0 {
		return text
	}
	seconds := min((c.Total-c.Bytes+c.Throughput-1)/c.Throughput, math.MaxInt32)
	return fmt.Sprintf("%s, %s/s, about %v left", text, bytesize.Format(c.Throughput), time.Duration(seconds)*time.Second)
}

// Stall returns Hung or Behind for a member that runs, but does not count, and otherwise nothing. Either facts may be nil.
func Stall(id int, own, leader *Facts) State {
	switch {
	case own != nil && own.Progress.DiskError != "", own == nil && leader != nil && leader.Progress.Stalled[id] != "":
		return Hung
	case own != nil && own.Progress.CopyError != "", leader != nil && leader.Progress.Behind[id] != "":
		return Behind
	}
	return ""
}

// obstructed reports whether a member has a finding of this file about itself.
func (m *Member) obstructed() bool {
	return m.Facts != nil && (m.Facts.Progress.DiskError != "" || m.Facts.Progress.CopyError != "")
}

const stopNobody = "Do not stop another member meanwhile."

// progress explains the obstacles that a member reports of itself.
func (j *judge) progress(m *Member) {
	p := &m.Facts.Progress
	lacks := bytesize.AtLeast(p.CopyLacks)
	if p.ToKeepUp > 0 && !p.FitsInPlace {
		lacks = bytesize.AtLeast(max(p.CopyLacks, m.Facts.spaceToFree()))
	}
	cannotCopy := "cannot copy the data of its group, because its disk lacks " + lacks
	free := fmt.Sprintf("%s on the disk of %s, or enlarge it. %s", lacks, m.place(), stopNobody)
	first := j.startFirst()
	switch {
	case p.DiskError != "":
		j.findAt(m, j.weigh(diskHangs), "has a disk that hangs or fails, so it cannot vote",
			first+"Check the disk of "+m.place()+": it may be detached, frozen or broken. "+stopNobody+j.freeSnapshot()).Detail = p.DiskError
	case p.FitsInPlace:
		j.findAt(m, j.weigh(copyFails), cannotCopy,
			first+"It deletes its outdated data by itself, if the other members are a healthy majority and have verified their files. Otherwise free "+free)
	case p.ToKeepUp > 0:
		j.findAt(m, j.weigh(copyFails), cannotCopy, first+fmt.Sprintf("Free at least %s on the disk of %s, or enlarge it. "+
			"With less, it would stay below --min-free-bytes, and get no writes after the copy. %s", lacks, m.place(), stopNobody))
	case p.CopyLacks > 0:
		j.findAt(m, j.weigh(copyFails), cannotCopy, first+"Free "+free)
	case p.CopyError != "":
		j.findAt(m, j.weigh(copyFails), "cannot copy the data of its group", first+"Check the disk of "+m.place()+". It keeps trying. "+stopNobody).Detail = p.CopyError
	}
}

// startFirst returns the step that comes before the repair of a member's disk, if stopped members keep the group from serving.
func (j *judge) startFirst() string {
	down := j.inState(Down)
	switch {
	case j.Serving || len(down) == 0:
		return ""
	case down[0].inPod():
		return podsDown(down) + "\n"
	}
	return "Start diskvd at " + List(down, func(m *Member) string { return m.Address }) + " first. Then see to this member.\n"
}

// permits explains the members that cannot give up their data, because another one has the only permit.
func (j *judge) permits() {
	if j.Leader == nil || j.Leader.Facts == nil {
		return
	}
	waiting := j.Leader.Facts.Progress.AwaitsPermit
	for _, id := range slices.Sorted(maps.Keys(waiting)) {
		holderID, err := strconv.Atoi(waiting[id])
		if err != nil {
			continue
		}
		m, holder := j.member(id), j.member(holderID)
		if m.active() { // it only wants to delete its quarantine, and a low disk has its own finding
			continue
		}
		does := fmt.Sprintf("waits for the permit to give up its data, which member %d holds until it votes again", holderID)
		f := j.findAt(m, j.weigh(copyFails), does, fmt.Sprintf("Wait while member %d copies the data, or fix what keeps it from that. %s", holderID, stopNobody))
		if holder.State != Down {
			continue
		}
		f.Next = "Start diskvd at " + holder.Address + ". If that machine is gone for good, give its place to a new one:"
		f.Command = j.ctl("member replace %d NEW_ADDRESS", holderID)
		if holder.inPod() {
			f.Next = "Bring the pod " + holder.pod().Name + " back. If its node or its volume is gone for good, give it a new volume:"
			f.Command = holder.pod().Command("replace " + holder.pod().Name)
		}
	}
}

// laggards explains the members of which a leader complains, unless they know the cause themselves.
func (j *judge) laggards(leader *Member) {
	p := &leader.Facts.Progress
	for _, id := range slices.Sorted(maps.Keys(p.CopyProblems)) {
		m := j.member(id)
		if m.obstructed() || j.damageBlocksCopies() {
			continue
		}
		f := j.findAt(m, j.weigh(copyFails), "does not get a copy of the data, because "+p.CopyProblems[id],
			"Check both disks and the network, or slow the writes. The leader keeps trying. "+stopNobody)
		if keys := cmp.Or(leader.Facts.Values.LostKeys, leader.Facts.Values.MissingKeys); keys != "" && p.CopyProblems[id] == cold.UnreadableSource {
			f.Next = "No member has supplied the values of these keys. SET or DEL them, or restore a backup. " + keepLists + stopNobody
			f.Detail = keys
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.Behind)) {
		if m := j.member(id); !m.obstructed() && p.CopyProblems[id] == "" && m.counts() && m.State != Down {
			lag := "is more than 10 seconds behind"
			next := "Wait while its lag shrinks. Otherwise check its free disk space, its CPU and its network. "
			if leader.Facts.place(id).CopiesSnapshot {
				lag = "copies a snapshot"
			}
			if m.Facts != nil && m.Facts.LacksSpace() {
				lag = "is behind and low on disk space"
				next = fmt.Sprintf("Free at least %s on the disk of %s. ", bytesize.AtLeast(m.Facts.spaceToFree()), m.place())
			}
			j.findAt(m, j.weigh(memberBehind), lag+", so it cannot stand in for another member", next+stopNobody)
		}
	}
}

// member returns the member with an id. A member that judges alone knows only the id of another.
func (j *judge) member(id int) *Member {
	if i := slices.IndexFunc(j.Members, func(m *Member) bool { return m.ID == id }); i >= 0 {
		return j.Members[i]
	}
	return &Member{ID: id, Name: fmt.Sprint("member ", id)}
}

// weigh gives the absence of a voter the condition that follows for its group.
func (j *judge) weigh(k Kind) Kind {
	return k.worseIf(j.CanLose == 0, AtRisk).worseIf(!j.Serving, Unavailable)
}
