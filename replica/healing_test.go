package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// findDamage destroys the files of a running member, and tells it so.
func (m *member) findDamage() {
	m.log, m.pending = nil, nil
	clear(m.snapshots)
	m.r.FilesDamaged()
	m.carryOut()
}

func (m *member) writeHealed(task *HealTask) {
	if m.failSaves {
		m.r.Healed(SnapshotInfo{}, errDiskFull)
		return
	}
	var info SnapshotInfo
	if s := task.Snapshot; s != nil {
		data := imageBytes(s.Image)
		info = SnapshotInfo{Slot: s.Header.Slot, Digest: digestOf(data), Size: int64(len(data))}
		m.snapshots[info.Slot] = snapshotFile{info: info, header: s.Header, data: data}
	}
	m.log = []Record{{Kind: RecordState, Payload: task.State}}
	for _, rec := range task.Records {
		m.log = append(m.log, rec.Joined())
	}
	m.r.Healed(info, nil)
}

func dropVotes(e paxos.Envelope) bool {
	_, vote := e.Message.(paxos.Accepted)
	return !vote
}

func TestHealedMemberKeepsItsPromiseAndItsUndecidedEntries(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	g.filter = dropVotes
	g.leader().propose("set b 2")
	g.settle()
	m := g.followers()[0]
	before := m.r.Status()
	require.Greater(t, before.Last, before.Commit)

	m.findDamage()
	g.settle()
	m.crash()
	m.start()
	after := m.r.Status()
	require.Equal(t, before.Last, after.Last)
	require.Equal(t, before.Ballot, after.Ballot)
	require.Equal(t, before.Identity.Incarnation, after.Identity.Incarnation)
}

func TestDamagedMemberGivesNoVote(t *testing.T) {
	g := formed(t, 2, Options{})
	leader, m := g.leader(), g.followers()[0]
	g.filter = dropVotes
	leader.propose("set a 1")
	g.settle()

	m.slowTasks = true
	m.findDamage()
	g.filter = nil
	g.run(200 * time.Millisecond)
	require.Zero(t, leader.outcome("set a 1"), "the member does not repeat a vote that its disk has lost")
	leader.propose("set b 2")
	g.run(100 * time.Millisecond)
	require.Zero(t, leader.outcome("set b 2"))

	m.slowTasks = false
	g.run(time.Second)
	require.Equal(t, Done, leader.outcome("set b 2"))
	m.crash()
	m.start()
	require.Equal(t, leader.r.Status().Last, m.r.Status().Last, "the new log has the entries that came during the repair")
}

func TestDamagedLeaderDoesNotCountItsOwnCopy(t *testing.T) {
	g := formed(t, 2, Options{})
	leader := g.leader()
	g.filter = dropVotes
	leader.propose("set a 1")
	g.settle()
	commit := leader.r.Status().Commit

	leader.slowTasks = true
	leader.findDamage()
	g.filter = nil
	g.run(200 * time.Millisecond)
	require.Equal(t, commit, leader.r.Status().Commit)

	leader.slowTasks = false
	g.run(time.Second)
	require.Equal(t, Done, leader.outcome("set a 1"))
}

func TestFailedRepairIsRepeatedAndAllowsABackup(t *testing.T) {
	g := formed(t, 1, Options{})
	g.set("set a 1")
	m := g.leader()
	applied := m.r.Status().Applied
	m.failSaves = true
	m.findDamage()
	m.propose("set b 2")
	g.run(time.Second)
	require.Zero(t, m.outcome("set b 2"))
	require.True(t, m.r.Status().Saving, "a snapshot is due")
	var backup *SnapshotTask
	m.r.Capture(func(state *SnapshotTask) { backup = state })
	require.NotNil(t, backup)
	require.Equal(t, applied, backup.Header.Slot)

	m.failSaves = false
	g.run(healRetry)
	g.set("set c 3")
}

func TestWrongStateIsNoSourceForARepair(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	m.r.digests.reload = &reload{from: m.r.Status().Applied}
	m.findDamage()
	require.Empty(t, m.lost, "the files may be sound")
	require.Equal(t, &UnreadableError{Cause: errNothingToHealFrom}, m.unread)
}
