//go:build e2e

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

func TestEachInTurnLosesItsDisk(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	j := newJournal(t, g)
	for i, m := range g.Members {
		j.extend()
		require.NoError(t, m.LoseDisk())
		j.extend()
		require.NoError(t, m.Start())
		j.extend()
		j.verify()
		require.NoError(t, m.Ready(patiently(t)))

		// The group needs its vote and its data.
		other := g.Members[(i+1)%3]
		other.Kill()
		j.verify()
		j.extend()
		restart(t, other)
	}
	restartAll(t, g)
	j.verify()
}

func TestOneIsDownAndAnotherLosesItsDisk(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{Size: 5})
	j := newJournal(t, g)
	down, lost := g.Members[0], g.Members[1]
	j.extend()
	down.Kill()
	j.extend()
	require.NoError(t, lost.LoseDisk())
	j.extend()
	require.NoError(t, lost.Start())
	j.extend()
	j.verify()
	require.NoError(t, lost.Ready(patiently(t)))

	// One member has the early writes on its own disk. Another one received
	// them from its peers. Each forms a majority with the remaining members.
	g.Members[2].Kill()
	j.extend()
	j.verify()
	require.NoError(t, down.Start())
	g.Members[3].Kill()
	j.extend()
	j.verify()
	require.NoError(t, g.Start())
	require.NoError(t, g.Converged(patiently(t)))
	j.verify()
}

// harm crashes random members of the groups until ctx ends, one after the other, and
// restarts each. Half of them lose their disks.
func harm(ctx context.Context, random *rand.Rand, groups ...*process.Group) error {
	for {
		members := groups[random.IntN(len(groups))].Members
		m := members[random.IntN(len(members))]
		m.Kill()
		if random.IntN(2) == 0 {
			if err := m.LoseDisk(); err != nil {
				return err
			}
		}
		// The pauses are part of the scenario, not waits for a condition.
		process.Sleep(ctx, below(random, 200*time.Millisecond))
		// The next victim may be in the same group, so this member must be back first.
		err := errors.Join(m.Start(), m.Ready(context.WithoutCancel(ctx)))
		if err != nil || !process.Sleep(ctx, below(random, 300*time.Millisecond)) {
			return err
		}
	}
}

func TestConcurrentAppendsUnderCrashesAndDiskLosses(t *testing.T) {
	t.Parallel()
	concurrentAppends(t, process.Direct)
}

func TestConcurrentAppendsUnderCrashesAndDiskLossesUnreliable(t *testing.T) {
	t.Parallel()
	concurrentAppends(t, process.Unreliable)
}

func concurrentAppends(t *testing.T, network process.Network) {
	t.Helper()
	const writers = 5
	const lasting = 8 * time.Second
	random := newRandom(t)
	g := process.StartGroup(t, process.Options{Network: network, Seed: random.Uint64()})
	counts := make([]int, writers)
	var appending []func() error
	begun := time.Now()
	for w := range writers {
		c := newClerk(t, g.Public)
		appending = append(appending, func() error {
			for time.Since(begun) < lasting {
				if err := c.append("k", piece(w, counts[w])); err != nil {
					return fmt.Errorf("writer %d: %w", w, err)
				}
				counts[w]++
				time.Sleep(2 * time.Millisecond) // leaves the processors to other scenarios
			}
			return nil
		})
	}
	harming, stop := context.WithCancel(t.Context())
	together(t,
		func() error {
			defer stop()
			return atOnce(appending...)
		},
		func() error { return harm(harming, random, g) },
	)
	t.Log("appends of each writer:", counts)

	c := newClerk(t, g.Public)
	value, err := c.get("k")
	require.NoError(t, err)
	requirePieces(t, value, counts)
	require.NoError(t, g.Converged(patiently(t)))
	restartAll(t, g)
	c.mustHold(t, "k", value)
}

func TestAppendsAtTheInstantOfACrash(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	g := process.StartGroup(t, process.Options{Network: process.Unreliable, Seed: random.Uint64()})
	c, other := newClerk(t, g.Public), newClerk(t, g.Public)
	want := ""
	for i := range 50 {
		m := g.Members[random.IntN(3)]
		lost := random.IntN(2) == 0
		p := fmt.Sprint(i, " ")
		// An append takes some milliseconds.
		at := below(random, 5*time.Millisecond)
		together(t,
			func() error { return c.append("k", p) },
			func() error {
				<-time.After(at)
				if lost {
					return m.LoseDisk()
				}
				m.Kill()
				return nil
			},
			func() error {
				_, err := other.get("k")
				return err
			},
		)
		want += p
		require.NoError(t, m.Start())
		other.mustHold(t, "k", want)
		require.NoError(t, m.Ready(patiently(t)))
	}
}
