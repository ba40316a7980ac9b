//go:build e2e

package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// startChangeable starts a group under load.
func startChangeable(t *testing.T, o process.Options) (*process.Group, *operator, *workload.TestLoad) {
	t.Helper()
	g := process.StartGroup(t, o)
	op := newOperator(t, g, o.Password)
	load := op.startLoad()
	load.AwaitWrites(100)
	return g, op, load
}

// requireNeeded checks that a member of three votes: the group must write without another one.
func requireNeeded(t *testing.T, g *process.Group, load *workload.TestLoad, m *process.Member) {
	t.Helper()
	require.Len(t, g.Members, 3)
	other := others(g, m)[0]
	other.Kill()
	load.AwaitWrites(100)
	restart(t, other)
}

// requireRetired starts a former member, which must end and say why.
func requireRetired(t *testing.T, m *process.Member, reason string) {
	t.Helper()
	require.NoError(t, m.Start())
	require.NoError(t, m.Retired(t.Context()))
	require.Contains(t, lastLine(m), reason)
}

func TestDeadMachineIsReplacedAndComesBack(t *testing.T) {
	t.Parallel()
	g, op, load := startChangeable(t, process.Options{})
	dead := leaderOf(t, g)
	app := startApplication(t, others(g, dead)[0])
	m := op.replace(dead)
	op.awaitVoters(3)
	require.NotContains(t, m.Output(), "has lost its disk")
	for range 2 { // the others refuse it, and then its own directory does
		requireRetired(t, dead, m.Public)
	}
	app.finish()
	requireNeeded(t, g, load, m)
	finish(t, g, load)
}

func TestReplacedMachineComesBackEmpty(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{})
	dead := leaderOf(t, g)
	require.NoError(t, dead.LoseDisk())
	m := op.replace(dead)
	requireRetired(t, dead, m.Public)
	op.awaitVoters(3)
	requireNeeded(t, g, load, m)
	finish(t, g, load)
}

// Its command line is that of a single node, which would form an empty store.
func TestFounderWithoutPeersLosesItsDisk(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{Size: 1, Alone: true, Password: password})
	founder := g.Members[0]
	op.add(2)
	op.awaitVoters(3)
	loseAll(t, founder)
	load.AwaitWrites(100)
	recoverDisks(t, founder)
	op.awaitVoters(3)
	requireNeeded(t, g, load, founder)
	finish(t, g, load)
}

// No address on any command line leads to a member any more.
func TestAllFoundersAreRemoved(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{})
	founders := g.Members
	op.add(3)
	for _, m := range founders {
		op.remove(m)
		load.AwaitWrites(50)
	}
	op.awaitVoters(3)
	restartAll(t, g)
	for _, m := range founders {
		requireRetired(t, m, "removed")
	}
	load.AwaitWrites(100)

	lost := g.Members[0]
	loseAll(t, lost)
	lost.Join = []string{"--join", g.Public[1]}
	recoverDisks(t, lost)
	op.awaitVoters(3)
	finish(t, g, load)
}

// It knows none of the present members, and one of them has the id of a founder.
func TestMemberWasAwayDuringSeveralChanges(t *testing.T) {
	extra(t)
	for _, c := range []struct {
		name           string
		snapshot, lost bool
	}{{name: "the log has them"}, {name: "a snapshot has them", snapshot: true}, {name: "its disk is lost", lost: true}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g, op, load := startChangeable(t, process.Options{})
			founders := g.Members
			away := founders[2]
			away.Kill()
			added := op.add(2)
			op.remove(founders[0])
			op.addAt(founders[0].Index)
			op.remove(founders[1])
			op.remove(added[0])
			load.AwaitWrites(100)
			if c.snapshot {
				for _, m := range others(g, away) {
					_, err := m.Do("SAVE")
					require.NoError(t, err)
					restart(t, m) // forgets the entries before the snapshot
				}
			}
			if c.lost {
				require.NoError(t, away.LoseDisk())
			}
			restart(t, away)
			op.awaitVoters(3)
			requireNeeded(t, g, load, away)
			finish(t, g, load)
		})
	}
}

func TestRemovedMemberReturnsToATakenPlace(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{})
	away := leaderOf(t, g)
	away.Kill()
	op.remove(away)
	m := op.addAt(away.Index)
	requireRetired(t, away, m.Public)
	op.awaitVoters(3)
	requireNeeded(t, g, load, m)
	finish(t, g, load)
}

// The group then shrinks to one member, which restarts alone and grows again.
func TestRemovalThatCostsTheMajorityIsRefused(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{Password: password})
	last, healthy, dead := g.Members[2], g.Members[1], g.Members[0]
	dead.Kill()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		places, err := last.Places()
		require.NoError(c, err)
		require.Equal(c, "silent", places[dead.Public].Health)
	}, patience, 20*time.Millisecond)
	for _, command := range []string{"member remove %d", "member drain %d", "member replace %d " + spareAddress(t)} {
		_, err := op.try(command, healthy.Index)
		require.ErrorContains(t, err, fmt.Sprintf("without member %d the group would lose its majority", healthy.Index))
	}
	load.AwaitWrites(100)

	op.remove(dead)
	op.remove(healthy)
	op.awaitVoters(1)
	_, err := op.try("member remove %d", last.Index)
	require.ErrorContains(t, err, "is the only one that counts")
	restart(t, last)
	load.AwaitWrites(100)
	op.add(2)
	op.awaitVoters(3)
	last.Kill()
	load.AwaitWrites(100)
	restart(t, last)
	finish(t, g, load)
}

// spareAddress returns an address of this test without a process.
func spareAddress(t *testing.T) string {
	t.Helper()
	addrs, err := process.FreePorts(1)
	require.NoError(t, err)
	return addrs[0]
}

// Every member has an application, until one stops for maintenance.
func TestLeaderPlacementUnderLoad(t *testing.T) {
	t.Parallel()
	g, op, load := startChangeable(t, process.Options{})
	var apps []*application
	for _, m := range g.Members {
		apps = append(apps, startApplication(t, m))
	}
	// lead repeats a move, because a busy machine may have an election behind it.
	lead := func(to *process.Member, move func()) {
		t.Helper()
		require.NoError(t, process.Await(t.Context(), "a new leader", func() error {
			move()
			if !to.Leads() {
				return fmt.Errorf("%s does not lead", to.Name)
			}
			return nil
		}))
		for _, app := range apps {
			app.await()
		}
	}
	for _, m := range g.Members {
		lead(m, func() { op.moveLeader(m) })
	}
	host, port, _ := strings.Cut(g.Public[0], ":")
	lead(g.Members[0], func() { _, _ = g.Members[1].Do("FAILOVER", "TO", host, port) })

	preferred := g.Members[2]
	op.do("member priority %d 5", preferred.Index)
	lead(preferred, func() {})
	op.insist("member drain %d", preferred.Index)
	require.Eventually(t, func() bool { return !preferred.Leads() }, patience, 10*time.Millisecond)
	awaitDrained(t, preferred)
	apps[2].finish()
	apps = apps[:2]
	status, err := preferred.Stop(patiently(t))
	require.NoError(t, err)
	require.Zero(t, status)
	load.AwaitWrites(50)
	require.NoError(t, preferred.Start())
	awaitDrained(t, preferred)
	op.do("member undrain %d", preferred.Index)
	lead(preferred, func() {})
	for _, app := range apps {
		app.finish()
	}
	finish(t, g, load)
}

func awaitDrained(t *testing.T, m *process.Member) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := m.Get("/readyz")
		require.ErrorContains(c, err, "drained")
	}, patience, 20*time.Millisecond)
}
