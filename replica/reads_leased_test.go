package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// leasingMachine names the second word as the key. The key * stands for all, and the query ttl shows the time.
type leasingMachine struct{ *originMachine }

func (m *leasingMachine) LocalReads() bool { return m.items["leases"].value != "off" }

func (m *leasingMachine) Footprint(command []byte, visit func([]byte)) bool {
	_, body, _ := origin.Cut(command)
	words := strings.Fields(string(body))
	if len(words) < 2 {
		return true
	}
	visit([]byte(words[1]))
	return words[1] != "*"
}

func (m *leasingMachine) QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) ([]byte, LongRead, bool) {
	if terms.TimeIsBound && strings.HasPrefix(string(query), "ttl") {
		return dst, nil, false
	}
	reply, ok := m.Query(dst, now, query)
	return reply, nil, ok
}

// leased returns a group whose members have leases, and one of its followers.
func leased(t *testing.T) (g *rig, follower *member) {
	t.Helper()
	g = newRig(t, 3, Options{})
	g.leasing = true
	g.startAll()
	g.run(2 * time.Second)
	g.set("set a 1")
	g.keepReading(100 * time.Millisecond)
	return g, g.followers()[0]
}

func (g *rig) keepReading(d time.Duration) {
	for end := g.now + d; g.now < end; g.run(10 * time.Millisecond) {
		for _, m := range g.members {
			m.r.core.WantLease()
		}
	}
}

// pipeline passes queries to m. It returns their paths, and a function for the replies so far.
func (m *member) pipeline(queries ...string) (paths []ReadPath, replies func() []string) {
	before, allow, tokens := m.r.Status().Reads, &Allowance{Bytes: 1 << 20, Local: true}, make([]int, len(queries))
	for i, q := range queries {
		m.r.ReadHere(&tokens[i], []byte(q), allow)
	}
	m.carryOut()
	for path, n := range m.r.Status().Reads {
		for range n - before[path] {
			paths = append(paths, ReadPath(path))
		}
	}
	return paths, func() (all []string) {
		for i := range tokens {
			all = append(all, string(m.replies[&tokens[i]].Data))
		}
		return all
	}
}

// requireRead checks the path and the reply of one query. Only a local read has its reply at once.
func (m *member) requireRead(query string, path ReadPath, want string) {
	t := m.rig.t
	t.Helper()
	paths, replies := m.pipeline(query)
	require.Equal(t, []ReadPath{path}, paths)
	if path != ReadLocal {
		require.Equal(t, []string{""}, replies())
		m.slow = false
		m.rig.run(10 * time.Millisecond)
	}
	require.Equal(t, []string{want}, replies())
}

func TestEveryMemberReadsLocally(t *testing.T) {
	g, f := leased(t)
	for _, m := range g.members {
		m.requireRead("get a", ReadLocal, "1")
	}
	g.run(3 * time.Second)
	f.requireRead("get a", ReadNoLease, "1")
	g.run(50 * time.Millisecond)
	f.requireRead("get a", ReadLocal, "1")

	f.r.ReadHere("barrier", []byte("get a"), &Allowance{Bytes: 1})
	f.carryOut()
	require.Zero(t, f.outcome("barrier"), "its caller has not allowed a lease")
	g.set("set leases off")
	f.requireRead("get a", ReadLeasesOff, "1")
}

func TestOnlyAWriteOfItsKeyKeepsAReadWaiting(t *testing.T) {
	for _, atLeader := range []bool{false, true} {
		g, m := leased(t)
		if atLeader {
			m = g.leader()
		}
		// write makes a slot visible that the member has not applied.
		write := func(command string) {
			m.slow = true
			g.leader().propose(command)
			g.settle()
			require.Less(t, m.r.Applied(), g.leader().r.Commit())
		}
		write("set b 2")
		m.requireRead("get a", ReadLocal, "1")
		m.requireRead("get b", ReadKeyInDoubt, "2")
		write("set * 3")
		m.requireRead("get a", ReadUnnamedKeys, "1")
		write("set b 4")
		m.requireRead("get *", ReadUnnamedKeys, "3")
		m.requireRead("get *", ReadLocal, "3")
	}
}

func TestNoLocalReadOvertakesAnotherOne(t *testing.T) {
	g, f := leased(t)
	f.slow = true
	g.set("set b 2")
	paths, replies := f.pipeline("get a", "get b", "get a")
	require.Equal(t, []ReadPath{ReadLocal, ReadKeyInDoubt, ReadBehindAnother}, paths)
	require.Equal(t, []string{"1", "", ""}, replies())
	f.slow = false
	g.settle()
	require.Equal(t, []string{"1", "2", "1"}, replies())
}

func TestACachingClientWaitsForAllKeys(t *testing.T) {
	g, f := leased(t)
	f.slow = true
	g.set("set b 2")
	f.r.ReadHere("tracked", []byte("get a"), &Allowance{Bytes: 1, Local: true, AllKeys: true})
	f.carryOut()
	g.settle()
	require.Zero(t, f.outcome("tracked"))
	f.slow = false
	g.settle()
	require.Equal(t, Done, f.outcome("tracked"))
}

func TestALeaderKnowsWhoHasJustStarted(t *testing.T) {
	g, f := leased(t)
	f.crash()
	f.start()
	g.run(20 * time.Millisecond)
	require.Equal(t, paxos.Only(f.index), g.leader().r.core.Withholding())
	g.run(paxos.LongestLease)
	require.Zero(t, g.leader().r.core.Withholding())
}

func TestAHolderLeavesTheTimeToTheLeader(t *testing.T) {
	g, f := leased(t)
	f.requireRead("ttl a", ReadTimeInDoubt, "1")
	g.leader().requireRead("ttl a", ReadLocal, "1")

	now, _ := g.leader().r.LeaderTime()
	g.set(fmt.Sprint("set b 2 ", now+int64(100*time.Millisecond)))
	g.keepReading(50 * time.Millisecond)
	f.requireRead("get b", ReadLocal, "2")
	g.keepReading(50 * time.Millisecond)
	f.requireRead("get b", ReadTimeInDoubt, "nil")
}

func TestANewDateIsInDoubt(t *testing.T) {
	f := footprints{}
	log := testLog{1: {Kind: paxos.KindBatch, Value: appendBatch(nil, Batch{WallOffset: 7})}}
	lease, m := paxos.ReadLease{Last: 1}, &leasingMachine{}
	require.Equal(t, ReadLocal, f.path(lease, log, m, 7, []byte("get a")))
	f.forget()
	require.Equal(t, ReadUnnamedKeys, f.path(lease, log, m, 8, []byte("get a")))
}

func TestAnotherBallotMayHaveOtherKeys(t *testing.T) {
	rs := newReads(nil)
	path := func(command string) ReadPath {
		log := testLog{1: {Kind: paxos.KindBatch, Value: appendBatch(nil, Batch{Commands: [][]byte{[]byte(command)}})}}
		return rs.leased.pending.path(paxos.ReadLease{Last: 1}, log, &leasingMachine{}, 0, []byte("get a"))
	}
	require.Equal(t, ReadLocal, path("set b 1"))
	rs.setBallot(paxos.Ballot{Round: 2}, false)
	require.Equal(t, ReadKeyInDoubt, path("set a 1"))
}

type testLog map[paxos.Slot]paxos.Entry

func (l testLog) Entry(s paxos.Slot) (paxos.Entry, bool) { return l[s], l[s].Kind != 0 }

// blockedClients is a dispatcher with waits.
type blockedClients struct {
	fullDispatcher
	due bool
}

func (b *blockedClients) Waiting() (some, due bool) { return true, b.due }

func TestAHolderShowsNoElementThatIsDue(t *testing.T) {
	g, f := leased(t)
	blocked := &blockedClients{due: true}
	g.leader().r.SetDispatcher(blocked)
	g.set("set jobs 1")
	g.keepReading(100 * time.Millisecond)
	require.Equal(t, g.leader().r.Applied(), f.r.Applied())
	f.requireRead("get a", ReadLocal, "1")
	f.requireRead("get jobs", ReadKeyInDoubt, "1")
	blocked.due = false
	g.run(10 * time.Millisecond)
	f.requireRead("get jobs", ReadLocal, "1")
}
