package monitor

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"diskv/internal/bytesize"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

const (
	// eventsKept bounds the events of a member, and those on the page.
	eventsKept = 20
	// lossMemory is the time for which operators are told of a lost disk.
	lossMemory = 24 * time.Hour
	// longSilence is the time after which a member counts as gone.
	longSilence = 2 * time.Second
)

// event is something that has happened to a group. Its text holds no private data.
type event struct {
	Time int64 `json:"time"` // ms since the Unix epoch
	// Topic joins the observations of several members: an event is a repetition if the previous
	// one of its topic has the same text.
	Topic string `json:"topic"`
	Text  string `json:"text"`
	Fault bool   `json:"fault,omitempty"`
	Keys  int64  `json:"keys,omitempty"` // of a mass deletion, which may still grow
}

// journal finds events by comparing each status of a member with the previous one. Deletions, undos and the steps of a leader
// are records with their own times, so they count even if no status shows their effect. All members
// note the events of their group, so these outlast the member that they concern.
type journal struct {
	mu     sync.Mutex
	events []event      // oldest first
	last   *node.Status // nil until the member votes: before that, it replays the past
	now    time.Time    // of the present comparison
	places [paxos.MaxReplicas]placeNotes

	// The last known leader's ballot, and the Membership.At at that time.
	ballot paxos.Ballot
	voters paxos.Slot

	// The time since which this member has known no leader, or zero, and whether an event says so.
	leaderlessAt time.Time
	outageNoted  bool

	archiveFails bool
	replicas     []string // addresses

	// What has been noted already. The first status may have news too, because these have times of their own.
	deletions []string // topics, the one that a status has shown last at the end
	undoSlot  uint64
	step      uint64
}

// placeNotes are the facts about a member that no single status shows.
type placeNotes struct {
	epoch   uint64
	awaited bool      // the next readmission is that of a new machine, and no lost disk
	isNew   bool      // this member has not seen that machine vote
	end     string    // text of the event for the member's next vote, if any
	lostAt  time.Time // of the last readmission after a lost disk
	silent  bool      // as this member saw it while it led
	boot    uint64    // when it fell silent
}

// NoteBackup records a complete backup that a client has read.
func (m *Metrics) NoteBackup(bytes int64) {
	j := &m.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.now = time.Now()
	j.note(fmt.Sprint("backup ", j.now.UnixNano()), "A backup of %s was read.", bytesize.Format(bytes))
}

// Disk reports whether a member has a new machine that does not vote yet. lostAt is the time at which
// the group learned that the member had lost its disk, if this process has seen that within a day.
func (m *Metrics) Disk(id paxos.ReplicaID) (isNew bool, lostAt time.Time) {
	j := &m.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	p := &j.places[id]
	if time.Since(p.lostAt) < lossMemory {
		lostAt = p.lostAt
	}
	return p.awaited || p.isNew && j.last != nil && int(id) < len(j.last.Disks) && j.last.Disks[id].Lost, lostAt
}

func (j *journal) recent() []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.events)
}

// note adds an event. The caller may amend it.
func (j *journal) note(topic, format string, args ...any) *event {
	j.events = slices.Delete(j.events, 0, max(len(j.events)+1-eventsKept, 0))
	j.events = append(j.events, event{Time: j.now.UnixMilli(), Topic: topic, Text: fmt.Sprintf(format, args...)})
	return &j.events[len(j.events)-1]
}

// begin takes the status that the member has restored from its directory.
func (j *journal) begin(now time.Time, s *node.Status, version string) {
	j.observe(now, s)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.note(fmt.Sprint("contact ", s.Identity.Index), "Member %d started, with diskv %s.", s.Identity.Index, version)
}

// observe takes the next status, which must not change afterwards.
func (j *journal) observe(now time.Time, s *node.Status) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.now = now
	if s.Identity.Phase != replica.PhaseMember {
		return
	}
	if j.last == nil {
		j.last = s
		j.skipSteps(s)
		for id, d := range s.Disks {
			j.places[id] = placeNotes{epoch: d.Epoch, awaited: s.Membership.Joining.Has(paxos.ReplicaID(id)) && d.Epoch == 0}
		}
	}
	j.followSteps(s)
	j.now = now
	j.compareMembers(j.last.Membership, s.Membership)
	for id := range s.Membership.All().All() {
		j.compareDisk(id, s)
		j.compareContact(id, s)
	}
	j.compareOutage(s)
	j.compareLeader(s)
	j.compareArchive(s)
	j.compareFiles(s)
	j.compareDeletions(s)
	j.compareUndos(s)
	j.compareOptions(s)
	j.compareDataLimit(s)
	j.compareSource(s)
	j.compareMigration(s)
	j.compareLevel(s)
	j.last = s
}

// skipSteps passes over the steps that have led to the first status.
func (j *journal) skipSteps(s *node.Status) {
	for _, step := range s.Steps {
		j.step = step.Number
	}
}

// followSteps notes each step that this member has recorded as the leader since the last status, with the date of that step.
func (j *journal) followSteps(s *node.Status) {
	for _, step := range s.Steps {
		if step.Number <= j.step {
			continue
		}
		j.step = step.Number
		j.now = step.Date
		then := *j.last
		then.Membership = step.Membership
		then.Levels.Group = step.Level
		then.Shared = step.Shared
		j.compareMembers(j.last.Membership, then.Membership)
		j.compareBallot(step.Ballot, &then)
		j.compareOptions(&then)
		j.compareLevel(&then)
		j.last = &then
	}
}

// compareLevel notes an upgrade of a group with data.
func (j *journal) compareLevel(s *node.Status) {
	if was, is := j.last.Levels.Group, s.Levels.Group; is > was && j.last.Keys > 0 {
		j.note("level", "The feature level rose to %v.", is)
	}
}

// compareMembers describes the sum of all changes between two memberships.
func (j *journal) compareMembers(old, m *paxos.Membership) {
	for id := range paxos.FirstMembers(paxos.MaxReplicas).All() {
		was, p := old.Places[id], m.Places[id]
		note := func(topic, format string, args ...any) {
			j.note(fmt.Sprint(topic, " ", id, " ", p.Since), "Member %d "+format, append([]any{id}, args...)...)
		}
		stays, other := (m.Voters | m.Joining).Has(id), p.Since != was.Since
		switch wasThere := (old.Voters | old.Joining).Has(id); {
		case wasThere && !stays:
			j.note(fmt.Sprint("removed ", id, " ", was.Since), "Member %d at %s was removed. %s", id, was.Address, votersOf(m))
		case !stays:
		case other && old.Voters.Has(id) && m.Voters.Has(id):
			note("replaced", "was replaced by a new machine at %s.", p.Address)
		case other:
			note("joins", "began to join, at %s.", p.Address)
		case p.Address != was.Address && old.Number > 0:
			note("moved", "moved to %s.", p.Address)
		}
		if other {
			j.places[id] = placeNotes{epoch: j.places[id].epoch, awaited: stays, isNew: stays}
		}
		if other && (old.Voters & m.Voters).Has(id) {
			j.places[id].end = "The new machine of member %d has caught up, and votes."
		}
		if m.Voters.Has(id) && !old.Voters.Has(id) {
			note("joined", "has joined. %s", votersOf(m))
		}
		if stays && !other && p.Priority != was.Priority {
			note("priority", "got the priority %d.", p.Priority)
		}
		if stays && !other && p.Drained != was.Drained {
			note("drain", "%s drained.", map[bool]string{true: "was", false: "is no longer"}[p.Drained])
		}
	}
}

func votersOf(m *paxos.Membership) string {
	if n := m.Voters.Size(); n > 1 {
		return fmt.Sprintf("The group has %d members.", n)
	}
	return "The group is a single node."
}

// compareDisk notes the beginning and the end of a recovery. The readmission of an empty directory
// raises the epoch, often long before the member has copied the data and votes.
func (j *journal) compareDisk(id paxos.ReplicaID, s *node.Status) {
	p, d := &j.places[id], s.Disks[id]
	if d.Epoch > p.epoch {
		if !p.awaited && j.last.Membership.Voters.Has(id) {
			*p = placeNotes{lostAt: j.now, end: "Member %d has recovered from its lost disk, and votes again."}
			j.note(fmt.Sprint("lost ", id, " ", d.Epoch), "Member %d lost its disk.", id).Fault = true
		}
		p.awaited = false
	}
	p.epoch = d.Epoch
	if d.Votes && !p.awaited {
		if p.end != "" && j.last.Members != nil { // a follower may hear the member much later
			j.note(fmt.Sprint("votes ", id, " ", d.Epoch), p.end, id)
		}
		p.isNew, p.end = false, ""
	}
}

// compareContact notes a voter that falls silent or returns. Only a leader hears all members.
func (j *journal) compareContact(id paxos.ReplicaID, s *node.Status) {
	p, d, topic := &j.places[id], s.Disks[id], fmt.Sprint("contact ", id)
	switch {
	case s.Members == nil || d.Lost || p.awaited || !s.Membership.Voters.Has(id):
		p.silent = false
	case p.silent && d.Votes:
		p.silent = false
		if d.Boot == p.boot { // otherwise the member has noted its start
			j.note(topic, "Member %d answers again.", id)
		}
	case !p.silent && !d.Votes && d.Heard && s.Members[id].Silence > longSilence:
		p.silent, p.boot = true, d.Boot
		e := j.note(topic, "Member %d stopped answering.", id)
		e.Time -= min(d.Silence, s.Members[id].Silence+longSilence).Milliseconds() // an old leader was heard before this term
		e.Fault = true
	}
}

// compareOutage notes that this member has lost its leader for longer than an election takes. No leader is left to note that.
func (j *journal) compareOutage(s *node.Status) {
	switch {
	case s.HasLeader:
		j.leaderlessAt = time.Time{}
		j.outageNoted = false
	case j.last.HasLeader:
		j.leaderlessAt = j.now
	case !j.leaderlessAt.IsZero() && !j.outageNoted && j.now.Sub(j.leaderlessAt) > longSilence:
		j.outageNoted = true
		id := s.Identity.Index
		e := j.note(fmt.Sprint("outage ", id, " ", j.now.UnixNano()), "Member %d lost its leader, and found no other one.", id)
		e.Time = j.leaderlessAt.UnixMilli()
		e.Fault = true
	}
}

// compareLeader notes an election.
func (j *journal) compareLeader(s *node.Status) {
	if s.HasLeader && s.Ballot.Replica == s.Leader {
		j.compareBallot(s.Ballot, s)
	}
}

// compareBallot notes the new ballot of a leader. It omits the new term of the same leader after a change of the voters,
// and the leader that a follower finds at its start.
func (j *journal) compareBallot(b paxos.Ballot, s *node.Status) {
	if b == j.ballot {
		return
	}
	first := j.ballot == paxos.Ballot{}
	found := first && b.Replica != s.Identity.Index
	renewed := !first && j.ballot.Replica == b.Replica && j.voters != s.Membership.At
	if !found && !renewed {
		j.note(fmt.Sprint("ballot ", b), "Member %d was elected leader.", b.Replica)
	}
	j.ballot, j.voters = b, s.Membership.At
}

// compareArchive notes the work of this member's writer.
func (j *journal) compareArchive(s *node.Status) {
	was, a := j.last.Archive, s.Archive
	if was == nil || a == nil {
		return
	}
	unique := fmt.Sprint(" ", s.Identity.Index, " ", j.now.UnixNano())
	if a.Snapshots > was.Snapshots {
		j.note("snapshot"+unique, "The archive got a full backup.")
	}
	if a.ErasedAt.After(was.ErasedAt) {
		e := j.note("gap"+unique, "The archive has lost files, which leaves a gap: earlier moments cannot be restored.")
		e.Time = a.ErasedAt.UnixMilli()
		e.Fault = true
	} else if a.Gaps > was.Gaps {
		j.note("gap"+unique, "The archive has a gap, within which no moment can be restored.").Fault = true
	}
	switch {
	case !j.archiveFails && a.Err != nil && a.Failures > was.Failures && s.Members != nil:
		j.archiveFails = true
		j.note("archive", "The archive began to fail.").Fault = true
	case j.archiveFails && a.Err == nil && a.Slot != 0 && !a.Headless: // an empty location has no error either
		j.archiveFails = false
		j.note("archive", "The archive works again.")
	}
}
