package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// diskImage is a copy of a member's disk.
type diskImage struct {
	identity Identity
	log      []Record
}

func (m *member) image() diskImage {
	return diskImage{identity: m.identity, log: slices.Clone(m.log)}
}

// putBack ends the process of m and replaces its disk by an image.
func (m *member) putBack(i diskImage) {
	m.crash()
	m.identity, m.log = i.identity, i.log
	m.identity.Boot++
	m.identity.BootID = 77
}

// restart ends the process of m and starts another one.
func (m *member) restart() {
	m.crash()
	m.identity.BootID = m.identity.Boot
	m.start()
}

// requireOldCopy runs the group until m learns that its disk is an old copy.
// Then m recovers.
func (g *rig) requireOldCopy(m *member, why string) {
	g.t.Helper()
	g.run(2 * time.Second)
	require.Contains(g.t, m.lost, why)
	require.Contains(g.t, m.lost, "it is an old copy")
	m.lost = ""
	m.loseDisk()
	m.start()
	g.run(2 * time.Second)
	require.Equal(g.t, PhaseMember, m.identity.Phase)
	require.Empty(g.t, m.lost)
	g.requireConverged()
}

// The other members remember more than the disk has.
func TestOldCopyWithoutALossIsALostDisk(t *testing.T) {
	t.Run("it was started since", func(t *testing.T) {
		g := formed(t, 3, Options{})
		m := g.followers()[0]
		old := m.image()
		m.restart()
		g.run(2 * time.Second)
		m.putBack(old)
		m.start()
		g.requireOldCopy(m, "start 2 of this disk, and this one, number 2, is another")
	})
	t.Run("it was started twice since", func(t *testing.T) {
		g := formed(t, 3, Options{})
		m := g.followers()[0]
		old := m.image()
		m.restart()
		m.restart()
		g.run(2 * time.Second)
		m.putBack(old)
		m.start()
		g.requireOldCopy(m, "start 3 of this disk, and this one, number 2, is another")
	})
	t.Run("it has acknowledged slots since", func(t *testing.T) {
		g := formed(t, 3, Options{})
		m := g.followers()[0]
		old := m.image()
		g.set("set a 1")
		g.set("set b 1")
		m.putBack(old)
		m.start()
		g.requireOldCopy(m, "slot")
	})
	t.Run("it has promised a ballot since", func(t *testing.T) {
		g := formed(t, 3, Options{})
		m, lead := g.followers()[0], g.leader()
		old := m.image()
		g.isolate(lead)
		g.filter = func(e paxos.Envelope) bool { // the image has no slot of the next leader
			_, accept := e.Message.(paxos.Accept)
			return !accept
		}
		g.run(3 * time.Second)
		require.NotEqual(t, lead, g.leader())
		g.filter = nil
		g.heal()
		m.putBack(old)
		m.start()
		g.requireOldCopy(m, "that this disk promised ballot")
	})
	t.Run("and all the others were started since", func(t *testing.T) {
		g := formed(t, 3, Options{})
		m := g.followers()[0]
		old := m.image()
		m.restart()
		g.run(2 * time.Second)
		for _, o := range g.members {
			if o != m {
				o.restart()
			}
		}
		m.putBack(old)
		m.start()
		g.requireOldCopy(m, "start 2 of this disk")
	})
}

// Processes restart, messages are lost, and unsynced writes disappear. Still no
// member takes its own disk for an old copy.
func TestGoodDiskIsNotCalledOld(t *testing.T) {
	g := formed(t, 3, Options{})
	var late []paxos.Envelope
	for round := range 30 {
		m := g.members[round%3]
		m.slow = true // the entries that it accepts now are lost
		if lead := g.leader(); lead != nil {
			lead.propose(fmt.Sprintf("set a %d", round))
		}
		g.run(50 * time.Millisecond)
		m.slow = false
		g.filter = func(e paxos.Envelope) bool {
			switch e.Message.(type) {
			case paxos.Started, paxos.Remembered:
				late = append(late, e) // delivered again later
			}
			return round%4 != 0 || e.From != m.index
		}
		m.restart()
		g.run(time.Duration(round%5) * 300 * time.Millisecond)
		g.filter = nil
		if round%7 == 0 {
			for _, e := range late {
				g.deliver(e)
			}
		}
	}
	g.requireConverged()
	for _, m := range g.members {
		require.Empty(t, m.lost)
		require.Zero(t, m.identity.Incarnation.Epoch)
	}
}

// Acknowledgements of a member may arrive before the news of its start, even if
// its disk has started often.
func TestVoteBeforeItsStart(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	m.loseDisk()
	m.identity.Boot = 0
	m.start()
	votes := false
	g.filter = func(e paxos.Envelope) bool {
		_, started := e.Message.(paxos.Started)
		_, accepted := e.Message.(paxos.Accepted)
		votes = votes || e.From == m.index && accepted
		return !started || votes
	}
	g.run(3 * time.Second)
	require.Equal(t, PhaseMember, m.identity.Phase)
	require.Empty(t, m.lost)
	require.True(t, m.r.rollbackDetector.told[g.leader().index])
}

// A member that was away learns of the starts that it has missed.
func TestStartIsRepeatedUntilItIsAnswered(t *testing.T) {
	g := formed(t, 3, Options{})
	m, other := g.followers()[0], g.followers()[1]
	other.crash()
	old := m.image()
	m.restart()
	g.run(3 * time.Second)
	other.start()
	g.run(3 * time.Second)
	g.isolate(g.leader()) // only other can still answer
	m.putBack(old)
	m.start()
	g.run(time.Second)
	require.Contains(t, m.lost, fmt.Sprintf("member %d remembers start 2", other.index))
}

// A replica ignores a file PEERS that is invalid or belongs to another cluster.
func TestPeersOfAnotherClusterAreForgotten(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	cluster, memory, err := decodePeers(m.peers)
	require.NoError(t, err)
	require.Equal(t, m.identity.Cluster, cluster)
	require.NotZero(t, memory)

	m.peers = encodePeers(cluster+1, &memory)
	m.crash()
	m.start()
	require.Zero(t, m.r.rollbackDetector.memory)

	m.peers = []byte("no such file")
	m.crash()
	m.start()
	require.True(t, m.said("the record of the other members' disks is lost"))
	g.run(2 * time.Second)
	g.leader().restart()
	g.run(2 * time.Second)
	require.NotZero(t, m.r.rollbackDetector.memory)
	g.requireConverged()
}

// A start counts as noted only when it is on disk. The member repeats it until
// then.
func TestPeersThatCannotBeStored(t *testing.T) {
	g := formed(t, 3, Options{})
	m, other := g.followers()[0], g.followers()[1]
	other.failPeers = true
	other.peers = nil
	m.restart()
	g.run(2 * time.Second)
	require.True(t, other.said("could not be written"))
	require.False(t, m.r.rollbackDetector.told[other.index])
	other.failPeers = false
	g.run(2 * time.Second)
	require.True(t, m.r.rollbackDetector.told[other.index])
	require.NotNil(t, other.peers)
	g.requireConverged()
}

// The state of a member may not be durable yet when the member is readmitted.
// If the member announced it, the others would take the disk for an old copy
// after a crash.
func TestReadmittedMemberTellsNoSlot(t *testing.T) {
	g := formed(t, 3, Options{})
	m := g.followers()[0]
	m.loseDisk()
	m.start()
	var told []paxos.Holding
	g.filter = func(e paxos.Envelope) bool {
		if s, ok := e.Message.(paxos.Started); ok && e.From == m.index {
			told = append(told, s.Holding)
		}
		return true
	}
	g.run(2 * time.Second)
	require.NotEmpty(t, told)
	for _, h := range told {
		require.Equal(t, paxos.Holding{Boot: m.identity.Boot, BootID: m.identity.BootID}, h)
	}
	m.restart()
	told = nil
	g.run(2 * time.Second)
	require.NotZero(t, told[0].Last, "replayed entries are durable")
	require.Equal(t, m.r.core.Promised(), told[0].Promised)
}

func TestPeersAnswerAStartOnlyWithWhatTheyHaveStored(t *testing.T) {
	self, disk := &Identity{Phase: PhaseMember, Boot: 2, BootID: 2}, paxos.Incarnation{Nonce: 9}
	out := &outbox{self: self}
	witness, started := rollbackDetector{self: self, out: out}, paxos.Envelope{From: 1, Incarnation: disk}
	witness.hear(started, paxos.Holding{Last: 8})
	witness.onStarted(0, started, disk)
	require.NotNil(t, out.Peers)
	require.Empty(t, out.Messages)
	witness.stored(0, nil)
	remembered := out.Messages[0].Message.(paxos.Remembered)

	copied := rollbackDetector{self: &Identity{Phase: PhaseMember, Incarnation: disk, Boot: 2, BootID: 2}}
	copied.begin(0, paxos.Holding{Last: 7})
	require.Contains(t, copied.onRemembered(0, remembered), "slot 8 in this log, which ended at slot 7")
	copied.recordSent([]paxos.Envelope{{To: 0, Message: paxos.Accepted{Through: 8}}})
	require.Empty(t, copied.onRemembered(0, remembered), "it has acknowledged that slot since its start")
}
