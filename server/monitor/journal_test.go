package monitor

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// story shows a journal the statuses of member 0, which leads a group of three at first.
type story struct {
	t       *testing.T
	metrics *Metrics
	status  node.Status
}

func newStory(t *testing.T) *story {
	t.Helper()
	s := &story{t: t, metrics: newTestMetrics()}
	s.status.Status = replica.Status{
		Identity: replica.Identity{Phase: replica.PhaseMember}, Membership: &paxos.Membership{Voters: paxos.FirstMembers(3)},
		HasLeader: true, Ballot: paxos.Ballot{Round: 1}, Members: make([]replica.MemberStatus, paxos.MaxReplicas),
		Disks: slices.Repeat([]replica.DiskStatus{{Votes: true, Heard: true}}, paxos.MaxReplicas),
	}
	s.status.Archive = &archive.Status{}
	s.step(func(*node.Status, *paxos.Membership) {}, "Member 0 was elected leader.")
	return s
}

// step changes the status, and requires the texts of the new events.
func (s *story) step(change func(*node.Status, *paxos.Membership), want ...string) {
	s.t.Helper()
	next := s.status
	next.Disks, next.Members, next.Archive = slices.Clone(next.Disks), slices.Clone(next.Members), new(*next.Archive)
	next.Membership = new(*next.Membership)
	change(&next, next.Membership)
	j := &s.metrics.journal
	s.status, j.events = next, nil
	j.observe(time.Now(), &next)
	var texts []string
	for _, e := range j.recent() {
		texts = append(texts, e.Text)
	}
	require.Equal(s.t, want, texts)
}

func (s *story) lost(id paxos.ReplicaID) bool {
	_, at := s.metrics.Disk(id)
	return !at.IsZero()
}

func TestOnlyAFormerVoterLosesItsDisk(t *testing.T) {
	s := newStory(t)
	empty, readmitted := replica.DiskStatus{Heard: true, Lost: true}, replica.DiskStatus{Heard: true, Votes: true, Epoch: 1}
	s.step(func(st *node.Status, m *paxos.Membership) {
		m.Number, m.Joining, m.Places[3], st.Disks[3] = 1, 0b1000, paxos.Place{Address: "d:1", Since: 1}, empty
	}, "Member 3 began to join, at d:1.")
	s.step(func(st *node.Status, m *paxos.Membership) {
		m.Voters, m.Joining, m.At, st.Ballot.Round = 0b1111, 0, 9, 2
	}, "Member 3 has joined. The group has 4 members.")
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Disks[3] = readmitted }) // a notice has overtaken the log
	s.step(func(st *node.Status, m *paxos.Membership) {
		m.Places[1], st.Disks[1] = paxos.Place{Address: "e:1", Since: 3}, empty
	}, "Member 1 was replaced by a new machine at e:1.")
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Disks[1].Epoch = 1 })
	isNew, _ := s.metrics.Disk(1)
	require.True(t, isNew, "it still copies the data")
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Disks[1] = readmitted }, "The new machine of member 1 has caught up, and votes.")
	require.False(t, s.lost(1) || s.lost(3))

	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Disks[3] = replica.DiskStatus{Heard: true, Lost: true, Epoch: 2}
	}, "Member 3 lost its disk.")
	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Disks[3].Votes, st.Disks[3].Lost = true, false
	}, "Member 3 has recovered from its lost disk, and votes again.")
	require.True(t, s.lost(3))
	s.step(func(_ *node.Status, m *paxos.Membership) { m.Voters, m.Leaving = 0b111, 0b1000 }, "Member 3 at d:1 was removed. The group has 3 members.")
	s.step(func(_ *node.Status, m *paxos.Membership) { *m = m.Next() })
	require.False(t, s.lost(3))
}

func TestQuickRecoveryEndsASilence(t *testing.T) {
	s := newStory(t)
	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Disks[2].Votes, st.Members[2].Silence = false, time.Minute
	}, "Member 2 stopped answering.")
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Disks[2].Votes, st.Disks[2].Epoch = true, 1 },
		"Member 2 lost its disk.", "Member 2 has recovered from its lost disk, and votes again.")
}

func TestJournalNotesElectionsSilenceAndTheArchive(t *testing.T) {
	s := newStory(t)
	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Disks[2].Votes, st.Members[2].Silence = false, time.Minute
	}, "Member 2 stopped answering.")
	s.step(func(*node.Status, *paxos.Membership) {})
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Disks[2].Votes = true }, "Member 2 answers again.")
	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Archive.Failures, st.Archive.Err = 1, errors.New("a secret")
	}, "The archive began to fail.")
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Archive.Err = nil }) // the location is empty
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Archive.Snapshots, st.Archive.Slot = 1, 5 },
		"The archive got a full backup.", "The archive works again.")
	s.step(func(st *node.Status, m *paxos.Membership) {
		m.Places[0].Drained, m.Places[1].Priority = true, 5
		st.Leader, st.Ballot, st.Members, st.Disks[2].Votes = 1, paxos.Ballot{Round: 2, Replica: 1}, nil, false
	}, "Member 0 was drained.", "Member 1 got the priority 5.", "Member 1 was elected leader.")
	ready, why := readiness(&node.Status{Status: s.status.Status, Ready: true})
	require.False(t, ready)
	require.Contains(t, why, "diskvctl member undrain 0")
}

func TestJournalNotesMassDeletionsAndUndosOnce(t *testing.T) {
	s := newStory(t)
	var d node.Deletion
	d.First.Slot, d.Keys, d.Last.Date = 7, 100, 1234
	s.metrics.journal.last = nil // as right after the group has formed
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Deletions = []node.Deletion{d} }, "A client began a mass deletion in slot 7.")

	d.Keys, d.Last.Date = 900, 2345
	grown, j := s.status, &s.metrics.journal
	grown.Deletions = []node.Deletion{d}
	j.observe(time.Now(), &grown)
	events := j.recent()
	require.Len(t, events, 1)
	require.EqualValues(t, 900, events[0].Keys)
	require.EqualValues(t, 1234, events[0].Time)

	s.step(func(st *node.Status, _ *paxos.Membership) {
		st.Deletions, st.Undos = nil, []kv.Undo{{Slot: 9}, {Slot: 10}}
	},
		"A client began an undo in slot 9.", "A client began an undo in slot 10.")
	s.step(func(*node.Status, *paxos.Membership) {})
	s.step(func(st *node.Status, _ *paxos.Membership) { st.Undos = nil }) // a snapshot of another member tells of no undo
}

func TestJournalNotesAnOutageButNoShortElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		led := func(is bool) func(*node.Status, *paxos.Membership) {
			return func(st *node.Status, _ *paxos.Membership) { st.HasLeader = is }
		}
		s.step(led(false))
		time.Sleep(longSilence / 2)
		s.step(led(true))
		time.Sleep(longSilence)
		s.step(led(false))
		s.step(led(false))
		time.Sleep(2 * longSilence)
		s.step(led(false), "Member 0 lost its leader, and found no other one.")
		s.step(led(false))
	})
}

func TestJournalNotesEachStepOfALeaderWithItsDate(t *testing.T) {
	s := newStory(t)
	drained := *s.status.Membership
	drained.Places[1].Drained = true
	ballot := paxos.Ballot{Round: 3}
	s.step(func(st *node.Status, m *paxos.Membership) {
		st.Ballot = ballot
		st.Steps = []node.Step{
			{Number: 1, Date: time.UnixMilli(10), Ballot: ballot, Membership: &drained},
			{Number: 2, Date: time.UnixMilli(20), Ballot: ballot, Membership: m},
		}
	}, "Member 1 was drained.", "Member 0 was elected leader.", "Member 1 is no longer drained.")
	var times []int64
	for _, e := range s.metrics.journal.recent() {
		times = append(times, e.Time)
	}
	require.Equal(t, []int64{10, 10, 20}, times)
	s.step(func(*node.Status, *paxos.Membership) {})
}
